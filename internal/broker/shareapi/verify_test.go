package shareapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/share"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/bubble"
	"sekali/internal/testkit/memnet"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"
)

// claimer sends what Java's producer does, on a connection of its own to a single node.
type claimer struct {
	*site
	conn  *rawclient.Client
	pid   int64
	epoch int16
}

func (s *site) claimer() *claimer {
	c := &claimer{site: s, conn: s.dial(1)}
	s.await("", func() string {
		call[*kmsg.FindCoordinatorResponse](s, c.conn,
			&kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: "x", CoordinatorType: 1})
		resp := call[*kmsg.InitProducerIDResponse](s, c.conn,
			&kmsg.InitProducerIDRequest{Version: 2, TransactionalID: new("x"), TransactionTimeoutMillis: 60_000})
		c.pid, c.epoch = resp.ProducerID, resp.ProducerEpoch
		return name(resp.ErrorCode)
	})
	return c
}

// transact commits if the claim passes, and otherwise aborts. It returns the claim's error.
func (c *claimer) transact(receipts string) (outcome string) {
	c.await("final", func() string {
		code := call[*kmsg.TxnOffsetCommitResponse](c.site, c.conn, &kmsg.TxnOffsetCommitRequest{
			Version: 5, TransactionalID: "x", Group: "g", ProducerID: c.pid, ProducerEpoch: c.epoch, Generation: 1,
			MemberID: share.ClaimMember, Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t",
				Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Metadata: &receipts}}}},
		}).Topics[0].Partitions[0].ErrorCode
		if outcome = name(code); code == kerr.ConcurrentTransactions.Code || kerr.IsRetriable(kerr.ErrorForCode(code)) {
			return outcome
		}
		return "final"
	})
	c.await("", func() string {
		resp := call[*kmsg.EndTxnResponse](c.site, c.conn, &kmsg.EndTxnRequest{
			Version: 5, TransactionalID: "x", ProducerID: c.pid, ProducerEpoch: c.epoch, Commit: outcome == ""})
		if resp.ErrorCode == 0 {
			c.pid, c.epoch = resp.ProducerID, resp.ProducerEpoch
		}
		return name(resp.ErrorCode)
	})
	return outcome
}

// restoredSite has gone back to before its first record, whose receipt 0:1 a worker still holds.
func restoredSite(t *testing.T) *site {
	disk := vfs.NewMem()
	addrs, stop := serve(t, disk)
	s := attach(t, addrs, memnet.Dial)
	stop()
	backup := disk.Snapshot()
	s.addrs, stop = serve(t, disk)
	s.put(0, 1)
	s.expect(s.worker("old").fetch(1), "0-0:1")
	stop()
	s.must(store.Renew(t.Context(), backup, "/data", time.Now().UnixMilli(), 0))
	s.addrs, _ = serve(t, backup)
	return s
}

// promotedSite has a topic that a mirror has owned and released.
func promotedSite(t *testing.T) *site {
	addrs, _ := serve(t, vfs.NewMem())
	s := attach(t, addrs, memnet.Dial)
	for op, from := range []string{kmsg.IncrementalAlterConfigOpSet: "", kmsg.IncrementalAlterConfigOpDelete: "dr/1"} {
		req := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: "sekali.mirror", Op: kmsg.IncrementalAlterConfigOp(op), Value: new("dr/1")}},
		}}}
		fronttag.AttachOwner(&req.Resources[0].UnknownTags, from)
		fronttag.AttachOwner(&req.UnknownTags, "dr/1")
		s.expect(name(ask[*kmsg.IncrementalAlterConfigsResponse](s, 1, req).Resources[0].ErrorCode), "")
	}
	return s
}

func TestAReceiptOfAnotherHistoryFinishesNoRecord(t *testing.T) {
	const rejected = "ILLEGAL_GENERATION"
	for history, open := range map[string]func(*testing.T) *site{"restore": restoredSite, "takeover": promotedSite} {
		bubble.Subtest(t, history, func(t *testing.T) {
			s := open(t)
			s.configure("share.isolation.level", "read_committed")
			s.configure("share.delivery.count.limit", "2")
			old := s.claimer() // the old worker has replaced its fenced producer
			s.put(0, 3)
			w := s.worker("new")
			s.expect(w.fetch(1), "0-0:1")
			s.expect(old.transact("0:1"), rejected)
			s.expect(old.transact("0:1"), rejected)

			own := s.claimer()
			s.expect(w.fetch(1, span(0, 0, release)), "0-0:2")
			s.expect(own.transact("0:2"), rejected)
			s.expect(w.fetch(1, span(0, 0, release)), "0-0:3") // beyond the limit
			s.expect(own.transact("0:3"), "")
			s.expect(w.fetch(1, span(0, 0, release)), "1-1:1")
			s.expect(own.transact("1:1"), "")

			s.expect(w.fetch(1, span(1, 1, release)), "2-2:1")
			old = s.claimer() // it has the producer id that has just passed
			s.expect(old.transact("2:1"), rejected)
			s.await("start 2 lag 1", s.progress)

			set, err := s.admin().AlterBrokerConfigs(t.Context(),
				[]kadm.AlterConfig{{Name: "sekali.share.verify.producers", Value: new("false")}})
			s.must(err)
			s.must(set[0].Err)
			s.await("", func() string { return old.transact("2:1") })
		})
	}
}

func TestAReceiptOutlivesTheDeletionOfItsQueue(t *testing.T) {
	steps := map[string]func(*site){
		"group": func(s *site) {
			s.await("<nil>", func() string { return fmt.Sprint(second(s.admin().DeleteGroup(s.t.Context(), "g"))) })
		},
		"offsets": func(s *site) {
			s.await("<nil>", func() string {
				return fmt.Sprint(second(s.admin().DeleteShareGroupOffsets(s.t.Context(), "g", "t")))
			})
		},
		"topic": func(s *site) {
			s.must(second(s.admin().DeleteTopic(s.t.Context(), "t")))
			s.id = attach(s.t, s.addrs, s.connect).id
			s.put(0, 1)
		},
		"trust": func(s *site) {
			s.must(second(s.admin().AlterBrokerConfigs(s.t.Context(),
				[]kadm.AlterConfig{{Name: "sekali.share.verify.producers", Value: new("false")}})))
		},
	}
	for order, want := range map[string]string{
		"group topic": "ILLEGAL_GENERATION", "topic group": "ILLEGAL_GENERATION", "offsets topic": "ILLEGAL_GENERATION",
		"group": "", "offsets": "", // the receipt still means its own record
		"group topic trust": "",
	} {
		bubble.Subtest(t, order, func(t *testing.T) {
			disk := vfs.NewMem()
			addrs, stop := serve(t, disk)
			s := attach(t, addrs, memnet.Dial)
			s.put(0, 1)
			paused := s.worker("paused")
			s.expect(paused.fetch(1)+paused.ack(span(0, 0, release)), "0-0:1")
			for step := range strings.FieldsSeq(order) {
				steps[step](s)
			}
			stop()
			s.addrs, _ = serve(t, disk)
			s.configure("share.auto.offset.reset", "earliest")
			s.configure("share.isolation.level", "read_committed")
			w, producer := s.worker("new"), s.claimer()
			s.expect(w.fetch(1), "0-0:1")
			s.expect(producer.transact("0:1"), want)
			if want != "" {
				s.expect(w.fetch(1, span(0, 0, release)), "0-0:2")
				s.expect(producer.transact("0:2"), "")
			}
			s.await("start 1 lag 0", s.progress)
		})
	}
}

func second[T any](_ T, err error) error { return err }
