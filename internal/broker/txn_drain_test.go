package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/engine"
)

// rejoins takes t1 as the only member of a classic group, and returns the offset at which aiokafka would then read.
func (w *groupWorker) rejoins(software string) int64 {
	t, conn := w.c.t, w.c.coordinator(w.group).dialSoftware(software)
	joined := call[*kmsg.JoinGroupResponse](t, conn, &kmsg.JoinGroupRequest{Version: 2, Group: w.group, MemberID: w.member,
		SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 10_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "roundrobin"}}})
	w.member = joined.MemberID

	var all kmsg.ConsumerMemberAssignment
	all.Topics = []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t1", Partitions: []int32{0}}}
	synced := call[*kmsg.SyncGroupResponse](t, conn, &kmsg.SyncGroupRequest{Version: 1, Group: w.group,
		MemberID: w.member, Generation: joined.Generation,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: w.member, MemberAssignment: all.AppendTo(nil)}}})
	if joined.ErrorCode != 0 || synced.ErrorCode != 0 {
		t.Errorf("JoinGroup: code %d; SyncGroup: code %d", joined.ErrorCode, synced.ErrorCode)
	}

	return call[*kmsg.OffsetFetchResponse](t, conn, aiokafkaOffsetFetch(w.group)).Topics[0].Partitions[0].Offset
}

func aiokafkaOffsetFetch(group string) *kmsg.OffsetFetchRequest {
	return &kmsg.OffsetFetchRequest{Version: 3, Group: group,
		Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t1", Partitions: []int32{0}}}}
}

func TestAWorkerThatJoinsInTheBackgroundReadsNothingAgain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTxnTrio(t, nil)
		w := &groupWorker{trioProducer: c.producer(txnProtocols[0], c.idOn(engine.TxnTopic, 1, "billing")),
			group: c.idOn(engine.OffsetsTopic, 2, "g"), generation: -1}
		w.rejoins("other")
		w.books("p1", 1, nil)

		consumer, position := *w, make(chan int64, 1)
		go func() { position <- consumer.rejoins("other") }()

		time.Sleep(time.Second) // the bank's time for each payment
		w.write("p2", "t2")
		time.Sleep(5 * time.Second)
		w.books("p3", 3, nil)

		committed := time.Now()
		if got, waited := <-position, time.Since(committed); got != 3 || waited > 4*time.Second {
			t.Errorf("%v after its commit, the worker reads on at %d, want 3", waited, got)
		}
	})
}

func TestARebalanceDoesNotWaitForClientsThatTellTheirProgram(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTxnTrio(t, nil)
		w := &groupWorker{trioProducer: c.producer(txnProtocols[0], "billing"), group: "g", generation: -1}
		w.rejoins("other")
		w.books("p1", 1, nil)
		w.write("p2", "t2")

		for _, software := range []string{"apache-kafka-java", "librdkafka", "kgo"} {
			began := time.Now()
			w.rejoins(software)
			if waited := time.Since(began); waited > time.Second {
				t.Errorf("%s has waited for %v", software, waited)
			}
		}
	})
}

// aiokafka reads only the errors of partitions, and begins at an end of each partition that the response lacks.
func TestAnOldOffsetFetchHasTheCoordinatorsErrorInEachPartition(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTxnTrio(t, nil)
		g := c.idOn(engine.OffsetsTopic, 2, "g")

		resp := call[*kmsg.OffsetFetchResponse](t, c.node(1).dial(), aiokafkaOffsetFetch(g))
		want := kerr.NotCoordinator.Code
		if resp.ErrorCode != want || len(resp.Topics) != 1 || resp.Topics[0].Partitions[0].ErrorCode != want {
			t.Errorf("%+v", resp)
		}

		// It gives up after COORDINATOR_NOT_AVAILABLE.
		c.node(2).engine.Groups().Close()
		resp = call[*kmsg.OffsetFetchResponse](t, c.node(2).dial(), aiokafkaOffsetFetch(g))
		if resp.ErrorCode != kerr.CoordinatorNotAvailable.Code || resp.Topics[0].Partitions[0].ErrorCode != want {
			t.Errorf("of a coordinator that stops: %+v", resp)
		}
	})
}
