package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/metrics/telemetry"
)

// retriedWithin is how soon a running worker repeats a request that has failed. A request may take 30 s to do so.
const retriedWithin = 45 * time.Second

// stillApplies reports whether a rejection is recent enough to explain the stall. A worker that retries, or that has
// started since, would soon meet it again.
func (f *Facts) stillApplies(r *telemetry.Rejection) bool {
	ago := r.Age - r.Wait
	if f.CommitAgo >= 0 && max(f.CommitAgo, f.For)+retriedWithin < r.Age { // the worker has not sat its wait out
		ago = r.Age
	}

	running := len(f.Members) > 0 || f.Worker != nil
	startedSince := slices.ContainsFunc(f.Starts, func(s Sighting) bool { return s.Ago < r.Age })

	wouldRecur := running && !r.IsFinal() || startedSince
	return f.isRecent(ago) && (!wouldRecur || ago <= retriedWithin)
}

// The ranks of a rejection as an explanation.
const (
	noExplanation = iota
	guess
	consequence
	matchingTopic // a missing one, which the worker may not need
	matchingCause
	certainTopic
	certainCause
)

func rankOf(r *telemetry.Rejection, k kinship) int {
	switch {
	case k == stranger, k == possible && r.IsConsequence():
		return noExplanation
	case k == possible:
		return guess
	case r.IsConsequence():
		return consequence
	case k == matching && r.IsMissingTopic():
		return matchingTopic
	case k == matching:
		return matchingCause
	case r.IsMissingTopic():
		return certainTopic
	}
	return certainCause
}

// addRejection adds the latest rejection of the highest rank. Unless that is a guess or a consequence, it replaces the
// cause: a worker that is rejected also stops, restarts, times out or makes no progress.
func (d *Diagnosis) addRejection(f *Facts) {
	best, all, own := noExplanation, f.Transactions().Rejections, f.family()
	for i := range all {
		r := &all[i]
		if !f.stillApplies(r) || d.isPartOfTakeover(r) {
			continue
		}

		rank := rankOf(r, own.kinshipOf(r))
		if rank > best || rank == best && d.Rejection != nil && r.Age-r.Wait < d.Rejection.Age-d.Rejection.Wait {
			best, d.Rejection = rank, r
		}
	}
	d.OfAnother = best == guess

	// A record behind a transaction waits anyway. And a sound program may never commit.
	if best <= consequence || d.Blocked || d.Cause == NoOffset && mayLiveWith(d.Rejection) {
		return
	}

	*d = Diagnosis{Cause: Rejected, Stall: d.Stall, CommitAgo: d.CommitAgo, Rejection: d.Rejection}
	if d.Rejection.Quota != "" {
		d.Cause = Throttled
	}
}

// isPartOfTakeover reports whether the rejection only has a new worker wait for the abort of its predecessor's
// transaction, in a takeover that the diagnosis names.
func (d *Diagnosis) isPartOfTakeover(r *telemetry.Rejection) bool {
	takenOver := d.Cause == Restarts && d.Detail != ""
	return takenOver && r.Request == kmsg.InitProducerID && r.Code == kerr.ConcurrentTransactions.Code
}

// mayLiveWith reports whether a sound program may go on after a rejection: it is slowed down, awaits one of its topics,
// or has dealt with an error.
func mayLiveWith(r *telemetry.Rejection) bool {
	return r.Quota != "" || r.IsMissingTopic() || r.IsFinal() && !r.Lasts()
}

// ifHeldUp is for a worker that may only be between two commits. It returns nil unless a node keeps rejecting or
// throttling the worker. It may have dealt with a final error, and may not need a missing topic.
func (d *Diagnosis) ifHeldUp(f *Facts) *Diagnosis {
	if d.addRejection(f); d.Cause == "" || d.Rejection.IsFinal() || d.Rejection.IsMissingTopic() {
		return nil
	}
	return d
}

// hideRejection leaves what somebody may see. A client's name and a message need the right that notices need.
func (d *Diagnosis) hideRejection(may Rights) {
	seesClients := may(auth.Describe, auth.Cluster, auth.ClusterName)
	if d.Rejection == nil || d.OfAnother && !seesClients {
		d.Rejection, d.OfAnother = nil, false
		return
	}

	r := *d.Rejection
	if !seesClients {
		r.Client, r.Detail = telemetry.Client{}, ""
	}
	if r.Topic != "" && !may(auth.Describe, auth.Topic, r.Topic) {
		r.Topic, r.Detail = "", ""
	}
	if r.TxnID != "" && !may(auth.Describe, auth.TransactionalID, r.TxnID) {
		r.TxnID, r.Detail = "", ""
	}
	d.Rejection = &r
}

// rejection is a sentence or two about d.Rejection, or empty.
func (d *Diagnosis) rejection() string {
	r := d.Rejection
	if r == nil {
		return ""
	}

	who := "Its worker"
	if d.OfAnother {
		who = "A program that may be its worker"
	}
	who += after(", ", sender(r.Client), ",")
	if r.Quota != "" {
		return fmt.Sprintf("%s was told %v ago to wait %v for its %s.", who, seconds(r.Age),
			r.Wait.Round(time.Millisecond), r.Quota)
	}

	about := ""
	if r.Topic != "" {
		about = fmt.Sprintf(" for the topic %q", r.Topic)
	} else if r.TxnID != "" {
		about = fmt.Sprintf(" for the transactional id %q", r.TxnID)
	}

	why := cmp.Or(escaped(r.Detail), kerr.TypedErrorForCode(r.Code).Description)
	return fmt.Sprintf("%s got %s%s %v ago, in %s: %s.", who, telemetry.CodeName(r.Code), about, seconds(r.Age),
		r.Request.Name(), strings.TrimSuffix(why, "."))
}

func sender(c telemetry.Client) string {
	name := Client{c.ID, c.Host}.String()
	if c.Principal == "" || c.Principal == auth.Anonymous {
		return name
	}
	return fmt.Sprintf("%s of %q", name, c.Principal)
}
