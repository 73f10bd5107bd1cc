package broker

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cluster"
	"sekali/internal/engine"
	"sekali/internal/group"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"
)

func findGroup(t *testing.T, c *rawclient.Client, id string) kmsg.FindCoordinatorResponseCoordinator {
	t.Helper()
	req := &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{id}}
	return call[*kmsg.FindCoordinatorResponse](t, c, req).Coordinators[0]
}

func offsetFetchRequest(id string) *kmsg.OffsetFetchRequest {
	return &kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{{Group: id, MemberEpoch: -1}}}
}

// coordinator waits until a connected node serves a group.
func (c *trio) coordinator(id string) *node {
	c.t.Helper()
	var n *node
	asked := c.connected()[0].dial()
	eventually(c.t, "a coordinator of "+id, func() bool {
		found := findGroup(c.t, asked, id)
		if found.ErrorCode != 0 || !slices.Contains(c.connected(), c.node(found.NodeID)) {
			return false
		}
		n = c.node(found.NodeID)
		return call[*kmsg.OffsetFetchResponse](c.t, n.dial(), offsetFetchRequest(id)).Groups[0].ErrorCode == 0
	})
	return n
}

// groupIn names a group that a partition of the offsets topic keeps.
func groupIn(partition int32, prefix string) string {
	for i := 0; ; i++ {
		if id := prefix + strconv.Itoa(i); group.Partition(id, 3) == partition {
			return id
		}
	}
}

// mustCommitOn commits an offset for t1-0.
func mustCommitOn(n *node, id string, offset int64) {
	n.t.Helper()
	if code := commitCode(n.t, n.dial(), commitRequest(9, id, [16]byte{}, offset)); code != 0 {
		n.t.Fatalf("commit of %d for %s on node %d: code %d", offset, id, n.nodeID, code)
	}
}

func wantOffsetOn(n *node, id string, want int64) {
	n.t.Helper()
	if got := position(n.t, n.dial(), id, "t1", 0, true).Offset; got != want {
		n.t.Fatalf("node %d has offset %d for %s, want %d", n.nodeID, got, id, want)
	}
}

func TestClusterNamesCoordinatorsOnTheAskersListener(t *testing.T) {
	inBubble(t, testClusterNamesCoordinatorsOnTheAskersListener)
}

func testClusterNamesCoordinatorsOnTheAskersListener(t *testing.T) {
	c := startTrio(t, func(cfg *Config) {
		cfg.Listeners = append(cfg.Listeners, Listener{Name: "OUTSIDE", Addr: "127.0.0.1:0"})
		if err := cfg.Set("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT"); err != nil {
			t.Fatal(err)
		}
	})
	id := groupIn(1, "g")
	race := &kmsg.FindCoordinatorRequest{Version: 0, CoordinatorKey: id}
	var racers []*rawclient.Client
	for _, n := range c.connected() {
		racers = append(racers, n.dial())
		if err := racers[len(racers)-1].Send(race); err != nil {
			t.Fatal(err)
		}
	}
	leader := c.node(c.leader(engine.OffsetsTopic, 1))
	want := leader.cfg.Listeners[0].Advertise
	for _, racer := range racers {
		got := receive[*kmsg.FindCoordinatorResponse](t, racer, race)
		if addr := fmt.Sprintf("%s:%d", got.Host, got.Port); got.ErrorCode != kerr.CoordinatorNotAvailable.Code &&
			(got.NodeID != leader.nodeID || addr != want) {
			t.Fatalf("%+v, want node %d at %s", got, leader.nodeID, want)
		}
	}
	for _, n := range c.connected() {
		outside := n.dialAt(n.Addrs()[1].String())
		got := findGroup(t, outside, id)
		_ = outside.Close()
		if addr := net.JoinHostPort(got.Host, strconv.Itoa(int(got.Port))); addr != leader.Addrs()[1].String() {
			t.Fatalf("node %d: %+v, want %s", n.nodeID, got, leader.Addrs()[1])
		}
		code := call[*kmsg.OffsetFetchResponse](t, n.dial(), offsetFetchRequest(id)).Groups[0].ErrorCode
		if n != leader && code != kerr.NotCoordinator.Code {
			t.Fatalf("node %d is not the coordinator, and responds %d", n.nodeID, code)
		}
	}
}

func TestClusterListsAndMeasuresTheGroupsLedHere(t *testing.T) {
	inBubble(t, testClusterListsAndMeasuresTheGroupsLedHere)
}

