package shareapi_test

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/testkit/bubble"
	"sekali/internal/testkit/memnet"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"
)

// The disk has space for the journal, but not for output. Offsets 0 and 1 are on their last delivery.
func TestAFullDiskCostsNoRecord(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		disk := vfs.NewMem()
		addrs, _ := serve(t, disk)
		s := attach(t, addrs, memnet.Dial)
		s.configure("share.delivery.count.limit", "2")
		s.put(0, 4)
		w := s.worker("a")
		s.expect(w.fetch(2)+" "+w.fetch(2, span(0, 1, release)), "0-1:1 0-1:2")
		_, err := s.admin().CreateTopic(t.Context(), 1, 1, nil, "filler")
		s.must(err)
		disk.SetCapacity(disk.Used() + 8<<20)
		s.await("KAFKA_STORAGE_ERROR", func() string {
			req := rawclient.Produce(9, "filler", 0, rawclient.Batch(0, -1, -1, -1, 1, 200_000))
			return name(ask[*kmsg.ProduceResponse](s, 1, req).Topics[0].Partitions[0].ErrorCode)
		})
		s.expect(w.fetch(1, span(0, 0, release)), "2-2:1")
		s.expect(w.fetch(1, span(2, 2, release)), "3-3:1")
		s.expect(w.poll(), "") // the failed records rest
		disk.SetCapacity(1 << 40)
		s.expect(w.fetch(2), "0-0:3 2-2:2")
		s.expect(w.fetch(1, span(1, 1, release)), "1-1:3")
		s.expect(w.fetch(3, span(0, 2, release)), "2-2:3") // the limit applies again, but not to the failure on the full disk
		s.expect(w.poll(span(2, 2, release)), "")
	})
}

func TestDeadRecordsKeepTheirQueue(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.configure("errors.deadletterqueue.topic.name", "dlq.missing")
		s.put(0, 1)
		w, admin := s.worker("a"), s.admin()
		s.expect(w.fetch(1)+w.ack(span(0, 0, reject)), "0-0:1")
		_, deleted := admin.DeleteGroup(t.Context(), "g")
		topics, forgotten := admin.DeleteShareGroupOffsets(t.Context(), "g", "t")
		parts, reset := admin.AlterShareGroupOffsets(t.Context(), "g", kadm.Offsets{"t": {0: {Topic: "t", At: 1}}})
		for i, err := range []error{deleted, errors.Join(forgotten, topics["t"]), errors.Join(reset, parts.Error())} {
			if !errors.Is(err, kerr.NonEmptyGroup) {
				t.Errorf("request %d: %v", i, err)
			}
		}
		s.configure("errors.deadletterqueue.topic.name", "")
		_, err := admin.DeleteGroup(t.Context(), "g")
		s.must(err)
	})
}

func TestRetentionShowsWithoutAFetch(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.expect(s.worker("a").poll(), "")
		s.put(0, 5)
		deleted, err := s.admin().DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 3}}})
		s.must(errors.Join(err, deleted.Error()))
		s.await("start 3 lag 2", s.progress)
	})
}
