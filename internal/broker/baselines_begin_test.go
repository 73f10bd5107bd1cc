package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front"
	"sekali/internal/front/fronttag"
	"sekali/internal/testkit/rawclient"
)

// asksFor returns what a consumer is told of one end of a partition of t.
func asksFor(n *node, partition int32, which int64) int64 {
	return call[*kmsg.ListOffsetsResponse](n.t, n.dial(), &kmsg.ListOffsetsRequest{Version: 4, ReplicaID: -1,
		Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: which}}}}}).Topics[0].Partitions[0].Offset
}

func fetchesFrom(n *node, partition int32, offset int64) {
	call[*kmsg.FetchResponse](n.t, n.dial(), &kmsg.FetchRequest{Version: 11, ReplicaID: -1, SessionEpoch: -1,
		Topics: []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{
			{Partition: partition, CurrentLeaderEpoch: -1, FetchOffset: offset}}}}})
}

// joinsBehindOlderRecords gives the group g a member, once t-0 has two records.
func joinsBehindOlderRecords(t *testing.T) behindNode {
	r := startBehind(t, func(c *Config) { c.Groups.RetainMs, c.Groups.RetainCheckMs = 120_000, 10_000 })
	r.add(0, 0)
	r.subscribe("g", 0, "t")
	return r
}

func TestAConsumerAtLatestGetsWhatArrivesWhileItJoins(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := joinsBehindOlderRecords(t)
		time.Sleep(time.Second)
		r.add(0, 0, 0)

		wantBegins(r.node, "g", "t", -1)
		first, second := asksFor(r.node, 0, front.Latest), asksFor(r.node, 0, front.Latest)
		if first != 2 || second != 2 {
			t.Fatalf("it is told the end %d and then %d, want 2 both times", first, second)
		}

		fetchesFrom(r.node, 0, 2)
		if end := asksFor(r.node, 0, front.Latest); end != 5 {
			t.Fatalf("once it has begun, it is told the end %d, want 5", end)
		}

		// The group keeps that place, however long it is away.
		time.Sleep(2 * time.Second)
		r.subscribe("g", -1)
		time.Sleep(10 * time.Minute)
		wantBegins(r.node, "g", "t", 2)
	})
}

// The first consumer does not reach one partition's leader before it is stopped.
func TestAGroupAtLatestThatBeginsLateInAPartitionGetsWhatHasArrived(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.growTopic("t", 2)
		addToBoth := func() {
			records := []front.Record{{Partition: new(int32(0))}, {Partition: new(int32(1))}}
			frontWant(t, "append", frontAppend(r.ctx, r.c, "t", records), nil)
		}

		addToBoth()
		r.subscribe("g", 0, "t")
		wantBegins(r.node, "g", "t", -1, -1)
		fetchesFrom(r.node, 0, asksFor(r.node, 0, front.Latest))
		time.Sleep(2 * time.Second)
		r.subscribe("g", -1)

		addToBoth()
		time.Sleep(10 * time.Minute)
		r.subscribeAs("another", "g", 0, "t")
		wantBegins(r.node, "g", "t", 1, -1)
		if end := asksFor(r.node, 1, front.Latest); end != 1 {
			t.Errorf("it is told the end %d, want 1", end)
		}
		if end := asksFor(r.node, 0, front.Latest); end != 2 {
			t.Errorf("where it has a place and seeks to the end, it is told %d, want 2", end)
		}
	})
}

func TestAGroupAtLatestThatHasBegunNowhereGetsWhatHasArrived(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.add(0, 0)
		r.subscribe("g", 0, "t")
		wantBegins(r.node, "g", "t", -1)
		r.subscribe("g", -1)

		r.add(0)
		time.Sleep(10 * time.Minute)
		r.subscribeAs("another", "g", 0, "t")
		wantBegins(r.node, "g", "t", -1)
		if end := asksFor(r.node, 0, front.Latest); end != 2 {
			t.Errorf("it is told the end %d, want 2", end)
		}
	})
}

func TestAMemberThatReachesTheLeaderLateGetsWhatHasArrived(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.add(0, 0)
		r.subscribe("g", 0, "t")
		wantBegins(r.node, "g", "t", -1)

		r.add(0)
		for range 12 {
			time.Sleep(20 * time.Second)
			r.subscribe("g", 0, "t") // it stays a member
		}
		fetchesFrom(r.node, 0, asksFor(r.node, 0, front.Latest))

		time.Sleep(time.Minute)
		wantBegins(r.node, "g", "t", 2)
	})
}