func testClusterListsAndMeasuresTheGroupsLedHere(t *testing.T) {
	c := startTrio(t, nil)
	c.create("t1", 1)
	put(t, c.node(c.leader("t1", 0)).dial(), "t1", 10, 1)
	want := map[*node][]string{}
	for p := range int32(3) {
		id := groupIn(p, "g")
		n := c.coordinator(id)
		mustCommitOn(n, id, 4)
		want[n] = append(want[n], id)
	}
	for _, n := range c.connected() {
		var got []string
		resp := call[*kmsg.ListGroupsResponse](t, n.dial(), &kmsg.ListGroupsRequest{Version: 4})
		for _, g := range resp.Groups {
			got = append(got, g.Group)
		}
		if slices.Sort(want[n]); resp.ErrorCode != 0 || !slices.Equal(got, want[n]) {
			t.Fatalf("node %d lists %v (code %d), want %v", n.nodeID, got, resp.ErrorCode, want[n])
		}
		eventually(t, "the lag of the groups of a node", func() bool {
			samples := scrape(t, n.metrics)
			return int(samples["sekali_groups_behind"]) == len(got) &&
				!slices.ContainsFunc(got, func(id string) bool { return samples[`sekali_group_lag{group="`+id+`"}`] != 6 })
		})
	}
}

func TestGroupOutlivesEachNodeOfAClusterThatBeganWithTwo(t *testing.T) {
	inBubble(t, testGroupOutlivesEachNodeOfAClusterThatBeganWithTwo)
}

func testGroupOutlivesEachNodeOfAClusterThatBeganWithTwo(t *testing.T) {
	c := newTrio(t, nil)
	c.start(1)
	c.start(2)
	c.create("t1", 1, 1, 2)
	member := stable(t, c.coordinator("g").dial(), "g")
	commit := commitRequest(9, "g", [16]byte{}, 0)
	commit.MemberID, commit.Generation = member.MemberID, member.Generation
	offset := &commit.Topics[0].Partitions[0].Offset
	if code := commitCode(t, c.coordinator("g").dial(), commit); code != 0 {
		t.Fatalf("commit on two nodes: code %d", code)
	}
	c.start(3)
	for id := int32(1); id <= 3; id++ {
		c.awaitISR(engine.OffsetsTopic, 3)
		c.kill(id)
		n := c.coordinator("g")
		wantOffsetOn(n, "g", *offset)
		*offset++
		if beaten, committed := beat(t, n.dial(), 4, "g", member), commitCode(t, n.dial(), commit); beaten|committed != 0 {
			t.Fatalf("without node %d: heartbeat %d, commit %d", id, beaten, committed)
		}
		c.start(id)
	}
	c.converge()
}

func TestDeposedCoordinatorNeitherAcknowledgesNorReturnsOldOffsets(t *testing.T) {
	inBubble(t, testDeposedCoordinatorNeitherAcknowledgesNorReturnsOldOffsets)
}

func testDeposedCoordinatorNeitherAcknowledgesNorReturnsOldOffsets(t *testing.T) {
	c := startTrio(t, quickSuspicion)
	c.create("t1", 1)
	id, other := groupIn(0, "g"), groupIn(0, "h")
	old := c.coordinator(id)
	c.awaitISR(engine.OffsetsTopic, 3)
	mustCommitOn(old, id, 50)
	mustCommitOn(old, other, 1)

	c.isolate(old.nodeID)
	committer, commit := old.dial(), commitRequest(9, id, [16]byte{}, 100)
	if err := committer.Send(commit); err != nil {
		t.Fatal(err)
	}
	next := c.coordinator(id)
	mustCommitOn(next, other, 2)
	mustCommitOn(next, other, 3)
	fetcher, lister := old.dial(), old.dial()
	fetch, list := offsetFetchRequest(other), &kmsg.ListGroupsRequest{Version: 4}
	old.sendFirst(fetcher, fetch)
	old.sendFirst(lister, list)
	c.heal()

	for what, code := range map[string]int16{
		"commit": receive[*kmsg.OffsetCommitResponse](t, committer, commit).Topics[0].Partitions[0].ErrorCode,
		"fetch":  receive[*kmsg.OffsetFetchResponse](t, fetcher, fetch).Groups[0].ErrorCode,
	} {
		if code != kerr.NotCoordinator.Code && code != kerr.CoordinatorNotAvailable.Code {
			t.Errorf("%s: code %d", what, code)
		}
	}
	if listed := receive[*kmsg.ListGroupsResponse](t, lister, list); len(listed.Groups) > 0 {
		t.Errorf("the old coordinator lists %+v", listed)
	}
	c.awaitISR(engine.OffsetsTopic, 3)
	wantOffsetOn(c.coordinator(id), id, 50)
	wantOffsetOn(c.coordinator(other), other, 3)
	c.converge()
}

