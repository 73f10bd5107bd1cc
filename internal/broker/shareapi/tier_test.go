package shareapi_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/testkit"
	"sekali/internal/testkit/bubble"
	"sekali/sekalitest"
)

func TestAQueueReadsWhatHasLeftTheDisk(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, sekalitest.Set("remote.log.storage.system.enable", "true"),
			sekalitest.Set("remote.log.manager.task.interval.ms", "5"), sekalitest.Set("log.retention.check.interval.ms", "5"))
		s.configure("share.isolation.level", "read_committed")
		altered, err := s.admin().AlterTopicConfigs(t.Context(), []kadm.AlterConfig{
			{Name: "remote.storage.enable", Value: new("true")}, {Name: "local.retention.bytes", Value: new("0")},
			{Name: "retention.ms", Value: new("-1")}, {Name: "internal.segment.bytes", Value: new("1024")}}, "t")
		s.must(err)
		s.must(altered[0].Err)
		s.put(0, 5)
		w := s.worker("a")
		s.expect(w.fetch(3)+w.ack(span(1, 1, accept)), "0-2:1")
		aborted := s.transaction("x") // its record and its marker lie in different segments
		s.put(0, 5, 5)
		s.must(aborted.EndTransaction(t.Context(), kgo.TryAbort))
		s.Kill()
		s.Restart()
		s.put(0, 5, 5, 5)
		testkit.Eventually(t, "the first epoch to leave the disk", func() bool {
			const earliestLocal = -4
			return ask[*kmsg.ListOffsetsResponse](s, 1, &kmsg.ListOffsetsRequest{Version: 8, ReplicaID: -1,
				Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{
					{CurrentLeaderEpoch: -1, Timestamp: earliestLocal}}}}}).Topics[0].Partitions[0].Offset >= 22
		})
		w = s.worker("a")
		s.expect(w.fetch(4), "0-0:2 2-2:2 3-4:1")
		for _, want := range []string{"6-10:1", "11-15:1", "17-21:1", "22-26:1", "27-31:1"} {
			s.expect(w.fetch(5), want)
		}

		s.configure("errors.deadletterqueue.topic.name", "dlq.g")
		s.configure("errors.deadletterqueue.copy.record.enable", "true")
		s.expect(w.ack(span(2, 2, reject)), "")
		s.Kill() // which empties the cache
		s.Restart()
		s.must(s.DB().EnsureTopic(t.Context(), "dlq.g", 1, map[string]string{"errors.deadletterqueue.group.enable": "true"}))
		testkit.Eventually(t, "a dead letter", func() bool { return len(s.Records("dlq.g")) > 0 })
		s.expect(string(s.Records("dlq.g")[0].Value), string(s.Records("t")[2].Value))
	})
}
