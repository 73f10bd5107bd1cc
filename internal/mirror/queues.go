package mirror

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/source"
	"sekali/internal/share"
)

// askQueues reads the positions of the queues that no cut includes: Kafka's, or with Loose all. A round does that
// before it reads the ends, so that the cut has all that workers wrote before they acknowledged.
func (r *run) askQueues(ctx context.Context) (_ map[string]source.Queue, err error) {
	var names []string
	if r.Loose {
		names, err = r.Source.QueueNames(ctx)
		if err != nil {
			return nil, err
		}
	} else {
		r.locked(func() { names = slices.Clone(r.rounds.toAsk) })
	}
	return r.Source.Queues(ctx, r.mirroredGroups(names), r.filter.Topic)
}

func (r *run) mirroredGroups(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !r.filter.Group(name) })
}

// copiedQueue is the outcome of copying a queue's settings.
type copiedQueue struct {
	at               time.Time
	native, earliest bool
	letterTopics     []string
	rejected         error // why the target lacks them
}

// shortfall says what the target lacks, if anything. That is a risk of a takeover, even for settings that a new queue
// has unasked: without the hold, retention would delete records that the source would have kept.
func (q copiedQueue) shortfall() string {
	if q.rejected == nil {
		return ""
	}
	return "its settings, which cannot be copied: " + q.rejected.Error() +
		"; correct that, or run the mirror with --exclude-groups"
}

// prepareQueues copies the settings of the queues, and returns their positions in the followed topics. It returns false
// if a queue is new and the round has not asked for it.
func (a *advancer) prepareQueues(ctx context.Context, c *cut.Cut) (all []journal.QueuePosition, whole bool, err error) {
	native := map[string]bool{}
	recorded := map[string][]string{}
	a.locked(func() {
		var asked map[string]source.Queue
		for _, b := range a.rounds.begun {
			if !b.at.After(c.Time) {
				asked = b.queues
			}
		}

		// Only their coordinators know the positions of these queues, so the next rounds ask for them.
		a.rounds.toAsk = a.mirroredGroups(c.Queues.Others)
		whole = !slices.ContainsFunc(a.rounds.toAsk, func(name string) bool { return asked[name].Partitions == nil })

		for _, g := range c.Queues.Stored {
			all = append(all, a.storedPositions(g)...)
			recorded[g.ID] = slices.Collect(maps.Keys(g.Fresh))
			native[g.ID] = g.Native
		}
		for name, q := range asked {
			if _, stored := native[name]; !stored {
				all = append(all, a.askedPositions(name, q)...)
				native[name] = q.Native
				recorded[name] = q.Deleted
			}
		}
	})

	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()

	if err := a.copyGroupHolds(ctx); err != nil {
		return nil, false, fmt.Errorf("holds of the groups: %w", err)
	}

	a.queueHolds, err = a.readHolds(ctx, native)
	if err != nil {
		return nil, false, fmt.Errorf("settings of the queues: %w", err)
	}
	a.locked(func() { all = append(all, a.unbegunPositions(recorded, all)...) })

	used := map[string]copiedQueue{}
	for i, q := range all {
		name, id := string(q.Group), cut.Partition{Topic: q.Topic, Index: q.Partition}
		used[name], err = a.copyQueue(ctx, name, native[name])
		if err != nil {
			return nil, false, fmt.Errorf("settings of queue %q: %w", name, err)
		}

		all[i].Native = native[name]
		end, known := c.Ends[id]
		empty := known && end <= c.Starts[id]

		// A queue without a stored position begins at the log start if its settings say so, or if there are no records.
		if q.Start < 0 && (used[name].earliest || empty) {
			all[i].Start = c.Starts[id]
		}
	}

	a.copiedQueues = used
	return all, whole, nil
}

func (a *advancer) storedPositions(g *share.Stored) (all []journal.QueuePosition) {
	for name, fresh := range g.Fresh {
		if t := a.topics[name]; t != nil && t.followed() && t.SourceID == fresh.ID && a.filter.Group(g.ID) {
			for _, p := range g.Positions(name, int32(len(t.parts))) {
				all = append(all, journal.PositionOf(g.ID, p))
			}
		}
	}
	return all
}

