package group

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Describe tells what a group is; GROUP_ID_NOT_FOUND if there is none.
func (m *Manager) Describe(id string, done func(Info, *kerr.Error)) {
	refuse := func(code *kerr.Error) { done(Info{Group: id, State: stateDead.String()}, code) }
	m.inspect(id, refuse, func(s *shard) {
		g, done := s.groups[id], vouch(s, confirmSuccess, refuse, done)
		if s.queues.Has(id) {
			done(s.queueInfo(id, true), nil)
			return
		}
		if g == nil {
			done(Info{Group: id, State: stateDead.String()}, kerr.GroupIDNotFound)
			return
		}
		done(g.info(true), nil)
	})
}

// List tells of all groups, without their members, whose state and type are among those given; an empty list takes all.
// Case does not count. A partition whose journal could not be read is as one of another node: its groups are left out.
func (m *Manager) List(states, types []string, done func([]Info, *kerr.Error)) {
	shards := m.all()
	switch {
	case m.shards.Closed.Load():
		done(nil, kerr.CoordinatorNotAvailable)
		return
	case slices.ContainsFunc(shards, func(s *shard) bool { return !s.ready.Load() && !s.broken.Load() }):
		done(nil, kerr.CoordinatorLoadInProgress)
		return
	}
	found := make([][]Info, len(shards))
	g := newGather(len(shards), func(err error) {
		if err != nil {
			done(nil, kerr.CoordinatorNotAvailable)
			return
		}
		all := slices.Concat(found...)
		slices.SortFunc(all, func(a, b Info) int { return cmp.Compare(a.Group, b.Group) })
		done(all, nil)
	})
	for i, s := range shards {
		posted := s.post(func() {
			switch {
			case s.closing:
				g.one(ErrClosed)
				return
			case s.broken.Load():
				g.one(nil)
				return
			}
			s.fire() // as in inspect
			found[i] = s.list(states, types)
			s.confirmList(g)
		})
		if !posted {
			g.one(ErrClosed)
		}
	}
	g.one(nil)
}

func (s *shard) list(states, types []string) []Info {
	unwanted := func(in Info) bool { return !wanted(states, in.State) || !wanted(types, in.Type) }

	var out []Info
	for _, g := range s.groups {
		if in := g.info(false); !unwanted(in) {
			in.IdleMs = g.idleMs() // it looks at every offset
			out = append(out, in)
		}
	}

	for _, id := range s.queues.IDs() {
		out = append(out, s.queueInfo(id, false))
	}
	return slices.DeleteFunc(out, unwanted)
}

func wanted(list []string, what string) bool {
	return len(list) == 0 || slices.ContainsFunc(list, func(s string) bool { return strings.EqualFold(s, what) })
}

// info is the group for Describe and, without members, for List.
func (g *group) info(members bool) Info {
	if g.consumer != nil {
		in := g.consumer.info()
		in.Size = len(in.Members)
		if !members {
			in.Members = nil
		}
		return in
	}
	c := g.classic
	in := Info{
		Group: g.id, Type: TypeClassic, State: c.state.String(), ProtocolType: c.protocolType, Generation: c.generation,
		AssignmentEpoch: -1, Size: len(c.members),
	}
	stable := c.state == stateStable
	if stable {
		in.Protocol = c.protocol
	}
	if !members {
		return in
	}
	for _, m := range c.members {
		mi := MemberInfo{Member: m.id, Instance: m.instance, ClientID: m.clientID, Host: m.host, LastAssignment: m.assignment}
		if stable {
			mi.Metadata, mi.Assignment = m.metadata(c.protocol), m.assignment
		}
		in.Members = append(in.Members, mi)
	}
	return in
}

// subscription reads the topics out of the metadata a member of protocol type "consumer" joins with: int16 version,
// []string topics, then what newer versions added, which is not needed here.
func subscription(b []byte) (topics []string, ok bool) {
	if len(b) < 6 || int16(binary.BigEndian.Uint16(b)) < 0 {
		return nil, false
	}
	n := int(int32(binary.BigEndian.Uint32(b[2:])))
	b = b[6:]
	for range n {
		if len(b) < 2 {
			return nil, false
		}
		size := int(binary.BigEndian.Uint16(b))
		b = b[2:]
		if size > len(b) {
			return nil, false
		}
		topics = append(topics, string(b[:size]))
		b = b[size:]
	}
	return topics, true
}
