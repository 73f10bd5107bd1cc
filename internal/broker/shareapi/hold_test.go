package shareapi_test

import (
	"fmt"
	"testing"
	"time"

	"sekali"
	"sekali/internal/share"
	"sekali/internal/testkit/bubble"
	"sekali/sekalitest"
)

func (s *site) logStart(topic string) string {
	starts, err := s.admin().ListStartOffsets(s.t.Context(), topic)
	return fmt.Sprint(starts[topic][0].Offset, err)
}

// putAlone appends records that each have a segment.
func (s *site) putAlone(records int) {
	s.alterTopic("t", "internal.segment.bytes", "1024")
	for range records {
		_, err := s.DB().Append(s.t.Context(), "t", sekali.Record{Value: make([]byte, 900)})
		s.must(err)
	}
}

func TestRetentionWaitsForEachQueue(t *testing.T) {
	tiered := []sekalitest.Option{sekalitest.Set("remote.log.storage.system.enable", "true"),
		sekalitest.Set("remote.log.manager.task.interval.ms", "50")}

	for name, options := range map[string][]sekalitest.Option{"disk": nil, "bucket": tiered} {
		bubble.Subtest(t, name, func(t *testing.T) {
			s, ctx := start(t, options...), t.Context()
			if options != nil {
				s.alterTopic("t", "remote.storage.enable", "true", "local.retention.bytes", "0")
			}
			s.must(s.DB().EnsureQueue(ctx, "g", "t", nil))
			s.must(s.DB().EnsureQueue(ctx, "other", "t", nil))
			s.putAlone(4)

			finish := func(queue string, records int) {
				for range records {
					jobs, err := s.DB().Take(ctx, queue, "t", sekali.TakeOptions{MaxRecords: 1, Wait: time.Minute})
					s.must(err)
					s.must(s.DB().Accept(ctx, jobs[0].Receipt))
				}
			}
			finish("g", 3)
			finish("other", 1)
			s.alterTopic("t", "retention.ms", "1")
			s.await("1 <nil>", func() string { return s.logStart("t") })

			s.must(s.DB().ConfigureQueue(ctx, "other", map[string]string{share.HoldSetting: "false"}))
			s.await("3 <nil>", func() string { return s.logStart("t") })
			s.expect(s.worker("a").fetch(9), "3-3:1")
		})
	}
}

// The leader is not the coordinator, and no worker fetches.
func TestSizeLimitDropsWhatAQueueHolds(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, sekalitest.Nodes(3))
		s.must(s.DB().EnsureQueue(t.Context(), "g", "t", nil))
		s.putAlone(4)

		s.alterTopic("t", "retention.ms", "1", "retention.bytes", "1500")
		s.await("lag 2 delayed 0 parked 0 lettered 0 dropped 2 dated true", s.figures)
	})
}

// No worker ever fetches from it.
func TestAddedPartitionIsHeld(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		s.must(s.DB().EnsureQueue(ctx, "g", "t", nil))
		s.alterTopic("t", "retention.ms", "1")
		added, err := s.admin().CreatePartitions(ctx, 1, "t")
		s.must(err)
		s.must(added.Error())
		s.put(1, 2)

		s.await("2", func() string {
			q, _ := s.DB().DescribeQueue(ctx, "g")
			return fmt.Sprint(q.Depth)
		})
	})
}

func TestHoldNeedsItsFeatureLevel(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t, sekalitest.Nodes(3), sekalitest.Set("sekali.cluster.level.max", "5")), t.Context()
		s.must(s.DB().EnsureQueue(ctx, "g", "t", nil))
		q, err := s.DB().DescribeQueue(ctx, "g")
		s.expect(fmt.Sprintf("%q %v", q.Settings[share.HoldSetting], err), `"" <nil>`)

		err = s.DB().ConfigureQueue(ctx, "g", map[string]string{share.HoldSetting: "true"})
		s.contains(fmt.Sprint(err), "needs 6")
	})
}

func TestLongDelayNeedsAQueueThatHolds(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t), t.Context()
		s.alterTopic("t", "retention.ms", "7d")
		late := sekali.Record{Headers: []sekali.Header{sekali.NotBefore(time.Now().Add(30 * 24 * time.Hour))}}
		_, err := s.DB().Append(ctx, "t", late)
		s.contains(fmt.Sprint(err), share.HoldSetting)

		s.must(s.DB().EnsureQueue(ctx, "g", "t", nil))
		_, err = s.DB().Append(ctx, "t", late)
		s.must(err)
	})
}

// One hole is a whole batch, one lies within a batch, and one is the original of a letter.
func TestCompactionDropsWhatAQueueHolds(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, ctx := start(t, sekalitest.Set("log.cleaner.backoff.ms", "50")), t.Context()
		record := func(key string) sekali.Record { return sekali.Record{Key: []byte(key), Value: make([]byte, 400)} }
		letters := s.rejectAll(record("a"))

		s.alterTopic("t", "internal.segment.bytes", "1024")
		for _, batch := range [][]sekali.Record{{record("a")}, {record("a"), record("b")}, {record("a"), record("c")},
			{record("d"), record("e")}} {
			_, err := s.DB().Append(ctx, "t", batch...)
			s.must(err)
		}
		s.alterTopic("t", "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0")
		s.await("5", func() string { return fmt.Sprint(len(s.Records("t"))) })

		jobs, err := s.DB().Take(ctx, "g", "t", sekali.TakeOptions{MaxRecords: 9, Wait: time.Minute})
		s.expect(fmt.Sprint(len(jobs), err), "5 <nil>")
		s.contains(s.figures(), "lag 5 delayed 0 parked 0 lettered 1 dropped 2")

		s.isRejected(s.DB().Redrive(ctx, "g", letters...), "originals are gone")
		s.expect(fmt.Sprint(s.letters()), "[{{t 0 0} 1 closed true false false a "+noDue+"}]")
	})
}
