package unread

import (
	"slices"
	"time"

	"sekali/group"
	"sekali/internal/share/grouphold"
	"sekali/store"
)

// subscriptionLasts is how long a subscription speaks for a group after its members have gone. It covers a deployment,
// and ends before the alert for a stopped worker is due.
const subscriptionLasts = 10 * time.Minute

// groupState is what polls have learnt of a group. Its lists are sorted.
type groupState struct {
	// These two are stored in the metadata.
	implied impliedOffsets
	divided []string // topics with offsets that were last subscribed to while the group was group.Summary.Divided

	subscribed []string      // the topics of its latest members; nil: this node has seen none
	seen       time.Duration // monotonic; when it last had those members
}

// reader is a group with all that decides which topics it reads.
type reader struct {
	*group.Summary
	groupState
	hold      grouphold.Hold
	committed map[string]int // by topic, the partitions with an offset
	running   bool           // it has members, or had them within subscriptionLasts
}

func (w *Watcher) readerOf(g *group.Summary) *reader {
	r := &reader{Summary: g, groupState: w.states.of(g.Group), hold: w.node.Load().Hold(g.Group)}

	r.committed = map[string]int{}
	for tp, at := range g.Offsets {
		if at.Offset.Offset >= 0 {
			r.committed[tp.Topic]++
		}
	}

	now := w.clk.Mono()
	if g.Subscribed != nil {
		r.subscribed, r.seen = g.Subscribed, now
	}
	r.running = r.subscribed != nil && now-r.seen < subscriptionLasts
	return r
}

// reads reports whether the group reads a topic in which it has an offset. An offset outlasts the program that wanted
// the topic, so a running group is taken at its subscription.
//
// That would hide a dead worker in a group that has one for each topic, since the others go on. There a topic stays
// until its offsets are deleted.
func (r *reader) reads(topic string) bool {
	return !r.running || has(r.subscribed, topic) || has(r.divided, topic) || r.hold.Has(topic)
}

// dividedTopics returns the next value of groupState.divided.
func (r *reader) dividedTopics() (topics []string) {
	for name := range r.committed {
		divided := has(r.divided, name)
		if has(r.Subscribed, name) {
			divided = r.Divided
		}

		if divided {
			topics = append(topics, name)
		}
	}

	slices.Sort(topics)
	return topics
}

// keepsStateIn reports whether a topic looks like the group's changelog or lookup table: it is compacted, and the group
// commits only elsewhere. Members read such a topic from its start, so they need no offset there.
func (r *reader) keepsStateIn(t *store.Topic) bool {
	return t.Config.Compact && r.committed[t.Name] == 0 && len(r.committed) > 0
}

// wholeTopics returns the topics of which the group is to read every partition, and why.
func (r *reader) wholeTopics(c *store.Catalog) map[string]basis {
	if r.Assigns {
		return nil
	}

	// A subscription counts after its members have gone, until others replace it. Its implied offsets tell of it.
	topics, subscription := map[string]basis{}, bySubscription
	if r.Size == 0 {
		subscription = byPastSubscription
	}
	for tp, at := range r.implied {
		if r.Subscribed == nil && (at.basis == bySubscription || at.basis == byPastSubscription) {
			topics[tp.Topic] = subscription
		}
	}

	// A topic with the group's state has no implied offsets while there are members.
	for _, name := range r.subscribed {
		if t := c.ByName[name]; r.Subscribed != nil || t != nil && r.keepsStateIn(t) {
			topics[name] = subscription
		}
	}

	for _, name := range r.hold.Topics {
		topics[name] = byHold
	}
	for name := range r.committed {
		topics[name] = byOffsets
	}
	return topics
}

func has(sorted []string, name string) bool {
	_, found := slices.BinarySearch(sorted, name)
	return found
}
