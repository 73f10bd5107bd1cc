package unread

import (
	"fmt"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// A coordinator without a replica learns the start of a log only at its polls. If both a deletion and a commit fall
// between two of them, their order decides: a program may delete what it has committed, as Kafka Streams does.
//
// The leader knows the order, because a consumer that loses records is first refused a fetch. So the leader remembers
// when it refused one, and the coordinator remembers its commits until the next poll.

// Refusal is the start that a log had when its leader refused a fetch as out of range.
type Refusal struct {
	Start int64
	At    time.Duration // by this node's monotonic clock; never before the refusal
	Slack time.Duration // the refusal may be this much before At, since a report takes time
}

// precedes reports whether the refusal came before a commit. If the times leave that open, the new offset decides: a
// consumer that was refused has read on past the start, whereas a program deletes up to what it has committed.
func (r Refusal) precedes(commit offsetMove) bool {
	return r.At <= commit.at || (r.At-r.Slack <= commit.at && commit.skipTo > r.Start)
}

// Age returns how long ago the refusal was, or 0 if there was none.
func (r Refusal) Age(clk clock.Clock) time.Duration {
	if r.Start == 0 {
		return 0
	}
	return clk.Mono() - r.At
}

// Refused is told that this node has found a fetch out of range. It does not block.
func (w *Watcher) Refused(t *store.Topic, partition int32) {
	l := t.Partitions[partition]
	if l == nil {
		return
	}

	start := plog.Tiered(l).LogStart()
	w.logs.update(partitionKey{t.ID, partition}, func(m *logHistory) {
		if start > m.refusal.Start {
			m.refusal = Refusal{Start: start, At: w.clk.Mono()}
		}
	})
}

// checkCommits counts the losses of the commits that have passed offsets which were already deleted, and warns of those
// beyond the end. It comes first in a view, so that the leaders' reports are later than the commits. One whose leader
// does not respond waits for the next call.
func (w *Watcher) checkCommits(v *view) {
	room := movesMax / 2 // a silent leader must not crowd out the commits in other partitions

	for _, x := range w.commits.take() {
		p := v.partition(x.tp)
		if p != nil && !p.mirrored() && x.offset < p.Refusal.Start && p.Refusal.precedes(x) {
			w.losses.addCommit(w.deletedGap(x.group, p, x.offset, min(p.Refusal.Start, x.skipTo)), x.next)
		}
		if p != nil && p.endsBefore(x.next) {
			w.warnings.add(warningKey{x.group, beyondWarning}, 1,
				fmt.Sprintf("%s-%d:%d (end %d)", p.topic.Name, p.number, x.next, p.High))
		}

		if (p == nil || p.stale) && room > 0 && topicOf(v.catalog, x.tp) != nil {
			w.commits.add(x)
			room--
		}
	}
	w.warnings.write(false)
}
