package group

import (
	"maps"
	"slices"
)

func (g *group) summary() Summary {
	out := Summary{Info: g.info(false)}
	out.Offsets, _ = g.s.read(&FetchIn{Member: Member{Group: g.id, Generation: -1}})

	var emptyMs int64 // since when it has had no member; 0: it has one
	switch {
	case g.consumer != nil:
		out.Subscribed, out.SubscribedMs = g.consumer.state.subscribed(), g.consumer.changedMs
		emptyMs = g.consumer.emptySince()
		out.Divided = g.consumer.state.widest() < len(out.Subscribed)
	case g.classic.state == stateEmpty:
		emptyMs = g.classic.stateMs
	case g.classic.state == stateStable, g.classic.state == statePreparing: // the generation lasts until the next one
		out.Subscribed, out.SubscribedMs = slices.Sorted(maps.Keys(g.classic.topics)), g.classic.stateMs
		out.Divided = g.classic.widest < len(out.Subscribed)
	}

	// A commit after the last member has left is a consumer's if it has a leader epoch. A reset of offsets has none, and
	// says nothing of how the group will read.
	out.Assigns = out.ProtocolType != typeConsumer
	for _, c := range g.offsets.live {
		out.CommitMs = max(out.CommitMs, c.timeMs)
		if emptyMs > 0 && c.timeMs > emptyMs && c.epoch >= 0 {
			out.Assigns = true
		}
	}
	return out
}

// widest returns the most topics that one member subscribes to.
func (st *consumerState) widest() (topics int) {
	for _, m := range st.members {
		topics = max(topics, len(st.topicsOf(m)))
	}
	return topics
}