// askedPositions has every partition of the topics that a queue has read.
func (a *advancer) askedPositions(group string, q source.Queue) (all []journal.QueuePosition) {
	read := map[string]bool{}
	for id := range q.Partitions {
		read[id.Topic] = true
	}

	for p := range a.followed() {
		at, ok := q.Partitions[p.id()]
		if !ok {
			at.Start = journal.Unplaced
		}
		if read[p.At.Topic] {
			all = append(all,
				journal.QueuePosition{Group: []byte(group), Topic: p.At.Topic, Partition: p.At.Partition, Start: at.Start})
		}
	}
	return all
}

// copyQueue copies the settings of a queue, unless it has done so recently.
func (a *advancer) copyQueue(ctx context.Context, name string, native bool) (copiedQueue, error) {
	if q := a.copiedQueues[name]; time.Since(q.at) < policyTicks*a.tick && q.native == native {
		return q, nil
	}

	want, err := policy.ReadQueue(ctx, a.Source, name, native)
	q := copiedQueue{native: native, earliest: strings.EqualFold(want["share.auto.offset.reset"], "earliest")}
	q.letterTopics = share.LetterTopics(want[share.FormerDeadTopicsSetting], want[share.DeadTopicSetting])
	if err == nil {
		err = policy.SyncQueue(ctx, a.journal.Target, name, want)
	}

	q.at = time.Now()
	if a.isRejection(err) {
		q.rejected, err = err, nil
	}
	if err != nil {
		return q, err
	}

	a.copiedQueues[name] = q
	return q, nil
}

// isRejection reports whether cuts would wait in vain for an error to pass. Before the first cut, a missing right ends
// the run instead.
func (a *advancer) isRejection(err error) (is bool) {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return !code.Retriable
	}
	a.locked(func() { is = errors.Is(err, policy.ErrDenied) && a.state.Progress.Cuts > 0 })
	return is
}

// setQueues replaces the positions in the state, except those that keep accepts, and the queues' risks. It needs mu.
func (a *advancer) setQueues(all []journal.QueuePosition, keep func(cut.Partition) bool) {
	for _, q := range a.state.Queues {
		if keep(cut.Partition{Topic: q.Topic, Index: q.Partition}) {
			all = append(all, q)
		}
	}

	order := func(x, y journal.QueuePosition) int {
		return cmp.Or(bytes.Compare(x.Group, y.Group), cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
	}
	slices.SortStableFunc(all, order)
	a.state.Queues = slices.CompactFunc(all, func(x, y journal.QueuePosition) bool { return order(x, y) == 0 })
	a.state.QueueRisks = slices.Concat(a.queueRisks(), a.unreadHolds(), a.strandedLetters(), a.groupHolds.risks)
}

// queueRisks names the queues whose settings the target has rejected. A queue whose topics have all failed keeps its
// positions but is not copied again, so its risk stays, also from an earlier run. It needs mu.
func (a *advancer) queueRisks() (risks []string) {
	for _, name := range a.state.QueueNames() {
		head := fmt.Sprintf("queue %q would go on without ", name)
		q, tried := a.copiedQueues[name]
		if text := q.shortfall(); text != "" {
			risks = append(risks, head+text)
		}

		for _, earlier := range a.state.QueueRisks {
			if !tried && strings.HasPrefix(earlier, head) {
				risks = append(risks, earlier)
			}
		}
	}
	return risks
}

// noteQueues gives a mirror without a cut the latest positions, for a promotion with --accept-torn.
func (a *advancer) noteQueues(ctx context.Context) error {
	all, _, err := a.prepareQueues(ctx, &cut.Cut{Time: time.Now(), Queues: a.finder.Queues()})
	a.locked(func() { a.setQueues(all, func(cut.Partition) bool { return true }) })
	return err
}
