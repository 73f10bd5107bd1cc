package group

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// What things take in memory beside the names and bytes that clients chose, about.
const (
	groupCost  = 1024
	memberCost = 512
	recordCost = 128
	itemCost   = 64 // a protocol, a subscribed topic, a partition of an assignment
)

// reserveShare: members and offsets that exist may grow beyond Config.StateBytesMax by this share of it. A rebalance
// changes subscriptions and assignments a little, and must not fail because newcomers have taken all room.
const reserveShare = 4

// codeFull answers what there is no room for. Every client tries again after it, in every request.
var codeFull = kerr.CoordinatorNotAvailable

// Kept is about how many bytes all groups take. An offset counts with the id of its group, as in journal and snapshot.
// It is a sum over the shards there are, so one that is replaced leaves nothing behind. It does not block.
func (m *Manager) Kept() (n int64) {
	for _, s := range m.all() {
		n += s.kept.Load()
	}
	return n
}

func (s *shard) publishKept() {
	s.kept.Store(int64(s.liveBytes + s.heldBytes + recordCost*(s.count+len(s.others))))
}

// room is how many bytes more may be kept for something new, or for something known. Shards do not wait for each other:
// each may pass the limit by a request.
func (s *shard) room(known bool) int64 {
	most := s.m.cfg.StateBytesMax
	if most == 0 {
		return math.MaxInt64
	}
	if known {
		most += most / reserveShare
	}
	s.publishKept()
	kept := s.m.Kept()
	s.m.evictIfCrowded(kept)
	return most - kept
}

// admit reports whether the state may grow by n bytes, and tells of a refusal.
func (s *shard) admit(n int, known bool) bool {
	if n <= 0 || int64(n) <= s.room(known) {
		return true
	}
	s.tellFull()
	return false
}

func (s *shard) tellFull() {
	if f := s.m.cfg.Events.Full; f != nil {
		f()
	}
}

// The settings of Events.Limited.
const (
	classicSizeSetting  = "group.max.size"
	consumerSizeSetting = "group.consumer.max.size"
	recordSizeSetting   = "max.message.bytes of the topic __consumer_offsets"
)

// tellLimit reports the setting behind a rejection, if the code comes from one.
func (g *group) tellLimit(code *kerr.Error) *kerr.Error {
	switch f := g.s.m.cfg.Events.Limited; {
	case f == nil:
	case code == kerr.MessageTooLarge:
		f(g.id, recordSizeSetting)
	case code == kerr.GroupMaxSizeReached && g.consumer != nil:
		f(g.id, consumerSizeSetting)
	case code == kerr.GroupMaxSizeReached:
		f(g.id, classicSizeSetting)
	}
	return code
}

// weigh counts the group and its members anew, so that no error outlasts its next change; one that is gone has no
// weight.
func (g *group) weigh() {
	n := 0
	if !g.s.loading && g.s.groups[g.id] == g {
		n = groupCost + len(g.id) + g.classic.weight() + g.consumer.weight()
	}
	g.s.heldBytes += n - g.weight
	g.weight = n
}

func (c *classic) weight() int {
	if c == nil {
		return 0
	}
	n := len(c.protocolType) + c.issued + memberCost*len(c.pending) + itemCost*len(c.topics)
	for _, m := range c.members {
		n += memberCost + len(m.id) + len(m.instance) + len(m.clientID) + protocolsWeight(m.protocols)
	}
	return n
}

func protocolsWeight(protocols []Protocol) (n int) {
	for _, p := range protocols {
		n += itemCost + len(p.Name) + len(p.Metadata)
	}
	return n
}

// weight leaves out the names, which count with the records that hold them.
func (c *consumerGroup) weight() int {
	if c == nil {
		return 0
	}
	return c.was.weight() + memberCost*len(c.state.members) + itemCost*c.state.tally.items
}

// admitJoin reports whether there is room for what a JoinGroup adds to g, which may be nil.
func (s *shard) admitJoin(g *group, in *JoinIn) bool {
	id, n := in.Member.Member, protocolsWeight(in.Protocols)
	var c classic
	switch {
	case g == nil:
		n += groupCost + recordCost + 2*len(in.Group)
	case g.classic != nil:
		c = *g.classic
	}
	if m := c.byID[id]; m != nil {
		return s.admit(n-protocolsWeight(m.protocols), true)
	}
	if m := c.statics[in.Instance]; m != nil && id == "" {
		return s.admit(n+len(in.ClientID)-protocolsWeight(m.protocols)-len(m.clientID), true)
	}
	if id != "" && c.pending[id] == nil {
		return true // it is to hear that it is no member
	}
	return s.admit(n+memberCost+len(in.ProtocolType)+2*(len(in.ClientID)+len(in.Instance)), false)
}

// admitHeartbeat reports whether there is room for what a ConsumerGroupHeartbeat adds to g, which may be nil. What a
// subscription brings in partitions is known only afterwards, so any new topic or expression is growth.
func (s *shard) admitHeartbeat(g *group, in *ConsumerIn) bool {
	var m *consumerMember
	if g != nil && g.consumer != nil {
		st := g.consumer.state
		if m = st.members[in.Member.Member]; m == nil {
			m = st.members[st.instances[in.Instance]]
		}
	}
	known, n := m != nil, 0
	if in.Generation < 0 || !known && in.Generation != epochJoin {
		return true // it leaves, or is to hear that it is no member
	}
	if !known {
		const records = 3 // of a member
		m, n = &consumerMember{}, memberCost+records*(recordCost+len(in.Group))
	}
	longer := func(now, was string) int { return max(len(now)-len(was), 0) }
	n += longer(in.Member.Member, m.id) + longer(in.ClientID, m.clientID) + longer(in.Instance, m.instance)
	if in.Rack != nil {
		n += longer(*in.Rack, m.rack)
	}
	if in.Regex != nil && *in.Regex != m.regex {
		n += len(*in.Regex)
	}
	for _, name := range in.Topics {
		if _, has := slices.BinarySearch(m.topics, name); !has {
			n += itemCost + len(name)
		}
	}
	return s.admit(n, known)
}

// admitOffsets gives codeFull to the partitions of a commit that there is no room for; the others go on.
func (s *shard) admitOffsets(in *CommitIn, codes []*kerr.Error) {
	var t offsetTable
	if g := s.groups[in.Group]; g != nil {
		t = g.offsets
	}
	taken, full := 0, false
	for i, tp := range in.TPs {
		if codes[i] != nil {
			continue
		}
		k, metadata := tpKey{tp.Topic, tp.Partition}, in.Offsets[i].Metadata
		old, again := t.staged[in.PID][k]
		known := again
		if !again {
			old, known = t.live[k]
		}
		n := len(metadata) - len(old.metadata)
		// One transaction at a time stages a known offset for nothing; any number of them would have no bound.
		if !known || in.PID >= 0 && !again && t.isStaged(k) {
			n = recordCost + offsetSize(in.Group, k, metadata)
		}
		switch {
		case n <= 0:
		case int64(taken+n) <= s.room(known):
			taken += n
		default:
			codes[i], full = codeFull, true
		}
	}
	if full {
		s.tellFull()
	}
}
