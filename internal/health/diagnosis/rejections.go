package diagnosis

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/health/notice"
	"sekali/internal/metrics/telemetry"
)

// retriedWithin is how soon a running worker repeats a request that has failed. A request may take 30 s to do so.
const retriedWithin = 45 * time.Second

// GroupOfTxnID returns the group or queue after which Process or Work has named a transactional id. They add a dot and
// 26 random characters, so no other instance ever has that id.
func GroupOfTxnID(txnID string) (group string, found bool) {
	const random, alphabet = 26, "abcdefghijklmnopqrstuvwxyz234567"

	dot := len(txnID) - random - 1
	if dot < 0 || txnID[dot] != '.' || strings.TrimLeft(txnID[dot+1:], alphabet) != "" {
		return "", false
	}
	return txnID[:dot], true
}

// kinship is how sure it is that a client is one of a group's workers.
type kinship int

const (
	stranger kinship = iota
	possible
	certain
)

// kinshipOf goes by what the request has named, and otherwise by its sender: Produce and Fetch name no group.
func (f *Facts) kinshipOf(r *telemetry.Rejection, workers []telemetry.Client) (k kinship) {
	if f.isNamedBy(r) {
		return certain
	}
	if named := groupOf(r); named != "" && named != f.Group {
		return stranger
	}

	for _, c := range workers {
		k = max(k, f.resemblance(r, c))
	}
	return k
}

// groupOf returns the group that a request has named, if any.
func groupOf(r *telemetry.Rejection) string {
	named, _ := GroupOfTxnID(r.TxnID)
	return cmp.Or(r.Group, named)
}

// isNamedBy reports whether a request was made for the group.
func (f *Facts) isNamedBy(r *telemetry.Rejection) bool {
	named := groupOf(r)
	return named != "" && named == f.Group && !r.Client.IsTool() || r.TxnID != "" && slices.Contains(f.TxnIDs, r.TxnID)
}

// workers returns the clients that are known to work for the group. A queue lists its workers without their logins, and
// only while they fetch, so those count too that have failed in its name.
func (f *Facts) workers() []telemetry.Client {
	var all []telemetry.Client
	add := func(c telemetry.Client) {
		if !slices.Contains(all, c) {
			all = append(all, c)
		}
	}

	for _, c := range f.Clients {
		add(c)
	}
	for _, r := range f.Transactions().Rejections {
		if f.isNamedBy(&r) && f.isRecent(r.Age) {
			add(r.Client)
		}
	}
	for _, n := range f.Transactions().Notices {
		if named, found := GroupOfTxnID(n.TxnID); found && named == f.Group && n.Kind == notice.TimedOut {
			add(n.Client)
		}
	}

	for _, m := range f.Members {
		if !slices.ContainsFunc(all, func(c telemetry.Client) bool { return Client{c.ID, c.Host} == m }) {
			add(telemetry.Client{ID: m.ID, Host: m.Host})
		}
	}
	return all
}

// libraryID matches the client ids that libraries give to every program that sets none.
var libraryID = regexp.MustCompile(`^(|rdkafka|kgo|sarama|kafkajs|sekali-front|(aiokafka|kafka-python)-[0-9.]+)$`)

// resemblance needs two of login, client id and host to be certain. A worker's producer often has another client id
// than its consumer, and a worker that is deployed anew has another host. An empty principal is an unknown one.
func (f *Facts) resemblance(r *telemetry.Rejection, worker telemetry.Client) kinship {
	c := r.Client
	otherUser := c.Principal != worker.Principal && c.Principal != "" && worker.Principal != ""
	if otherUser || c.IsTool() && c.ID != worker.ID {
		return stranger
	}

	loggedIn := strings.HasPrefix(c.Principal, auth.UserPrefix) && c.Principal != auth.Anonymous
	sameLogin := loggedIn && c.Principal == worker.Principal
	sameID, sameHost := c.ID == worker.ID, c.Host == worker.Host

	// All clients with one user and id share a quota.
	sharesQuota := r.Quota != "" && (sameLogin || !loggedIn)

	switch {
	case sameLogin && sameHost:
		return certain
	case sameID && (sameLogin || sameHost) && (sharesQuota || f.fitsItsWork(r) || !libraryID.MatchString(c.ID)):
		return certain
	case sameLogin, sameID, sameHost && c.Principal != "": // any program on that host may fail to log in
		return possible
	}
	return stranger
}

// fitsItsWork reports whether a rejection is about the group's input, or a transactional id that begins with the
// group's name.
func (f *Facts) fitsItsWork(r *telemetry.Rejection) bool {
	readsInput := r.Topic == f.Topic && r.Request != kmsg.Produce
	return readsInput || r.TxnID != "" && strings.HasPrefix(r.TxnID, f.Group)
}

// stillApplies reports whether a rejection is recent enough to explain the stall. A worker that retries, or that has
// started since, would soon meet it again.
func (f *Facts) stillApplies(r *telemetry.Rejection) bool {
	ago := r.Age - r.Wait
	running := len(f.Members) > 0 || f.Worker != nil
	startedSince := slices.ContainsFunc(f.Starts, func(s Sighting) bool { return s.Ago < r.Age })

	wouldRecur := running && !r.IsFinal() || startedSince
	return f.isRecent(ago) && (!wouldRecur || ago <= retriedWithin)
}

// addRejection adds the latest rejection of a worker. Unless that is a consequence, it replaces the cause: a worker
// that is rejected also stops, restarts, times out or makes no progress.
func (d *Diagnosis) addRejection(f *Facts) {
	const ofAnother, consequence, missingTopic, cause = 1, 2, 3, 4

	best, all, workers := 0, f.Transactions().Rejections, f.workers()
	for i := range all {
		r, rank := &all[i], 0
		switch k := f.kinshipOf(r, workers); {
		case !f.stillApplies(r), d.isPartOfTakeover(r):
		case k == possible && !r.IsConsequence():
			rank = ofAnother
		case k == certain && r.IsConsequence():
			rank = consequence
		case k == certain && r.IsMissingTopic():
			rank = missingTopic
		case k == certain:
			rank = cause
		}

		if rank > best || rank == best && best > 0 && r.Age-r.Wait < d.Rejection.Age-d.Rejection.Wait {
			best, d.Rejection = rank, r
		}
	}
	d.OfAnother = best == ofAnother

	// A record behind a transaction waits anyway. And a sound program may never commit.
	if best < missingTopic || d.Blocked || d.Cause == NoOffset && mayLiveWith(d.Rejection) {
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
