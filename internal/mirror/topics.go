package mirror

import (
	"fmt"
	"iter"
	"math"
	"slices"
	"time"

	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/owner"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

// The fields and functions of this file need run.mu.

// topic is a topic of the mirror.
type topic struct {
	journal.Topic // without its partitions
	parts         []*partition
	settings      policy.Settings // nil until they and the ACLs are copied, which must precede the records (M13)
	removed       bool            // the target no longer has the copy
	mixed         error           // why the copy cannot go on at the present leader
	rejected      journal.ID      // the target's topic that this run found in the way
}

func (t *topic) followed() bool { return t.Followed() && !t.removed }

// fed reports whether the lanes should read the topic.
func (t *topic) fed() bool { return t.followed() && t.mixed == nil }

// briefTombstones is a delete.retention.ms that a restart of the mirror or a short outage can outlast.
const briefTombstones = 10 * time.Minute

// warning says that the topic is likely to fail with errCompacted, because the source keeps its tombstones only
// briefly. Otherwise it is empty.
func (t *topic) warning() string {
	retention, compacted := t.History.Since(t.caughtUp())
	if !t.followed() || !compacted || retention >= briefTombstones {
		return ""
	}

	advice := "raise delete.retention.ms on the source, which counts once the mirror has caught up under the new value"
	if present, _ := t.History.Since(math.MaxInt64); present >= briefTombstones {
		advice = "the raised delete.retention.ms counts once the mirror has caught up"
	}
	return fmt.Sprintf("it can fail once the mirror is %s behind; %s", retention, advice)
}

// partition is a partition of the mirror. While End equals Stored, only its lane appends to it. Otherwise the lane
// writes to the journal, and drain or mend appends.
type partition struct {
	standby.Copy
	topic *topic

	savedLimit int64 // the limit that the journal has, which alone may be acted on (M3)
	trimmed    int64 // the log start that this run has set
	open       bool  // its true end has been read
	busy       bool  // drain or mend is working on it
	measured   bool  // the bounds and the floor of message ids have been read on the source
	measureErr error // why they have not

	sourceStart, sourceEnd int64
	firstEnd               int64 // sourceEnd when this run first measured it
}

func (p *partition) id() cut.Partition {
	return cut.Partition{Topic: p.At.Topic, Index: p.At.Partition}
}

// followed yields the partitions that are being copied.
func (r *run) followed() iter.Seq[*partition] {
	return func(yield func(*partition) bool) {
		for _, t := range r.topics {
			for _, p := range t.parts {
				if t.followed() && !yield(p) {
					return
				}
			}
		}
	}
}

func (r *run) addTopic(saved journal.Topic) *topic {
	t := &topic{Topic: saved}
	t.Partitions = nil
	r.topics[t.Name] = t

	for _, p := range saved.Partitions {
		t.addPartition(p)
	}
	if t.Failed != "" {
		r.finder.Fail(t.Name)
	}
	return t
}

func (t *topic) addPartition(saved journal.Partition) {
	at := target.Partition{Topic: t.Name, Partition: int32(len(t.parts))}
	t.parts = append(t.parts, &partition{
		Copy: standby.Copy{Partition: saved, At: at, Topic: t.TargetID}, topic: t, savedLimit: unsaved,
		sourceEnd: saved.Stored + saved.Lag,
	})
}

// unsaved is the savedLimit of a partition that the journal does not know yet. Nothing is written to it.
const unsaved = -1

// fail stops copying a topic for good, and keeps its data.
func (r *run) fail(t *topic, why string) {
	if t.Failed != "" || t.removed {
		return
	}

	t.Failed = why + r.adviseDiscard(t.Name)
	t.Deleted = false
	r.finder.Fail(t.Name)
	r.Log.Error("a topic has failed", "topic", t.Name, "reason", t.Failed)
}

// adviseDiscard ends a message about a topic that must be copied anew. The source may lack some of its records, so the
// advice is never to delete it.
func (r *run) adviseDiscard(topic string) string {
	return owner.AdviseAnew + owner.DiscardCommand(topic, r.Flags)
}

// voidCut gives up the cut, and the rounds that have begun, because they do not hold for all topics any more.
func (r *run) voidCut(why string) {
	if r.state.Cut != nil {
		r.Log.Warn("the cut is void; until the next one, a promotion needs --accept-torn", "reason", why)
	}

	r.state.Cut = nil
	r.state.Uncovered = nil
	r.state.Applied = 0
	r.rounds = rounds{}
	for _, t := range r.topics {
		for _, p := range t.parts {
			p.Commit = nil
		}
	}
}

// uncover makes a topic a risk until the next cut. The last one still holds for the others.
func (r *run) uncover(topic string) {
	if r.state.Cut != nil && !slices.Contains(r.state.Uncovered, topic) {
		r.state.Uncovered = append(slices.Clip(r.state.Uncovered), topic)
	}
}

// remove forgets a topic that the target no longer has. That takes several calls if appends are under way, since they
// must not reach a new topic of the same name.
func (r *run) remove(t *topic) {
	r.rounds.begun = nil // the cuts of those rounds may lack the topic
	if !t.Deleted {
		r.uncover(t.Name)
	}
	t.removed = true
	r.finder.Forget(t.Name)

	for _, p := range t.parts {
		f := r.feeds[p.id()]
		inLane := f != nil && f.lane != nil
		if p.busy || inLane {
			return
		}
		delete(r.feeds, p.id())
	}

	delete(r.topics, t.Name)
	r.state.Offsets = slices.DeleteFunc(slices.Clone(r.state.Offsets), func(o journal.Offset) bool {
		return o.Topic == t.Name
	})
	r.state.Queues = slices.DeleteFunc(slices.Clone(r.state.Queues), func(q journal.QueuePosition) bool {
		return q.Topic == t.Name
	})
}
