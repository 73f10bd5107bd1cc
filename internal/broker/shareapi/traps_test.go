package shareapi_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali/internal/testkit/bubble"
	"sekali/sekalitest"
)

// Each test here is a fault that Kafka's share groups once had. Package serve tests batches that compaction removes
// after their outline (KAFKA-17351), and that a parked fetch wakes without delay.

// KAFKA-18494.
func TestOffsetsBetweenFinishedOnesReturnAfterALoad(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.put(0, 3, 3, 3)
		w := s.worker("a")
		s.expect(w.fetch(8), "0-7:1")
		s.expect(w.fetch(0, span(1, 2, accept), span(5, 6, accept)), "")
		s.PowerCut()
		s.Restart()
		s.expect(s.worker("a").fetch(9), "0-0:2 3-4:2 7-7:2 8-8:1")
	})
}

// KAFKA-17351, for records that are deleted.
func TestReleasedRecordsBelowTheLogStartAreSkipped(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.put(0, 3, 3)
		w := s.worker("a")
		s.expect(w.fetch(2)+w.ack(span(0, 1, release)), "0-1:1")
		_, err := s.admin().DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 4}}})
		s.must(err)
		s.expect(w.poll(), "4-5:1")
	})
}

// KAFKA-20742.
func TestAnAddedPartitionStartsAtItsBeginning(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.configure("share.auto.offset.reset", "latest")
		s.put(0, 5)
		w := s.worker("a")
		s.expect(w.poll(), "")
		_, err := s.admin().UpdatePartitions(t.Context(), 2, "t")
		s.must(err)
		s.put(1, 2)
		w.partition = 1
		s.expect(w.poll(), "0-1:1")
	})
}

// KAFKA-19972 and KAFKA-17541.
func TestARecordThatCrashesWorkersGoesAlone(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.put(0, 3)
		for i, want := range []string{"0-2:1", "0-2:2", "0-2:3", "0-2:4", "0-0:5"} {
			w := s.worker(fmt.Sprint(i))
			s.expect(w.fetch(9), want)
			s.must(w.conn.Close())
		}
		w := s.worker("a")
		s.expect(w.fetch(9), "1-1:5")
		s.expect(w.fetch(9, span(1, 1, accept))+w.ack(span(2, 2, accept)), "2-2:5")
		s.await("start 0 lag 1", s.progress) // the default limit keeps it
	})
}

// KAFKA-19227 and KAFKA-19567.
func TestParkedFetchesWake(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		bubble.Subtest(t, fmt.Sprint(nodes), func(t *testing.T) {
			s := start(t, sekalitest.Nodes(nodes), sekalitest.Set("group.share.partition.max.record.locks", "100"))
			s.put(0, 101)
			holder, w := s.worker("a"), s.worker("b")
			s.expect(holder.fetch(101), "0-99:1")
			wakes := func(want string, event func()) {
				response := w.begin(w.request(9, longWait))
				s.expect(holder.poll(), "")
				event()
				s.expect(response(), want)
			}
			wakes("0-0:2", func() { holder.ack(span(0, 0, release)) })
			wakes("100-100:1", func() { holder.ack(span(1, 99, accept)) })
			wakes("101-101:1", func() { s.put(0, 1) })
			response := w.begin(w.request(9, longWait))
			s.must(s.DB().DeleteTopic(t.Context(), "t"))
			if got := response(); got != "NOT_LEADER_FOR_PARTITION" { // a cluster node may resign first
				s.expect(got, "UNKNOWN_TOPIC_ID")
			}
			s.await("", s.progress) // KAFKA-19695
		})
	}
}

// KAFKA-19476. The fetch is woken by the expiry.
func TestOnlyUnacknowledgedLocksExpire(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, sekalitest.Set("group.share.record.lock.duration.ms", "1000"))
		s.put(0, 2)
		w := s.worker("a")
		s.expect(w.fetch(2), "0-1:1")
		want := "1-1:2"
		if w.ack(span(0, 0, accept)) != "" { // a busy machine may take longer than the lock
			want = "0-1:2"
		}
		s.expect(s.worker("b").fetch(2), want)
		s.expect(w.ack(span(1, 1, accept)), "INVALID_RECORD_STATE")
		s.expect(w.ack(span(1, 1, release)), "")
	})
}

// KAFKA-19695.
func TestATopicOfTheSameNameInheritsNothing(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.put(0, 2)
		w := s.worker("a")
		s.expect(w.fetch(2)+w.ack(span(0, 0, accept)), "0-1:1")
		s.must(s.DB().DeleteTopic(t.Context(), "t"))
		s.Kill()
		s.Restart()
		s.expect(s.progress(), "")
		s = attach(t, s.addrs, s.connect)
		s.put(0, 2)
		s.expect(s.worker("a").poll(), "0-1:1")
	})
}

// KAFKA-19233.
func TestAKnownMemberRejoins(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		for range 2 {
			joined := s.heartbeat("a", 0, "t")
			if joined.ErrorCode != 0 || joined.Assignment == nil || joined.Assignment.TopicPartitions[0].TopicID != s.id {
				t.Fatalf("joined: %+v", joined)
			}
			if echo := s.heartbeat("a", joined.MemberEpoch); echo.ErrorCode != 0 || echo.Assignment != nil {
				t.Fatalf("the next heartbeat: %+v", echo)
			}
		}
	})
}