func TestTopicCreatedAgainInAClusterInheritsNoOffsets(t *testing.T) {
	inBubble(t, testTopicCreatedAgainInAClusterInheritsNoOffsets)
}

func testTopicCreatedAgainInAClusterInheritsNoOffsets(t *testing.T) {
	c := startTrio(t, nil)
	c.create("t1", 1)
	for p := range int32(3) {
		mustCommitOn(c.coordinator(groupIn(p, "g")), groupIn(p, "g"), 50)
	}
	c.awaitISR(engine.OffsetsTopic, 3)
	c.kill(3) // its shard's next leader writes the tombstones
	if _, err := kadm.NewClient(c.client()).DeleteTopic(t.Context(), "t1"); err != nil {
		t.Fatal(err)
	}
	c.await("the name freed", func(v *cluster.View) bool { return v.Topic("t1") == nil })
	c.create("t1", 1, 1, 2)
	c.start(3)
	c.awaitISR(engine.OffsetsTopic, 3)
	c.kill(1)
	for p := range int32(3) {
		wantOffsetOn(c.coordinator(groupIn(p, "g")), groupIn(p, "g"), 0) // the start of the new topic
	}
}

func TestCommitForATopicThatAnotherNodeHasJustCreated(t *testing.T) {
	inBubble(t, testCommitForATopicThatAnotherNodeHasJustCreated)
}

func testCommitForATopicThatAnotherNodeHasJustCreated(t *testing.T) {
	c := startTrio(t, nil)
	n := c.coordinator("g")
	c.gate(n.nodeID).shut()

	// As on a topic's first use. The response to CreateTopics would wait for the coordinator's node.
	if _, err := c.connected()[0].store.CreateTopics(store.NewTopic{Name: "t1", Partitions: 1, Factor: 3}); err != nil {
		t.Fatal(err)
	}
	defer time.AfterFunc(50*time.Millisecond, c.gate(n.nodeID).open).Stop()
	mustCommitOn(n, "g", 1)
}

func TestFollowersTakeOverTheShortenedOffsetsLog(t *testing.T) {
	inBubble(t, testFollowersTakeOverTheShortenedOffsetsLog)
}

func testFollowersTakeOverTheShortenedOffsetsLog(t *testing.T) {
	c := startTrio(t, func(cfg *Config) { cfg.Groups.RewriteEvery, cfg.Groups.SnapshotEvery = 10, 4 })
	c.create("t1", 1)
	idle, busy := groupIn(0, "idle"), groupIn(0, "busy")
	first := c.coordinator(idle)
	c.awaitISR(engine.OffsetsTopic, 3)
	away := first.nodeID%3 + 1
	c.kill(away)
	mustCommitOn(first, idle, 7)
	for i := range int64(20) {
		mustCommitOn(first, busy, i)
	}
	starts := func() bool {
		return !slices.ContainsFunc(c.connected(), func(n *node) bool {
			l := n.store.Catalog().ByName[engine.OffsetsTopic].Partitions[0]
			return l == nil || l.Offsets().Start == 0
		})
	}
	eventually(t, "a raised log start on the leader and its follower", starts)
	c.start(away) // what it lacks is gone, so it is seeded
	c.awaitISR(engine.OffsetsTopic, 3)
	eventually(t, "a raised log start on all", starts)
	c.kill(first.nodeID)
	wantOffsetOn(c.coordinator(idle), idle, 7)
	wantOffsetOn(c.coordinator(busy), busy, 19)
}

func TestEveryNodeGivesIdempotentProducersAnID(t *testing.T) {
	inBubble(t, testEveryNodeGivesIdempotentProducersAnID)
}

func testEveryNodeGivesIdempotentProducersAnID(t *testing.T) {
	c := startTrio(t, nil)
	seen := map[int64]bool{}
	for _, n := range c.connected() {
		got := call[*kmsg.InitProducerIDResponse](t, n.dial(), &kmsg.InitProducerIDRequest{Version: 2})
		if got.ErrorCode != 0 || seen[got.ProducerID] {
			t.Fatalf("node %d: %+v; given before: %v", n.nodeID, got, seen)
		}
		seen[got.ProducerID] = true
	}
}
