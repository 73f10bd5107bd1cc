package mirror

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/mirror"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/takeover"
	"sekali/internal/share"
	"sekali/internal/testkit"
)

// Every other record is delayed, so that the source has pages.
func TestDelaysGoOnAfterAPromotion(t *testing.T) {
	p, ctx := newPair(t, "jobs"), t.Context()
	must(t, p.from.DB().ConfigureQueue(ctx, "q", map[string]string{share.BackoffSetting: "3600000"}))
	for range 2 {
		var values []string
		for i := range 90 {
			values = append(values, fmt.Sprint(i))
		}
		p.from.write("jobs", values...)
		var halves [2][]sekali.Receipt
		for i, r := range p.from.take("q", values...) {
			halves[i%2] = append(halves[i%2], r)
		}
		must(t, p.from.DB().Release(ctx, halves[0]...))
		must(t, p.from.DB().Accept(ctx, halves[1]...))
	}
	p.from.write("jobs", "new")
	p.copyAll(mirror.Options{})
	p.from.Kill()
	p.promote()
	p.to.take("q", "new")
	settings, err := policy.ReadQueue(ctx, p.to.c.Kafka(), "q", false)
	must(t, err)
	req := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "q"}}}
	resp, err := req.RequestWith(ctx, p.to.c.Kafka())
	must(t, err)
	if lag := resp.Groups[0].Topics[0].Partitions[0].Lag; lag != 91 || settings[share.BackoffSetting] != "3600000" {
		t.Errorf("M14: lag %d with the settings %v", lag, settings)
	}
}

// switchAround calls late when the promotion is about to seal.
func (p *pair) switchAround(late func()) error {
	p.run(mirror.Options{})
	p.catchUp()
	var once sync.Once
	c := p.to.asTarget(p.t, func(key kmsg.Key, _ []byte) bool {
		if key == kmsg.DescribeProducers {
			once.Do(late)
		}
		return true
	})
	_, err := takeover.Switch(p.t.Context(), p.from.asSource(p.t, nil), c, name, takeover.SwitchOptions{})
	return err
}

const queueMoves = `queue "q" finishes, delays or redrives records of jobs-0`

func TestSwitchWaitsForALastDelay(t *testing.T) {
	p, receipts := newQueuePair(t)
	m := p.run(mirror.Options{})
	p.catchUp()
	released := false
	_, err := takeover.Switch(t.Context(), p.from.asSource(t, nil), p.to.c, name, takeover.SwitchOptions{
		Timeout: patience, Waiting: func(reason string) {
			if strings.Contains(reason, "has not rested") && !released { // the switch has its cut
				released = true
				m.stop()
				must(t, p.from.DB().ReleaseAfter(t.Context(), time.Hour, receipts[0]))
			} else if reason == queueMoves {
				p.run(mirror.Options{})
			}
		}})
	must(t, err)
	p.to.take("q", "c")
}

func TestSwitchNoticesALetterThatWasFinished(t *testing.T) {
	p, ctx := newPair(t, "jobs", "dlq.q"), t.Context()
	db := p.from.DB()
	p.from.set("dlq.q", "errors.deadletterqueue.group.enable=true")
	must(t, db.ConfigureQueue(ctx, "q", map[string]string{"errors.deadletterqueue.topic.name": "dlq.q"}))
	p.from.write("jobs", "a")
	must(t, db.Reject(ctx, p.from.take("q", "a")...))
	var letters []sekali.Letter
	testkit.Eventually(t, "the letter is written", func() bool {
		letters, _ = db.Letters(ctx, "q", sekali.LetterOptions{})
		return len(letters) == 1
	})
	wantError(t, "M14", p.switchAround(func() {
		must(t, db.Redrive(ctx, "q", letters...))
		must(t, db.Accept(ctx, p.from.take("q", "a")...))
	}), queueMoves)
}

func TestSwitchPassesOverAnEndedLock(t *testing.T) {
	p, receipts := newQueuePair(t)
	must(t, p.switchAround(func() { must(t, p.from.DB().Release(t.Context(), receipts[0])) }))
	p.to.take("q", "a", "c")
}

func TestQueueParksForStockClientsAfterAPromotion(t *testing.T) {
	p, ctx := newPair(t, "jobs"), t.Context()
	must(t, p.from.DB().ConfigureQueue(ctx, "q", map[string]string{"share.delivery.count.limit": "2"}))
	p.from.write("jobs", "a")
	p.from.take("q", "a")
	p.copyAll(mirror.Options{})
	p.promote()
	c, err := kgo.NewClient(append(p.to.options(nil), kgo.ShareGroup("q"), kgo.ConsumeTopics("jobs"),
		kgo.FetchMaxWait(10*time.Millisecond))...)
	must(t, err)
	defer c.Close()
	for released := 0; released < 2; {
		fetched := c.PollRecords(ctx, 1)
		must(t, fetched.Err())
		for _, r := range fetched.Records() {
			r.Ack(kgo.AckRelease)
			released++
		}
		must(t, c.FlushAcks(ctx))
	}
	if q, err := p.to.DB().DescribeQueue(ctx, "q"); err != nil || q.Parked != 1 || q.Dropped != 0 {
		t.Errorf("M14: at the delivery limit, the queue is %+v: %v", q, err)
	}
}
