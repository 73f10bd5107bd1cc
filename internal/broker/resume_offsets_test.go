package broker

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front"
)

// toldOffset returns what a Kafka client learns of a group's offset in t-0 from a version of OffsetFetch.
func toldOffset(n *node, version int16, group string, allTopics bool) (offset int64, epoch int32) {
	n.t.Helper()
	req := &kmsg.OffsetFetchRequest{Version: version, Group: group,
		Groups: []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1}}}
	if !allTopics {
		req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}
		req.Groups[0].Topics = []kmsg.OffsetFetchRequestGroupTopic{
			{Topic: "t", TopicID: n.store.Catalog().ByName["t"].ID, Partitions: []int32{0}}}
	}

	resp := call[*kmsg.OffsetFetchResponse](n.t, n.dial(), req)
	if version < 8 {
		p := resp.Topics[0].Partitions[0]
		return p.Offset, p.LeaderEpoch
	}
	p := resp.Groups[0].Topics[0].Partitions[0]
	return p.Offset, p.LeaderEpoch
}

func wantTold(n *node, group string, want int64) {
	n.t.Helper()
	for version := int16(1); version <= 10; version++ {
		for _, allTopics := range []bool{false, version >= 2} {
			if got, _ := toldOffset(n, version, group, allTopics); got != want {
				n.t.Fatalf("version %d gives %s the offset %d, want %d", version, group, got, want)
			}
		}
	}
}

// sarama compares its committed offset with the log start, and resets without a fetch.
func TestGroupThatMissedNoRecordIsToldTheLogStart(t *testing.T) {
	for how, deleteBelow := range deletions {
		runInBubble(t, how, func(t *testing.T) {
			r := startBehind(t)
			r.transact(nil, 2)
			r.transact(errors.New("abort"), 4)
			r.commit("slow", 0)
			r.commit("done", 1)

			withEpoch := commitRequest(9, "done", [16]byte{}, 1)
			withEpoch.Topics[0].Topic = "t"
			if code := commitCode(t, r.dial(), withEpoch); code != 0 {
				t.Fatalf("the commit has the code %d", code)
			}
			wantTold(r.node, "done", 1)

			deleteBelow(r, 4)
			r.add(0)
			wantTold(r.node, "done", 4)
			wantTold(r.node, "slow", 0)
			wantGauge(r.node, lostMetric, "slow", 4, 4)
			if _, epoch := toldOffset(r.node, 9, "done", false); epoch != -1 {
				t.Errorf("the log start has the leader epoch %d of another offset", epoch)
			}

			r.trim(5)
			wantTold(r.node, "done", 1)
			wantGauge(r.node, lostMetric, "done", 1, 1)
		})
	}
}

func TestDeletionThatWasCalledOffMovesNoGroup(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startBehind(t)
		r.transact(nil, 2)
		r.transact(errors.New("abort"), 4)
		r.commit("g", 1)

		r.core.NoRecords().Deleting(r.core.Whole(r.store.Catalog().ByName["t"].Partitions[0]), 4)
		wantTold(r.node, "g", 1)

		r.trim(2)
		wantTold(r.node, "g", 2)
	})
}

func TestCoordinatorWithoutAReplicaTellsTheLogStart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTrio(t, frontConfig)
		done, slow := groupIn(0, "done"), groupIn(0, "slow")
		n := c.coordinator(done)
		leader := c.node(n.nodeID%3 + 1)
		c.create("t", 1, leader.nodeID)

		r := behindNode{node: leader, ctx: frontContext(t), c: leader.Front().As(front.Owner)}
		r.transact(nil, 2)
		r.commit(done, 1)
		r.commit(slow, 0)
		r.trim(2)
		awaitNoRecords(n)
		wantTold(n, done, 2)
		wantTold(n, slow, 0)

		r.add(0)
		r.trim(3)
		wantTold(n, done, 1)

		// A client that asks during a failover compares the offset with the next leader's log start.
		r.transact(nil, 5)
		r.commit(done, 4)
		r.trim(5)
		c.crash(leader.nodeID)
		wantTold(c.coordinator(done), done, 5)
	})
}

func TestAdvanceAcceptsTheStoredAndTheToldOffset(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startBehind(t)
		r.transact(nil, 2)
		r.transact(errors.New("abort"), 4)
		r.add(0)
		r.trim(4)

		advance := func(from int64) error {
			return r.c.Transact(r.ctx, func(tx *front.Tx) error {
				return tx.Advance(r.ctx, "g", offsetIn("t", from), offsetIn("t", 5))
			})
		}

		for _, from := range []int64{1, 4} {
			r.commit("g", 1)
			if at, err := r.c.Committed(r.ctx, "g", "t"); err != nil || at[0].Offset != 1 {
				t.Fatalf("the Go API gets %v (%v), want the stored offset", at, err)
			}

			frontWant(t, "from an offset between", advance(2), front.ErrMoved)
			frontWant(t, "the first move", advance(from), nil)
			frontWant(t, "a second move from the stored offset", advance(1), front.ErrMoved)
			frontWant(t, "a second move from the log start", advance(4), front.ErrMoved)
		}

		r.commit("g", 0)
		frontWant(t, "a move over a lost record", advance(4), front.ErrMoved)
	})
}
