package group

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"
)

// clientKind is how a client of the mixed model takes part in a rebalance.
type clientKind int

const (
	kindConsumer    clientKind = iota
	kindEager                  // gives up everything before it joins
	kindCooperative            // keeps its partitions until an assignment takes them away
)

// mixedClient reads the topic orders, with either protocol.
type mixedClient struct {
	kind          clientKind
	id, instance  string
	epoch         int32
	next          classicStep
	joined        JoinOut
	owned         []int32
	dead, waiting bool
}

// mixedCrowd is a group of mixedClients.
type mixedCrowd struct {
	t        rapid.TB
	w        *world
	clients  []*mixedClient
	made     int
	faults   bool  // responses, batches and coordinators may be lost
	assigned int32 // the partitions of the topic when a leader last assigned them
}

func (c *mixedCrowd) add(kind clientKind, instance string) {
	m := &mixedClient{kind: kind, instance: instance, next: stepJoin}
	if c.made++; kind == kindConsumer {
		m.id = fmt.Sprint("m", c.made)
	}
	c.clients = append(c.clients, m)
}

func (m *mixedClient) member() Member {
	return Member{Group: "g", Member: m.id, Instance: m.instance, Generation: m.epoch}
}

func (c *mixedCrowd) partitions() int32 {
	_, n, _ := c.w.topics.Lookup("orders")
	return n
}

// act sends a client's next request. lost: its response does not arrive.
func (c *mixedCrowd) act(m *mixedClient, lost bool) {
	if m.dead || m.waiting {
		return
	}
	m.waiting = true
	heard := func(code *kerr.Error) bool {
		if m.waiting = false; lost || m.dead {
			return false
		}
		c.rejected(m, code)
		return code == nil
	}
	switch {
	case m.kind == kindConsumer:
		c.consumerBeat(m, heard)
	case m.next == stepJoin || m.next == stepNone && m.joined.Leader == m.id && c.assigned != c.partitions():
		c.join(m, heard)
	case m.next == stepSync:
		c.sync(m, heard)
	default:
		c.w.m.Heartbeat(m.member(), func(code *kerr.Error) { heard(code) })
	}
}

// rejected does what clients do about a code. Without faults nobody may lose partitions by being fenced.
func (c *mixedCrowd) rejected(m *mixedClient, code *kerr.Error) {
	is := func(codes ...*kerr.Error) bool { return slices.Contains(codes, code) }
	switch {
	case is(kerr.RebalanceInProgress):
		m.next = stepJoin
	case is(kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.FencedMemberEpoch, kerr.FencedInstanceID,
		kerr.GroupIDNotFound):
		if len(m.owned) > 0 && !c.faults {
			c.t.Fatalf("%+v was fenced: %v", m, code)
		}
		m.next, m.epoch, m.owned = stepJoin, 0, nil
		if m.kind != kindConsumer && !is(kerr.IllegalGeneration) {
			m.id = ""
		}
	case !is(nil, kerr.MemberIDRequired, kerr.UnreleasedInstanceID) && !code.Retriable:
		c.t.Fatalf("%+v fails: %v", m, code)
	}
}

func (c *mixedCrowd) consumerBeat(m *mixedClient, heard func(*kerr.Error) bool) {
	in := joins(m.id, "orders")
	in.Member, in.InstanceGiven = m.member(), m.instance != ""
	for _, p := range m.owned {
		in.Owned = append(in.Owned, TP{ID: [16]byte{1}, Partition: p})
	}
	c.w.m.ConsumerHeartbeat(in, func(out ConsumerOut, code *kerr.Error) {
		if !heard(code) {
			return
		}
		m.epoch, m.owned = out.Epoch, nil
		for _, tp := range out.Assigned {
			m.owned = append(m.owned, tp.Partition)
		}
	})
}

