package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// noteBeginnings returns the partitions of a client about which it asks for the first time as their owner.
func (g *group) noteBeginnings(clientID, host string, tps []TP) map[TP]string {
	b, begins, owner := &g.baselines, map[TP]string{}, ""
	for _, tp := range tps {
		owner = g.ownerOf(tp, owner)
		if b.byTopic[tp.Topic] == nil || b.begunBy[tp.Topic][tp.Partition] == owner || !g.isClient(owner, clientID, host) {
			continue
		}

		if b.begunBy == nil {
			b.begunBy = map[string]map[int32]string{}
		}
		if b.begunBy[tp.Topic] == nil {
			b.begunBy[tp.Topic] = map[int32]string{}
		}
		b.begunBy[tp.Topic][tp.Partition], begins[tp] = owner, owner
	}
	return begins
}

// isClient reports whether the member with an id has a client id and a host.
func (g *group) isClient(id, clientID, host string) bool {
	if g.consumer != nil {
		m := g.consumer.state.members[id]
		return m != nil && m.clientID == clientID && m.host == host
	}

	m := g.classic.byID[id]
	return m != nil && m.clientID == clientID && m.host == host
}

// StillOwned returns those of the partitions that the given members still own. In the others, such a member begins anew
// if it gets them back.
func (m *Manager) StillOwned(id string, members map[TP]string, done func(map[TP]bool, *kerr.Error)) {
	m.on(id, func(code *kerr.Error) { done(nil, code) }, func(s *shard) {
		g, owned := s.groups[id], map[TP]bool{}
		if g == nil {
			done(owned, nil)
			return
		}

		for tp, member := range members {
			owned[tp] = g.ownerOf(tp, member) == member
			if begunBy := g.baselines.begunBy[tp.Topic]; !owned[tp] && begunBy[tp.Partition] == member {
				delete(begunBy, tp.Partition)
			}
		}
		done(owned, nil)
	})
}

// Beginning says how a consumer began in a partition. NotBegun takes an earlier one back.
type Beginning struct {
	Topic     string
	Partition int32
	Start     Start
	Offset    int64     // from which the group goes on, if it began AtEnd
	Of        *Baseline // which the group had then
}

// SetStarts changes Baseline.Starts where the group has not committed meanwhile. done runs once that is durable.
func (m *Manager) SetStarts(id string, beginnings []Beginning, done func(*kerr.Error)) {
	m.on(id, done, func(s *shard) {
		g := s.groups[id]
		if g == nil {
			done(kerr.GroupIDNotFound)
			return
		}

		changed := map[string]*Baseline{}
		for _, began := range beginnings {
			b := g.baselines.byTopic[began.Topic]
			_, committed := g.offsets.live[tpKey{began.Topic, began.Partition}]
			if committed || b == nil || b.TimeMs != began.Of.TimeMs || int(began.Partition) >= len(b.Ends) {
				continue
			}

			// A group that has its place behind the older records keeps it, whatever else a consumer reads.
			if began.Start == Elsewhere && b.Start(began.Partition) != NotBegun {
				continue
			}

			if changed[began.Topic] == nil {
				changed[began.Topic] = b.clone()
			}
			changed[began.Topic].apply(began)
		}
		g.storeBaselines(changed)

		respond := s.vouchCode(bounded, done)
		g.baselines.whenIdle(func() { respond(nil) })
	})
}

// clone returns a copy that has a Start for each end.
func (b *Baseline) clone() *Baseline {
	starts := make([]Start, len(b.Ends))
	copy(starts, b.Starts)
	return &Baseline{b.TopicID, slices.Clone(b.Ends), b.TimeMs, starts}
}

// apply changes a clone that nobody else has seen yet.
func (b *Baseline) apply(began Beginning) {
	b.Starts[began.Partition] = began.Start
	if began.Start == AtEnd {
		b.Ends[began.Partition] = min(b.Ends[began.Partition], began.Offset)
	}
}
