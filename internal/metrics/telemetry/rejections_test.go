package telemetry

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestOnlyAFinalOrLastingRejectionHoldsUp(t *testing.T) {
	const quota = "producer_byte_rate"
	for name, c := range map[string]struct {
		r     Rejection
		times int
		apart time.Duration
		want  bool
	}{
		"final":           {Rejection{Code: kerr.MessageTooLarge.Code}, 1, 0, true},
		"a burst":         {Rejection{Code: kerr.NotLeaderForPartition.Code}, 100, time.Millisecond, false},
		"lasting":         {Rejection{Code: kerr.NotLeaderForPartition.Code}, 3, Step, true},
		"now and then":    {Rejection{Code: kerr.NotLeaderForPartition.Code}, 5, Window, false},
		"one consequence": {Rejection{Code: kerr.ProducerFenced.Code}, 1, 0, false},
		"a long wait":     {Rejection{Quota: quota, Wait: time.Minute}, 1, 0, true},
		"one short wait":  {Rejection{Quota: quota, Wait: time.Second}, 1, 0, false},
		"short waits":     {Rejection{Quota: quota, Wait: time.Second}, 3, Step, true},
		"slight waits":    {Rejection{Quota: quota, Wait: time.Millisecond}, 9, Step, false},
	} {
		table, clk := newTable()
		for range c.times {
			table.Note(c.r)
			clk.Advance(c.apart)
		}
		if got := table.Rejections(time.Hour); (len(got) == 1) != c.want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestRejectionsAreBounded(t *testing.T) {
	table, clk := newTable()
	long := strings.Repeat("x", 10_000)
	for range lastingSteps {
		for i := range 10 * rejectionsMax {
			table.Note(Rejection{Client: payer, Code: kerr.UnknownTopicOrPartition.Code, Topic: strconv.Itoa(i) + long})
		}
		clk.Advance(Step)
	}
	table.Note(Rejection{Client: payer, Code: kerr.MessageTooLarge.Code})

	got := table.Rejections(time.Hour)
	if len(got) != rejectionsMax || got[0].Code != kerr.MessageTooLarge.Code || len(got[1].Topic) > 2*nameMax {
		t.Errorf("%d rejections: %.300v", len(got), got)
	}

	for i := range 2 * listedMax {
		table.Note(Rejection{Client: Client{Principal: strconv.Itoa(i)}, Code: kerr.MessageTooLarge.Code})
	}
	if got := table.Rejections(time.Hour); len(got) != listedMax {
		t.Errorf("%d are listed, want %d", len(got), listedMax)
	}
	if got := table.Summaries(); len(got) != 0 {
		t.Errorf("%d clients count as producers", len(got))
	}
}
