package share

import (
	"testing"
	"time"
)

func delayingSettings() *Settings {
	set := Defaults()
	set.Delays, set.Wall, set.DeadTopic, set.DeliveryLimit = true, 1e6, "dlq.a", 2
	return &set
}

func end(t *testing.T, p *Partition, how AckType, s Span, set *Settings) {
	t.Helper()
	if err := p.Acknowledge([]Ack{{Span: s, Incarnation: 1, Type: how}}, 0, set); err != nil {
		t.Fatal(err)
	}
	p.Settle(0, set)
}

func TestRecordsThatFailInOneRunAreSpread(t *testing.T) {
	p, set := fresh(), delayingSettings()
	set.Backoff = 5 * time.Second
	end(t, p, Release, take(p, 500, Budget{Records: 500, Bytes: 1000}, set)[0], set)

	times, records := map[int64]bool{}, int64(0)
	for _, w := range p.Whole().Waiting {
		if wait := w.Due - set.Wall; wait < 5000 || wait > 6270 {
			t.Errorf("%v waits %d ms", w.Span, wait)
		}
		times[w.Due] = true
		records += w.Len()
	}
	if len(times) < spreadParts/2 || len(p.runs) > spreadParts || records != 500 {
		t.Errorf("%d records have %d times in %d runs", records, len(times), len(p.runs))
	}
}

func TestARecordThatIsPostponedWithoutEndGetsALetterThatCanBeRedriven(t *testing.T) {
	p, set := fresh(), delayingSettings()
	var last Span
	for len(p.Dead()) == 0 {
		last = take(p, 1, Budget{Records: 1, Exact: true}, set)[0]
		end(t, p, Postpone, last, set)
		end(t, p, Postpone, last, set) // a repeat changes nothing
	}

	p.Letter([]Span{last})
	if last.Count != postponedMax+1 || len(p.Redrive([]Span{last}, false, set)) != 1 {
		t.Errorf("the letter follows %v, and the state is %+v", last, p.runs)
	}
}

func TestALastDeliveryGoesToAnIdleWorkerAlone(t *testing.T) {
	for _, c := range []struct {
		load  Load
		keeps bool
		want  string
		last  Last
	}{
		{UnknownLoad, false, "0-1:2,2:1", NoLast},
		{Idle, false, "0:2", LastGranted},
		{Busy, false, "2-4:1", LastWaits},
		{Busy, true, "0-1:2,2:1", NoLast},
	} {
		p, set := fresh(), delayingSettings()
		if c.keeps {
			set.DeadTopic = ""
		}
		end(t, p, Release, take(p, 10, Budget{Records: 2, Exact: true}, set)[0], set)

		b := Budget{Records: 3, Bytes: 1000, Exact: true, Load: c.load}
		grants, _ := p.Grant(&b, OffsetMax, set)
		if got := FormatReceipts(grants); got != c.want || b.Last != c.last {
			t.Errorf("%+v: got %s and %d", c, got, b.Last)
		}
	}
}
