package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
)

// Call serves the call of a partition's leader. A consumer group answers only the question of retention, with its
// committed offsets, or with -1 where it has none. Any other call is for a queue.
func (m *Manager) Call(call share.Call, done func(share.Reply)) {
	if !call.Retention {
		m.queues.Call(call, done)
		return
	}

	reject := func(code *kerr.Error) { done(share.Reply{Code: code.Code}) }
	m.on(call.Group, reject, func(s *shard) {
		if s.queues.Has(call.Group) {
			m.queues.Call(call, done)
			return
		}

		// The leader deletes records on this reply, so this node must prove that it is still the coordinator.
		respond := vouch(s, bounded|confirmSuccess, reject, func(reply share.Reply, _ *kerr.Error) { done(reply) })

		reply := share.Reply{Parts: make([]share.PartReply, len(call.Parts))}
		for i, part := range call.Parts {
			reply.Parts[i].Start = s.heldFrom(s.groups[call.Group], part.TP)
		}
		respond(reply, nil)
	})
}

// heldFrom returns the lowest offset at which g, which may be nil, could go on in a partition. An open transaction may
// still abort, so its offsets can only lower the result.
func (s *shard) heldFrom(g *group, tp share.TP) int64 {
	id, _, _ := s.m.topics.Lookup(tp.Topic)
	if g == nil || id != tp.ID {
		return -1
	}

	k := tpKey{tp.Topic, tp.Partition}
	c, committed := g.offsets.live[k]
	if !committed {
		return -1
	}

	from := c.offset
	for _, keys := range g.offsets.staged {
		if staged, ok := keys[k]; ok {
			from = min(from, staged.offset)
		}
	}
	return from
}

// Reads reports, in no order, the existing topics in which a consumer group has a subscription or an offset, be it
// only in an open transaction. It answers from memory, and waits for no other node.
func (m *Manager) Reads(id string, done func(topics []string, code *kerr.Error)) {
	m.on(id, func(code *kerr.Error) { done(nil, code) }, func(s *shard) {
		var topics []string
		if g := s.groups[id]; g != nil {
			topics = g.reads()
		}

		done(slices.DeleteFunc(topics, func(name string) bool {
			_, _, exists := m.topics.Lookup(name)
			return !exists
		}), nil)
	})
}

func (g *group) reads() []string {
	topics := map[string]bool{}
	for k := range g.offsets.live {
		topics[k.topic] = true
	}
	for _, keys := range g.offsets.staged {
		for k := range keys {
			topics[k.topic] = true
		}
	}

	if g.consumer == nil {
		maps.Copy(topics, g.classic.topics)
	} else {
		for _, name := range g.consumer.state.subscribed() {
			topics[name] = true
		}
	}
	return slices.Collect(maps.Keys(topics))
}

// holdsRetention reports whether retention waits for the group, whose offsets must then last as long as the records.
func (g *group) holdsRetention() bool {
	holds := g.s.m.cfg.Holds
	return holds != nil && holds(g.id)
}
