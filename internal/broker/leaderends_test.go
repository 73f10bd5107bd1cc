package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front"
	"sekali/internal/testkit/rawclient"
)

func TestLagCoversPartitionsOnOtherNodes(t *testing.T) {
	inBubble(t, testLagCoversPartitionsOnOtherNodes)
}

func testLagCoversPartitionsOnOtherNodes(t *testing.T) {
	c := startTrio(t, nil)
	g, q := groupIn(0, "g"), groupIn(0, "q")
	n := c.coordinator(g)
	second, third := c.node(n.nodeID%3+1), c.node((n.nodeID+1)%3+1)
	c.create("t1", 1, second.nodeID)
	put(t, second.dial(), "t1", 10, 1)
	mustCommitOn(n, g, 4)
	c.createWith("t", 1, dedupFor(100), third.nodeID)
	for pid := range int64(2) { // three records and three dropped duplicates
		storedAt(t, retryIDs(t, third, 0, pid, 0, "a", "b", "c"), 0)
	}
	commit := commitRequest(9, g, [16]byte{}, 1)
	commit.Topics[0].Topic = "t"
	if code := commitCode(t, n.dial(), commit); code != 0 {
		t.Fatal(code)
	}
	wantLags := func(what string, ofGroup, ofQueue float64) {
		t.Helper()
		eventually(t, what, func() bool {
			got := scrape(t, n.metrics)
			return got[`sekali_group_lag{group="`+g+`"}`] == ofGroup && got["sekali_groups_behind"] == 1 &&
				got["sekali_queues"] == 1 && got[`sekali_queue_lag{group="`+q+`"}`] == ofQueue
		})
	}
	_, err := n.Front().As(front.Owner).Take(t.Context(), q, "t1", front.TakeOptions{Wait: rawclient.Wait})
	if err != nil {
		t.Fatal(err)
	}
	wantLags("the lag on both other nodes", 6+2, 10)
	call[*kmsg.DeleteRecordsResponse](t, third.dial(), &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 10_000,
		Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 2}}}}})
	wantLags("a lag without deleted records", 6+1, 10)
	c.cutBetween(n.nodeID, second.nodeID)
	defer c.heal()
	wantLags("the lag on the node that still responds", 1, 0)
}
