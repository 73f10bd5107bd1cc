package share

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// fresh is a state of incarnation 1 at offset 0, under read_committed.
func fresh() *Partition {
	p := NewPartition(Progress{}, 1)
	p.Isolate(true)
	p.Lead(0, 0)
	return p
}

// take delivers from a log whose batches have so many records and 100 bytes.
func take(p *Partition, batch int64, b Budget, set *Settings) []Span {
	next, _ := p.Wanted()
	o := Outline{From: next, To: next / batch * batch, Committed: true}
	for range 10 {
		o.Batches, o.To = append(o.Batches, Batch{o.To, o.To + batch - 1, 100}), o.To+batch
	}
	p.Learn(o)
	grants, _ := p.Grant(&b, OffsetMax, set)
	p.Deliver(grants, 1)
	p.Settle(0, set)
	return grants
}

func TestGrantLimits(t *testing.T) {
	for name, c := range map[string]struct {
		batch int64
		Budget
		want string
	}{
		"rounded":         {10, Budget{Records: 11, Bytes: 1000}, "0-19:1"},
		"exact":           {10, Budget{Records: 11, Bytes: 1000, Exact: true}, "0-10:1"},
		"no records":      {10, Budget{Bytes: 1000}, ""},
		"dry":             {10, Budget{Records: 1, Bytes: 1000, Dry: true}, ""},
		"bytes":           {10, Budget{Records: 99, Bytes: 299}, "0-19:1"},
		"one large batch": {10, Budget{Records: 99, Bytes: 1}, "0-9:1"},
		"rounded window":  {1500, Budget{Records: 9999, Bytes: 1000}, "0-2999:1"},
		"exact window":    {1500, Budget{Records: 9999, Bytes: 1000, Exact: true}, "0-1999:1"},
		"huge batch":      {99999, Budget{Records: 1, Bytes: 1000}, "0-16383:1"},
	} {
		set := Defaults()
		if got := FormatReceipts(take(fresh(), c.batch, c.Budget, &set)); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestHeldRecordStopsNothingAndStateStaysSmall(t *testing.T) {
	p, set := fresh(), Defaults()
	take(p, 100, Budget{Records: 1, Exact: true}, &set)
	for range 1000 {
		grants := take(p, 100, Budget{Records: 1000, Bytes: 1000}, &set)
		if err := p.Acknowledge([]Ack{{grants[0], 1, Accept, Remark{}}}, 0, &set); err != nil {
			t.Fatal(err)
		}
	}
	if p.Settle(0, &set); p.end != 1_000_000 || p.Progress().Start != 0 || p.Weight() > 4096 {
		t.Errorf("%+v takes %d bytes", p.Progress(), p.Weight())
	}
}

func TestCountDoesNotWrap(t *testing.T) {
	p, set := fresh(), Defaults()
	p.runs, p.end = runs{{Span: Span{Count: CountMax - 1}}}, 1
	for _, how := range []AckType{Unsent, Return} {
		grants := take(p, 1, Budget{Records: 1}, &set)
		if err := p.Acknowledge([]Ack{{grants[0], 1, how, Remark{}}}, 0, &set); err != nil || grants[0].Count != CountMax {
			t.Fatal(grants, err)
		}
	}
	if got := p.Dead(); !slices.Equal(got, []Failed{{Span{Count: CountMax}, DeliveryLimit, ""}}) {
		t.Error(got)
	}
	for _, set.LimitChosen = range []bool{false, true} {
		if e := p.Settle(0, &set); len(e.Dropped) > 0 || p.Kept(&set) != (Kept{Records: 1, Spent: 1}) {
			t.Errorf("a record without receipts: %+v, %+v", e, p.Kept(&set))
		}
	}
	if set.DeadTopic = "dlq.a"; !p.Settle(0, &set).Died {
		t.Error("it gets no letter from a topic that is set later")
	}
}

func TestKeptRecordsHoldUpNoOthers(t *testing.T) {
	p, set := fresh(), Defaults()
	set.Window, set.DeliveryLimit = 100, 2
	for {
		grants := take(p, 100, Budget{Records: 100, Bytes: 1000, Exact: true}, &set)
		if len(grants) == 0 {
			break
		}
		if err := p.Acknowledge([]Ack{{grants[0], 1, Release, Remark{}}}, 0, &set); err != nil || grants[0].Count > 2 {
			t.Fatal(grants, err)
		}
		p.Settle(0, &set)
	}
	if k := p.Kept(&set); k != (Kept{Records: UnfinishedMax, Last: UnfinishedMax - 1}) || len(p.runs) != 1 {
		t.Errorf("%+v in %d runs", k, len(p.runs))
	}
}

func TestAcknowledgeIsAllOrNothing(t *testing.T) {
	p, set := fresh(), Defaults()
	set.Renew = false
	take(p, 5, Budget{Records: 1}, &set)
	var none Remark
	for bad, want := range map[Ack]error{
		{Span{2, 5, 1}, 1, Accept, none}: ErrStale, {Span{2, 2, 2}, 1, Reject, none}: ErrStale,
		{Span{2, 2, 1}, 2, Accept, none}: ErrStale, {Span{2, 2, 1}, 1, Renew, none}: ErrStale,
		{Span{1, 2, 1}, 1, Reject, none}: ErrMalformed, {Span{2, 2, 1}, 1, GiveUp + 1, none}: ErrMalformed,
		{Span{3, 2, 1}, 1, Release, none}: ErrMalformed, {Span{2, 1<<63 - 1, 1}, 1, Release, none}: ErrMalformed,
		{Span{2, 2, 1}, 1, Release, Remark{DelayMs: -1, HasDelay: true}}: ErrMalformed,
	} {
		err := p.Acknowledge([]Ack{{Span{0, 1, 1}, 1, Accept, Remark{}}, bad}, 0, &set)
		if !errors.Is(err, want) || p.Settle(0, &set).Changed {
			t.Errorf("%v: %v, want %v and no change", bad, err, want)
		}
	}
}

func TestParseReceipts(t *testing.T) {
	if got, err := ParseReceipts("47:2,42-44:1,40-42:1,47:2"); err != nil || FormatReceipts(got) != "40-44:1,47:2" {
		t.Error(got, err)
	}
	for _, bad := range []string{
		"", "1", "1:", ":1", "1:0", "-1:1", "+1:1", "2-1:1", "1:1,", "1: 1", "1:32768", "1:65537", "9223372036854775807:1",
		strings.Repeat("1:1,", UnfinishedMax) + "1:1",
	} {
		if _, err := ParseReceipts(bad); !errors.Is(err, ErrMalformed) {
			t.Errorf("%.30q: %v", bad, err)
		}
	}
	if _, err := ParseReceipts("1-3:1,2:2"); !errors.Is(err, ErrStale) {
		t.Error(err)
	}
}

func FuzzParse(f *testing.F) {
	p := NewPartition(Progress{Start: 3, Done: []Span{{First: 5, Last: 9}}}, 1)
	f.Add(Key{Type: KeyGroup}.Encode(), (&Group{Fresh: map[string]Bits{"t": AllOf([16]byte{1}, 9)}}).Encode())
	f.Add(Key{Type: KeyState, Group: "g"}.Encode(), (&State{p, true}).Encode())
	f.Add(Key{KeyClaim, "g", TP{Topic: "t"}, 7}.Encode(), (&Claim{1, []Span{{3, 4, 1}}}).Encode())
	f.Add(Key{Type: KeyGroup}.Encode(), (&Group{Strays: Strays{"t": {3, 4, 1}}}).Encode())
	p, _ = scheduled(1000)
	p.runs = runs{{Span{3, 4, 2}, status{state: acquired, due: 5, base: 1, reason: "why"}}}
	f.Add(Key{Type: KeyState}.Encode(), (&State{p, true}).Encode())
	f.Add(Key{Type: KeyPage}.Encode(), encodePage([]shelved{{Waiting{Span{3, 4, 2}, 5, 1}, 9}}).Encode())
	f.Add(Key{Type: KeyTickets}.Encode(), (&Tickets{1, []ticketed{{Span{3, 4, 2}, 7}, {Span{6, 6, 1}, 7}}}).Encode())
	p.hold(run{Span: Span{First: p.end, Last: p.end + 3}})
	f.Add(Key{Type: KeyPage}.Encode(), p.Page(p.held.seal(1)[0]).Encode())
	f.Add(Key{Type: KeyState}.Encode(), (&State{p, true}).Encode())
	f.Add([]byte{}, []byte("40-44:1,47:2"))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		if spans, err := ParseReceipts(string(value)); err == nil {
			if again, err := ParseReceipts(FormatReceipts(spans)); err != nil || !slices.Equal(again, spans) {
				t.Fatalf("%v became %v, %v", spans, again, err)
			}
		}
		if k, v, err := Decode(key, value); err == nil && v != nil {
			v.Fields(func(string, any) {})
			if k2, v2, err := Decode(k.Encode(), v.Encode()); err != nil || k2 != k || !reflect.DeepEqual(v, v2) {
				t.Fatalf("%v %v became %v %v, %v", k, v, k2, v2, err)
			}
		}
	})
}

func TestStraysAreBounded(t *testing.T) {
	var s Strays
	for i := range int64(strayTopicsMax + 9) {
		topic, receipt := fmt.Sprint(i), Span{i, i, 1}
		if s = s.With(topic, receipt); !MayBe(s.Of(topic), []Span{receipt}) || MayBe(s.Of(topic), []Span{{i, i, 2}}) {
			t.Fatalf("topic %s has %v", topic, s.Of(topic))
		}
	}
	if len(s) != strayTopicsMax+1 {
		t.Errorf("%d names", len(s))
	}
}