func (c *mixedCrowd) join(m *mixedClient, heard func(*kerr.Error) bool) {
	if m.next = stepJoin; m.kind == kindEager {
		m.owned = nil
	}
	in := owning(m.id, m.owned...)
	in.Instance = m.instance
	c.w.m.Join(in, func(out JoinOut, code *kerr.Error) {
		if heard(code) {
			m.id, m.epoch, m.joined, m.next = out.Member, out.Generation, out, stepSync
		} else if errors.Is(code, kerr.MemberIDRequired) {
			m.id = out.Member
		}
	})
}

func (c *mixedCrowd) sync(m *mixedClient, heard func(*kerr.Error) bool) {
	in, partitions := SyncIn{Member: m.member(), ProtocolType: "consumer", Protocol: m.joined.Protocol}, c.partitions()
	leads := len(m.joined.Members) > 0 && !m.joined.SkipAssignment
	if leads {
		in.Assignments = c.assign(m.joined.Members, partitions)
	}
	m.next = stepJoin // unless it succeeds
	c.w.m.Sync(in, func(out SyncOut, code *kerr.Error) {
		if !heard(code) {
			return
		}
		if leads {
			c.assigned = partitions
		}
		given := partitionsIn(c.t, out.Assignment)
		if !slices.ContainsFunc(m.owned, func(p int32) bool { return !slices.Contains(given, p) }) {
			m.next = stepNone
		}
		m.owned = given
	})
}

// assign is a leader's round robin, which holds a partition back while another member claims it.
func (c *mixedCrowd) assign(members []JoinMember, partitions int32) map[string][]byte {
	claimed := map[int32]string{}
	for _, m := range members {
		sub, _ := decodeSubscription(m.Metadata, c.w.topics)
		for _, tp := range sub.owned {
			claimed[tp.Partition] = m.Member
		}
	}
	all := map[string][]byte{}
	for i, m := range members {
		var given []int32
		for p := int32(i); p < partitions; p += int32(len(members)) {
			if claimed[p] == "" || claimed[p] == m.Member {
				given = append(given, p)
			}
		}
		all[m.Member] = assignmentOf(given...)
	}
	return all
}

// stop ends a client as its library does: a static classic member says nothing.
func (c *mixedCrowd) stop(m *mixedClient) {
	m.dead, m.owned = true, nil
	in := ConsumerIn{Member: m.member(), Version: 1, RebalanceMs: -1}
	if in.Generation = epochLeave; m.instance != "" {
		in.Generation = epochLeaveStatic
	}
	if m.kind == kindConsumer {
		c.w.m.ConsumerHeartbeat(in, func(ConsumerOut, *kerr.Error) {})
	} else if m.instance == "" {
		c.w.m.Leave("g", []Member{m.member()}, func([]*kerr.Error, *kerr.Error) {})
	}
}

// run lets time pass in which every client does its duty.
func (c *mixedCrowd) run(rounds int) {
	c.w.j.held = false
	c.w.j.flush()
	for range rounds {
		for _, m := range c.clients {
			c.act(m, false)
			c.disjoint()
		}
		c.w.clk.Advance(2 * time.Second)
		c.w.m.Tick()
	}
}

func (c *mixedCrowd) disjoint() {
	owner := map[int32]*mixedClient{}
	for _, m := range c.clients {
		for _, p := range m.owned {
			if other := owner[p]; other != nil {
				c.t.Fatalf("partition %d is owned by %+v and %+v", p, other, m)
			}
			owner[p] = m
		}
	}
}

