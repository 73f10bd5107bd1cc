package unread

import (
	"slices"
	"strings"
	"time"

	"sekali/internal/group"
	"sekali/internal/share/grouphold"
	"sekali/internal/storage/store"
)

// subscriptionLasts is how long a subscription speaks for a group after its members have gone. It covers a deployment,
// and ends before the alert for a stopped worker is due.
const subscriptionLasts = 10 * time.Minute

// groupState is what polls have learnt of a group. Its lists are sorted.
type groupState struct {
	// These three are stored in the metadata.
	implied impliedOffsets
	divided []string // topics with offsets that were ever subscribed to while the group was group.Summary.Divided
	dropped []string // topics with offsets that the subscription was seen to lose, while it gained none

	subscribed []string      // the topics of its latest members; nil: this node has seen none
	seen       time.Duration // monotonic; when it last had those members
}

// isStored reports whether any part of the state belongs in the metadata.
func (s groupState) isStored() bool { return len(s.implied)+len(s.divided)+len(s.dropped) > 0 }

// hasLeft reports whether the group's program is done with a topic. That needs evidence, since a topic whose worker has
// died has no subscriber either. Where members have divided the topics, even a drop may be a death.
func (s groupState) hasLeft(topic string) bool {
	return has(s.dropped, topic) && !has(s.divided, topic)
}

// reader is a group with all that decides which topics it reads.
type reader struct {
	*group.Summary
	groupState
	hold      grouphold.Hold
	committed map[string]int // by topic, the partitions with an offset
	running   bool           // it has members, or had them within subscriptionLasts

	workers      workerHistory
	processTries bool // Process is in a transaction, or was within firstCommitFor
}

func (w *Watcher) readerOf(g *group.Summary) *reader {
	r := &reader{Summary: g, groupState: w.states.of(g.Group), hold: w.node.Load().Hold(g.Group)}

	r.committed = map[string]int{}
	for tp, at := range g.Offsets {
		if at.Offset.Offset >= 0 {
			r.committed[tp.Topic]++
		}
	}

	r.workers = w.workers.of(g.Group)
	r.processTries = len(g.Staged) > 0 || w.clk.Wall()-r.workers.processMs < firstCommitFor.Milliseconds()

	now := w.clk.Mono()
	if g.Subscribed != nil {
		r.dropped = r.droppedTopics()
		r.subscribed, r.seen = g.Subscribed, now
	}
	r.running = r.subscribed != nil && now-r.seen < subscriptionLasts
	return r
}

// reads reports whether the group reads a topic in which it has an offset. An offset outlasts the program that wanted
// the topic, so a running group does not read one that it has left.
func (r *reader) reads(topic string) bool { return !r.hasLeft(topic) || r.mayReturnTo(topic) }

// mayReturnTo reports whether a topic counts even if the group has left it.
func (r *reader) mayReturnTo(topic string) bool { return !r.running || r.hold.Has(topic) }

// hasAbandoned reports whether the group has been away from a topic for so long that it must alarm nobody. A group
// that has never committed may be a throwaway one, so it gets only the time of a deployment.
func (r *reader) hasAbandoned(topic string, nowMs int64) bool {
	seenMs := r.workers.outsider.ms
	if n := len(r.workers.starts); n > 0 {
		seenMs = max(seenMs, r.workers.starts[n-1].ms)
	}

	switch {
	case r.hold.Has(topic) || len(r.Staged) > 0:
		return false
	case r.Size > 0:
		return r.Abandoned[topic]
	case len(r.committed) == 0:
		return nowMs-max(seenMs, r.EmptyMs) > subscriptionLasts.Milliseconds()
	}

	everywhere := len(r.Abandoned) == len(r.committed)
	return (r.Abandoned[topic] || everywhere) && nowMs-seenMs > r.RetainMs
}

// droppedTopics returns the next value of groupState.dropped. A subscription with a topic that the one before lacked
// may be that of another program, which takes turns with the first.
func (r *reader) droppedTopics() (topics []string) {
	before, now := r.subscribed, r.Subscribed
	gained := slices.ContainsFunc(now, func(name string) bool { return !has(before, name) })
	sameProgram := len(now) > 0 && !gained

	for name := range r.committed {
		if has(now, name) {
			continue
		}
		if has(r.dropped, name) || sameProgram && has(before, name) {
			topics = append(topics, name)
		}
	}

	slices.Sort(topics)
	return topics
}

// dividedTopics returns the next value of groupState.divided.
func (r *reader) dividedTopics() (topics []string) {
	for name := range r.committed {
		if has(r.divided, name) || r.Divided && has(r.Subscribed, name) {
			topics = append(topics, name)
		}
	}

	slices.Sort(topics)
	return topics
}

// isChangelog reports whether the group keeps its state in a topic, which it reads only to recover and so without
// offsets. Only the name, as stream libraries give it, tells that from an input at whose first record a worker fails.
func (r *reader) isChangelog(t *store.Topic) bool {
	commitsOnlyElsewhere := r.committed[t.Name] == 0 && len(r.committed) > 0
	return commitsOnlyElsewhere && t.Config.Compact && strings.Contains(t.Name, "changelog")
}

// neverCommits reports whether nothing but a subscription says that the group will ever commit in a topic.
func (r *reader) neverCommits(why basis) bool {
	return !why.fromStart() && len(r.committed)+len(r.Staged)+len(r.workers.txnIDs) == 0
}

// wholeTopics returns the topics of which the group is to read every partition, and why.
func (r *reader) wholeTopics() map[string]basis {
	topics := map[string]basis{}
	if !r.Assigns {
		r.addSubscribed(topics)
	}
	if r.Size == 0 {
		r.addProcessed(topics)
	}

	for _, name := range r.hold.Topics {
		topics[name] = byHold
	}
	return topics
}

// subscription returns the topics of the group's members, and the wall time since when they have had them. In a group
// without offsets, those that the members asked for count even if none has lasted.
func (r *reader) subscription() (topics []string, sinceMs int64) {
	if r.Subscribed == nil && len(r.committed) == 0 {
		return r.workers.joinedFor, r.workers.joinedMs
	}
	return r.Subscribed, r.SubscribedMs
}

func (r *reader) addSubscribed(topics map[string]basis) {
	// A subscription counts after its members have gone, until others replace it. Its implied offsets tell of it.
	subscription := bySubscription
	if r.Size == 0 {
		subscription = byPastSubscription
	}
	for tp, at := range r.implied {
		if r.Subscribed == nil && (at.basis == bySubscription || at.basis == byPastSubscription) {
			topics[tp.Topic] = subscription
		}
	}
	subscribed, _ := r.subscription()
	for _, name := range subscribed {
		topics[name] = subscription
	}

	for name := range r.committed {
		topics[name] = byOffsets
	}
}

// addProcessed adds the topics of Process. One ends with the group's offsets there, as an operator expects who deletes
// them.
func (r *reader) addProcessed(topics map[string]basis) {
	for tp, at := range r.implied {
		if at.basis == byProcess && r.committed[tp.Topic] > 0 {
			topics[tp.Topic] = byProcess
		}
	}

	if name := r.workers.processTopic; name != "" && (r.committed[name] > 0 || r.processTries) {
		topics[name] = byProcess
	}
}

func has(sorted []string, name string) bool {
	_, found := slices.BinarySearch(sorted, name)
	return found
}