// A member pauses before its first fetch. After a rebalance, or once it has been fenced, it asks again.
func TestAMemberThatBeginsAgainUnderItsIDGetsWhatHasArrived(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.add(0, 0)
		r.subscribe("g", 0, "t")
		wantBegins(r.node, "g", "t", -1)
		asksFor(r.node, 0, front.Latest)

		r.add(0)
		for _, pause := range []time.Duration{35 * time.Second, 30 * time.Second, 30 * time.Second, 4 * time.Minute} {
			time.Sleep(pause)
			r.subscribe("g", 0, "t")
			wantBegins(r.node, "g", "t", -1)
			if end := asksFor(r.node, 0, front.Latest); end != 2 {
				t.Errorf("after a pause of %v it is told the end %d, want 2", pause, end)
			}
		}
	})
}

// A program that keeps its offsets in a database never commits. sarama rejects such an offset if it is above the end.
func TestAGroupThatHasBegunElsewhereIsToldTheTrueEnd(t *testing.T) {
	for name, offset := range map[string]int64{"in the older records": 0, "behind them": 2} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				r := startWatched(t)
				r.add(0, 0)
				r.subscribe("g", 0, "t")
				wantBegins(r.node, "g", "t", -1)
				fetchesFrom(r.node, 0, offset)
				r.subscribe("g", -1)

				r.add(0)
				time.Sleep(10 * time.Minute)
				r.subscribeAs("another", "g", 0, "t")
				wantBegins(r.node, "g", "t", -1)
				if end := asksFor(r.node, 0, front.Latest); end != 3 {
					t.Errorf("it is told the end %d, want 3", end)
				}
			})
		})
	}
}

func TestAConsumerAtEarliestThatAsksForItsLagStillOwesTheOlderRecords(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := joinsBehindOlderRecords(t)
		wantBegins(r.node, "g", "t", -1)
		fetchesFrom(r.node, 0, asksFor(r.node, 0, front.Earliest))

		// It has fetched everything, and committed nothing.
		wantBegins(r.node, "g", "t", -1)
		fetchesFrom(r.node, 0, asksFor(r.node, 0, front.Latest))

		r.add(0)
		time.Sleep(2 * time.Second)
		wantBegins(r.node, "g", "t", -1)
	})
}

func TestAConsumerAtLatestThatAsksForItsLagKeepsItsPlace(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := joinsBehindOlderRecords(t)
		wantBegins(r.node, "g", "t", -1)
		fetchesFrom(r.node, 0, asksFor(r.node, 0, front.Latest))
		time.Sleep(2 * time.Second)

		wantBegins(r.node, "g", "t", 2)
		r.add(0)
		wantBegins(r.node, "g", "t", 2)
	})
}

func TestAStoppedGroupReadsAllOfATopicThatIsCreatedAgain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := joinsBehindOlderRecords(t)
		r.subscribe("g", -1)
		r.commit("g", 2)
		time.Sleep(10 * time.Minute)

		r.deleteTopic("t")
		time.Sleep(10 * time.Minute) // longer than the retention of offsets
		r.topic("t", 1, nil)
		call[*kmsg.ProduceResponse](t, r.dial(), rawclient.Produce(9, "t", 0, rawclient.Batch(0, -1, -1, -1, 3, 10)))
		time.Sleep(10 * time.Minute)
		wantBegins(r.node, "g", "t", 0)
	})
}

// A worker at "latest" would skip the records that a trim has left.
func TestTheNextStepAfterALossIsAResetToTheLogStart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startBehind(t)
		r.add(0, 0, 0, 0, 0)
		r.commit("g", 1)
		r.trim(3)

		advisesReset := func() bool {
			time.Sleep(2 * time.Minute)
			described := r.describedGroup("g")
			return strings.Contains(fronttag.DiagnosisOf(&described.UnknownTags).Next, "--to-earliest")
		}
		if !advisesReset() {
			t.Error("no reset is advised")
		}

		frontWant(t, "commit", r.c.Commit(frontContext(t), "g", []front.Position{offsetIn("t", 3)}), nil)
		if advisesReset() {
			t.Error("the reset is advised again")
		}
	})
}