func (c *mixedCrowd) step(rt *rapid.T) {
	c.clients = slices.DeleteFunc(c.clients, func(m *mixedClient) bool { return m.dead })
	m := rapid.SampledFrom(c.clients).Draw(rt, "client")
	kind := clientKind(rapid.IntRange(0, 2).Draw(rt, "kind"))
	switch what := rapid.IntRange(0, 19).Draw(rt, "what"); {
	case what == 0 && len(c.clients) < 5:
		c.add(kind, "")
	case what == 1 && len(c.clients) > 1:
		m.dead, m.owned = true, nil
	case what == 2 || what == 3: // a rolling restart
		c.stop(m)
		c.add(kind, m.instance)
	case what == 4:
		c.w.j.held = true
	case what == 5:
		c.w.j.flush()
	case what == 6 || what == 7:
		c.run(rapid.IntRange(1, 6).Draw(rt, "rounds"))
	case what == 8:
		c.w.topics.set("orders", 1, c.partitions()+1)
	case what == 9 && c.faults:
		c.w.j.breakAll(errors.New("no space left"))
	case what == 10 && c.faults:
		for _, m := range c.clients {
			m.waiting = false
		}
		c.w.restart()
	default:
		c.act(m, c.faults && what == 11)
	}
}

// TestMixedModel: while clients of both protocols come and go, no partition has two owners, and without faults no
// owner is fenced. Afterwards the group settles, with the type that its members and the policy ask for.
func TestMixedModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		cfg := testConfig()
		cfg.Migration = rapid.SampledFrom([]Migration{MigrationBidirectional, MigrationUpgrade}).Draw(rt, "policy")
		if rapid.Bool().Draw(rt, "assignment interval") {
			cfg.AssignAtOnceMax, cfg.AssignIntervalMs = 0, 3000
		}
		c := &mixedCrowd{t: rt, w: newWorld(t, cfg), faults: rapid.Bool().Draw(rt, "faults")}
		c.w.topics.set("orders", 1, rapid.Int32Range(1, 7).Draw(rt, "partitions"))
		for _, instance := range []string{"", "i1", "i2"}[:rapid.IntRange(1, 3).Draw(rt, "clients")] {
			c.add(clientKind(rapid.IntRange(0, 2).Draw(rt, "kind")), instance)
		}
		for range rapid.IntRange(10, 120).Draw(rt, "steps") {
			c.step(rt)
			c.disjoint()
		}
		c.run(100)
		c.settled(cfg.Migration)
		c.faults = false
		c.w.restart()
		c.run(12)
		c.settled(cfg.Migration)
	})
}

func (c *mixedCrowd) settled(policy Migration) {
	live := slices.DeleteFunc(slices.Clone(c.clients), func(m *mixedClient) bool { return m.dead })
	var counts []int
	total, consumers := 0, false
	for _, m := range live {
		counts, total = append(counts, len(m.owned)), total+len(m.owned)
		consumers = consumers || m.kind == kindConsumer
	}
	info := c.w.group("g").info(true)
	if info.State != "Stable" || info.Size != len(live) || total != int(c.partitions()) ||
		slices.Max(counts)-slices.Min(counts) > 1 {
		c.t.Fatalf("the clients own %v of %d partitions in %+v", counts, c.partitions(), info)
	}
	if isConsumer := info.Type == TypeConsumer; isConsumer != consumers && (consumers || policy.downgrades()) {
		c.t.Fatalf("type %s; members of the consumer protocol: %v", info.Type, consumers)
	}
}

// owning is the JoinGroup of a consumer of orders that still has these partitions.
func owning(id string, partitions ...int32) JoinIn {
	sub := kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{"orders"},
		OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "orders", Partitions: partitions}}}
	in := asks(id)
	in.Protocols[0].Metadata = sub.AppendTo(nil)
	return in
}

func assignmentOf(partitions ...int32) []byte {
	a := kmsg.ConsumerMemberAssignment{
		Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "orders", Partitions: partitions}}}
	return a.AppendTo(nil)
}

func partitionsIn(t rapid.TB, assignment []byte) (partitions []int32) {
	var a kmsg.ConsumerMemberAssignment
	if err := a.ReadFrom(assignment); err != nil && len(assignment) > 0 {
		t.Fatalf("assignment %x: %v", assignment, err)
	}
	for _, topic := range a.Topics {
		partitions = append(partitions, topic.Partitions...)
	}
	return partitions
}
