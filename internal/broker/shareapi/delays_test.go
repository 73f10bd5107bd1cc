package shareapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
	"sekali/internal/share/reset"
	"sekali/internal/testkit/bubble"
	"sekali/sekalitest"
)

// schedule appends compressed records with these values of the header, or with "" none, as a stock producer.
func (s *site) schedule(times ...string) {
	var all []*kgo.Record
	for _, at := range times {
		r := &kgo.Record{Topic: "t", Value: make([]byte, 100), Timestamp: time.Now()}
		if all = append(all, r); at != "" {
			r.Headers = []kgo.RecordHeader{{Key: share.NotBeforeHeader, Value: []byte(at)}}
		}
	}
	s.must(s.client().ProduceSync(s.t.Context(), all...).FirstErr())
}

func (s *site) figures() string {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Version: 1,
		Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}}
	fronttag.Mark(&req.UnknownTags)
	for _, t := range ask[*kmsg.DescribeShareGroupOffsetsResponse](s, s.coordinator(), req).Groups[0].Topics {
		f, _ := fronttag.FiguresOf(&t.Partitions[0].UnknownTags)
		return fmt.Sprintf("lag %d delayed %d parked %d lettered %d dropped %d dated %v", t.Partitions[0].Lag, f.Delayed,
			f.Parked, f.Lettered, f.Dropped, time.Since(time.UnixMilli(f.OldestMs)) < time.Hour)
	}
	return ""
}

func (s *site) redrive(offset int64, count int16) string {
	order := reset.Redrive{Group: "g", Topic: "t", Spans: []share.Span{{First: offset, Last: offset, Count: count}}}
	found, err := reset.FoundIn(ask[*kmsg.AlterShareGroupOffsetsResponse](s, s.coordinator(), order.Request()))
	return fmt.Sprint(len(found.Waiting), err)
}

// remark takes a record without a session, and returns the error message for an acknowledgement of it.
func (s *site) remark(how int8, r fronttag.Remark) string {
	w := s.worker("")
	req := w.request(1, longWait)
	fronttag.Mark(&req.UnknownTags)
	w.begin(req)()
	p := &w.last.Topics[0].Partitions[0]
	lease, _ := fronttag.LeaseOf(&p.UnknownTags)
	a := span(p.AcquiredRecords[0].FirstOffset, p.AcquiredRecords[0].LastOffset, how)
	lease.Count = p.AcquiredRecords[0].DeliveryCount
	lease.Attach(&a.UnknownTags)
	r.Attach(&a.UnknownTags)
	req.MaxRecords, req.MaxWaitMillis, req.Topics[0].Partitions[0].AcknowledgementBatches = 0, 0, []acks{a}
	text := w.begin(req)()
	if w.last.ErrorMessage != nil {
		text += " " + *w.last.ErrorMessage
	}
	return text
}

func (s *site) contains(got, want string) {
	if s.t.Helper(); !strings.Contains(got, want) {
		s.t.Fatalf("got %q, want %q in it", got, want)
	}
}

func TestDelaysOfStockClientsOutliveTheCoordinator(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, sekalitest.Nodes(3))
		s.configure(share.BackoffSetting, "3600000")
		var times []string
		for i := range int64(5000) {
			times = append(times, fmt.Sprint(time.Now().UnixMilli()+3_600_000+7*i))
		}
		s.schedule(append(times, "tomorrow", "", "0")...)
		w := s.worker("a")
		s.expect(w.fetch(1)+" "+w.fetch(1)+w.ack(span(5001, 5002, release, reject)), "5001-5001:1 5002-5002:1")
		s.Kill(int(s.coordinator()))
		s.await("lag 5002 delayed 5001 parked 1 lettered 0 dropped 1 dated true", s.figures)
		s.expect(w.poll()+s.redrive(5001, 0)+s.redrive(5000, 0)+w.fetch(9), "0 <nil>1 <nil>5000-5000:2")
		due := time.Now().Add(300 * time.Millisecond)
		s.schedule(due.Format(time.RFC3339Nano))
		if s.expect(w.fetch(9), "5003-5003:1"); time.Now().Before(due) {
			t.Error("the record came early")
		}
	})
}

// Both topics have message ids, which must drop neither the redriven record nor its second letter.
func TestRedriveOfALetter(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const ids = "sekali.dedup.window.ms"
		s := start(t, sekalitest.Topic("dlq.t", 1, "errors.deadletterqueue.group.enable=true", ids+"=60000"))
		s.configure("errors.deadletterqueue.topic.name", "dlq.t")
		s.configure("errors.deadletterqueue.copy.record.enable", "true")
		_, err := s.admin().AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: ids, Value: new("60000")}}, "t")
		s.must(err)
		_, err = s.DB().Append(t.Context(), "t", sekali.Record{ID: "p1", Headers: []sekali.Header{
			{Name: "trace", Value: []byte("7")}, {Name: "__dlq.errors.offset", Value: []byte("99")}}})
		s.must(err)
		for count := range int16(2) {
			s.expect(s.remark(reject, fronttag.Remark{Reason: "no such account"}), "")
			s.await("lag 0 delayed 0 parked 0 lettered 1 dropped 0 dated false", s.figures)
			s.PowerCut()
			s.Restart()
			s.expect(s.redrive(0, 2-count)+s.redrive(0, count+1)+s.redrive(0, count+1), "0 <nil>1 <nil>0 <nil>")
		}
		headers := fmt.Sprintf("%s", s.Records("dlq.t")[1].Headers)
		for _, want := range []string{"{trace 7}", "original.message-id p1}", "reason no such account}", "count 2}",
			"original.__dlq.errors.offset 99}"} {
			s.contains(headers, want)
		}
		s.expect(fmt.Sprint(strings.Count(headers, "{__dlq.errors.offset"), len(s.Records("t"))), "1 1")
	})
}

func TestBadDelaysAreRejected(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t)
		s.alterTopic("t", "retention.ms", "604800000")
		s.schedule("", "", "", "")
		for ms, want := range map[int64]string{-1: "negative", 8 * 86_400_000: "retention.ms", 1 << 62: "10 years"} {
			s.contains(s.remark(release, fronttag.Remark{DelayMs: ms, HasDelay: true}), want)
		}
		s.expect(s.remark(release, fronttag.Remark{DelayMs: 86_400_000, HasDelay: true}), "")
		s.contains(s.figures(), "lag 4 delayed 1 ")
		for value, want := range map[string]string{"-1": "between", "soon": "soon"} {
			s.contains(fmt.Sprint(s.DB().ConfigureQueue(t.Context(), "g", map[string]string{share.BackoffSetting: value})), want)
		}
	})
}

func TestDelaysNeedTheirFeatureLevel(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, sekalitest.Nodes(3), sekalitest.Set("sekali.cluster.level.max", "4"))
		s.put(0, 3)
		s.expect(s.worker("a").fetch(1), "0-0:1")
		s.contains(s.remark(release, fronttag.Remark{DelayMs: 1, HasDelay: true}), "level 5")
		s.contains(s.redrive(0, 0), "level 5")
		err := s.DB().ConfigureQueue(t.Context(), "g", map[string]string{share.BackoffSetting: "1"})
		s.contains(fmt.Sprint(err), "level is 4, and "+share.BackoffSetting+" needs 5")
		s.expect(s.remark(reject, fronttag.Remark{Reason: "bad"}), "")
	})
}
