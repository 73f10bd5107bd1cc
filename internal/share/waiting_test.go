package share

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"testing"
	"time"

	"sekali/internal/testkit/slow"
)

// fate is one offset of a timedModel.
type fate struct {
	due          int64
	count, base  int16
	locked, done bool
	gone         bool // its original is deleted
}

// timedModel is a queue with so many waiting records that most are on the shelf, and its journal.
type timedModel struct {
	*testing.T
	*rand.Rand
	p        *Partition
	set      Settings
	headers  []Waiting
	fates    []fate
	locked   []Span
	journal  Replay
	logStart int64
	dropped  int64
	asked    int64  // retention by time has asked this coordinator for the offsets below it
	plan     []Span // of the last redrive
}

func newTimedModel(t *testing.T, seed uint64) *timedModel {
	m := &timedModel{T: t, Rand: rand.New(rand.NewPCG(seed, 1)), p: fresh(), set: Defaults(), fates: make([]fate, 400)}
	m.set.Delays, m.set.LimitChosen, m.set.Parks, m.set.DeliveryLimit, m.set.Wall = true, true, true, 2, 1e6
	m.set.Backoff, m.set.DeadTopic, m.set.DeadCopy = time.Second, []string{"", "dlq.a"}[m.IntN(2)], true
	for at := int64(0); at < 390; at += m.Int64N(2) {
		w := Waiting{Span: Span{First: at, Last: at + m.Int64N(3)}, Due: m.set.Wall + 100*m.Int64N(300)}
		for m.headers = append(m.headers, w); at <= w.Last; at++ {
			m.fates[at].due = w.Due
		}
	}
	return m
}

func (m *timedModel) each(s Span, fn func(*fate)) {
	for at := s.First; at <= s.Last; at++ {
		fn(&m.fates[at])
	}
}

// fetch checks that no record comes early, and that a fetch is empty only if none is due.
func (m *timedModel) fetch() {
	end, ready := int64(len(m.fates)), func(f fate) bool { return !f.done && !f.locked && f.due <= m.set.Wall }
	b := Budget{Records: 1 + m.Int64N(40), Bytes: 1 << 20, Exact: true}
	grants, outcome := m.p.Grant(&b, end, &m.set)
	for len(grants) == 0 && outcome == Starved {
		m.settle()
		next, _ := m.p.Wanted()
		m.p.Learn(Outline{max(next-m.Int64N(3), 0), min(next+1+m.Int64N(200), end), true, []Batch{{0, end, 9}}, m.headers})
		grants, outcome = m.p.Grant(&b, end, &m.set)
	}
	if at := slices.IndexFunc(m.fates, ready); len(grants) == 0 && at >= 0 {
		m.Fatalf("offset %d is withheld at %d: %+v", at, m.set.Wall, m.fates[at])
	}
	for _, s := range grants {
		m.each(s, func(f *fate) {
			if !ready(*f) || s.Count != f.count+1 {
				m.Fatalf("%v is granted at %d: %+v", s, m.set.Wall, *f)
			}
			f.count, f.locked = s.Count, true
		})
	}
	m.p.Deliver(grants, time.Hour)
	m.locked = append(m.locked, grants...)
}

// acknowledge ends a delivery, sometimes while a transaction has claimed it that then aborts.
func (m *timedModel) acknowledge(s Span) {
	a, delay := Ack{Span: s, Incarnation: 1, Type: []AckType{Accept, Release, Release, Reject}[m.IntN(4)]}, int64(1000)
	if m.IntN(2) == 0 {
		delay = 1 + m.Int64N(20_000)
		a.Remark = Remark{delay, true, "why"}
	}
	claimed := a.Type != Accept && m.IntN(3) == 0
	if claimed {
		m.p.Stage([]Span{s})
	}
	if err := m.p.Acknowledge([]Ack{a}, 0, &m.set); err != nil {
		m.Fatal(a, err)
	}
	if claimed {
		m.settle()
		m.p.Decide([]Span{s}, false, &m.set)
	}
	m.settle()
	for _, f := range m.p.Dead() {
		if m.p.Letter([]Span{f.Span}); f.Reason != a.Reason {
			m.Fatalf("%+v after %+v", f, a)
		}
	}
	at := s.First - 1
	m.each(s, func(f *fate) {
		at++
		switch f.locked = false; {
		case a.Type == Accept:
			f.done = true
		case a.Type == Release && f.count-f.base < m.set.DeliveryLimit:
			f.due = (m.set.Wall+delay)/20*20 + 20
			if !a.HasDelay {
				f.due = m.spreadDue(at, f.due, f.due+delay/4)
			}
		case m.set.DeadTopic != "":
			f.due = Lettered
		case a.Type == Release:
			f.due = Parked
		default:
			f.done, m.dropped = true, m.dropped+1
		}
	})
}

// spreadDue returns the time that the queue has chosen for a backoff, which must lie within these bounds.
func (m *timedModel) spreadDue(offset, earliest, latest int64) int64 {
	r := m.p.runs.overlaid(m.p.shelf.runs(Span{First: offset, Last: offset})).at(offset)
	if r == nil || r.due < earliest || r.due > latest {
		m.Fatalf("offset %d is %+v, want a time from %d to %d", offset, r, earliest, latest)
	}
	return r.due
}

func (m *timedModel) redrive() {
	if again := m.p.Redrive(m.plan, false, &m.set); again != nil {
		m.Fatalf("the repetition of %v redrives %v", m.plan, again)
	}
	first, records := m.Int64N(300), int64(0)
	s := Span{First: first, Last: first + m.Int64N(100)}
	m.plan = nil
	for _, w := range m.p.Redrive([]Span{s}, true, &m.set) {
		m.plan = append(m.plan, w.Span)
	}
	for _, w := range m.p.Redrive(m.plan, false, &m.set) {
		records += w.Len()
	}
	m.set.Wall++
	m.each(s, func(f *fate) {
		if !f.done && f.due >= Parked && !f.gone {
			f.due, f.base, records = m.set.Wall, f.count, records-1
		}
	})
	if records != 0 {
		m.Fatalf("the redrive of %v has found %d records too many", s, records)
	}
}

// close dismisses some records, or claims letters as the redrive of their copies does.
func (m *timedModel) close() {
	first := m.Int64N(300)
	for _, w := range m.p.Redrive([]Span{{First: first, Last: first + m.Int64N(20)}}, true, &m.set) {
		claim, closes := []Span{w.Span}, true
		if ok, _ := m.p.LettersClaimable(claim); ok != (w.Due == Lettered) {
			m.Fatalf("%+v can be claimed: %v", w, ok)
		}

		if w.Due == Lettered && m.IntN(2) == 0 {
			closes = m.claimLetters(claim)
		} else if found := m.p.Dismiss(claim, &m.set); len(found) == 0 {
			m.Fatalf("%+v cannot be dismissed", w)
		}

		m.settle()
		m.each(w.Span, func(f *fate) { f.done = closes })
	}
}

// claimLetters reports whether the transaction has committed. The coordinator may change before its marker.
func (m *timedModel) claimLetters(claim []Span) (commit bool) {
	m.p.Stage(claim)
	if m.IntN(2) == 0 {
		m.p = m.journal.Groups()[0].Partitions[TP{}]
		m.p.Relock(time.Hour)
		m.asked = 0
		m.p.Stage(claim)
	}
	if found := append(m.p.Dismiss(claim, &m.set), m.p.Redrive(claim, false, &m.set)...); found != nil {
		m.Fatalf("%v is closed beside its claim", found)
	}

	commit = m.IntN(2) == 0
	m.p.Decide(claim, commit, &m.set)
	return commit
}

// yield lets retention by time ask for some offsets, which must cost no unfinished record and no letter's original.
// Half of the time, the copies of the letters are found.
func (m *timedModel) yield() {
	set := m.set
	set.DeadTopic, set.DeadCopy = "dlq.a", true

	expired := m.Int64N(int64(len(m.fates)))
	unfinished := slices.IndexFunc(append(m.fates, fate{}), func(f fate) bool { return !f.done && f.due != Lettered })
	m.asked = max(m.asked, min(expired, int64(unfinished)))
	start := m.p.Yield(expired, &set)

	if m.IntN(2) == 0 {
		m.p.ReleaseOriginals(m.p.Expiring(&set), &set)
		m.settle()
		m.each(Span{Last: m.asked - 1}, func(f *fate) { f.gone = f.gone || f.due == Lettered })
		start = m.p.Yield(expired, &set)
	}

	want := slices.IndexFunc(m.fates[:m.asked], func(f fate) bool { return !f.done && !f.gone && f.due == Lettered })
	if want < 0 || want > unfinished {
		want = unfinished
	}
	if start != int64(want) {
		m.Fatalf("retention may delete below %d, want %d", start, want)
	}
}

func (m *timedModel) trim() {
	m.p.Trim(m.logStart)
	m.each(Span{Last: m.logStart - 1}, func(f *fate) {
		f.gone = true
		if !f.done && !f.locked && f.due != Lettered {
			f.done, m.dropped = true, m.dropped+1
		}
	})
}

// settle loses half the tombstones of pages, as a crash may.
func (m *timedModel) settle() {
	add := func(k Key, value []byte) {
		if err := m.journal.Add(k.Encode(), value); err != nil {
			m.Fatal(err)
		}
	}
	e := m.p.Settle(0, &m.set)
	for _, serial := range e.Pages {
		if page := m.p.Page(serial); page != nil || m.IntN(2) == 0 {
			add(Key{Type: KeyPage, Serial: serial}, page)
		}
	}
	if e.Changed {
		add(Key{Type: KeyState}, (&State{Partition: m.p}).Encode())
	}
}

func (m *timedModel) compare() {
	end := int64(len(m.fates))
	want, lag := Progress{Start: end, Dropped: m.dropped}, int64(0)
	open := m.p.withShelf([]Span{everything})
	for i, f := range m.fates {
		switch at := int64(i); {
		case f.done:
		case f.due == Lettered:
			want.Lettered++
			if w, _ := open.overlapping(Span{First: at, Last: at}); len(w) != 1 || w[0].waiting().Gone() != f.gone {
				m.Fatalf("the letter of offset %d is %+v, want %+v", at, w, f)
			}
		default:
			want.Start, lag, want.Parked = min(want.Start, at), lag+1, want.Parked+bitIf(f.due == Parked, 1)
			want.Delayed += bitIf(m.set.Wall < f.due && f.due < Parked && at < m.p.end, 1)
			late := []Ack{{Span: Span{at, at, 1}, Incarnation: 1, Type: Accept}}
			if !f.locked && m.IntN(50) == 0 && m.p.Acknowledge(late, 0, &m.set) == nil {
				m.Fatalf("a late accept of offset %d succeeds: %+v", at, f)
			}
		}
	}
	for _, p := range []*Partition{m.p, NewPartition(m.p.Whole(), 2)} {
		all := p.ProgressAt(m.set.Wall)
		got := Progress{Start: all.Start, Delayed: all.Delayed, Parked: all.Parked, Lettered: all.Lettered}
		if got.Dropped = m.p.dropped; !reflect.DeepEqual(got, want) || all.Lag(end) != lag {
			m.Fatalf("%+v, want %+v and lag %d", all, want, lag)
		}
	}

	m.compareDueWork()
}

func TestModelOfWaitingRecords(t *testing.T) {
	slow.Test(t)
	var seed uint64
	defer func() { t.Log("last seed:", seed) }()
	pagedLoads := 0
	for seed = range *seeds / 5 {
		m := newTimedModel(t, seed)
		for m.settle(); m.set.Wall < 1e6+50_000; m.compare() {
			switch n := m.IntN(12); {
			case n == 11:
				m.close()
			case n == 10:
				m.yield()
			case n < 4:
				m.fetch()
			case n < 6:
				for ; len(m.locked) > 0 && m.IntN(20) > 0; m.locked = m.locked[1:] {
					m.acknowledge(m.locked[0])
				}
			case n < 8:
				m.set.Wall, m.logStart = m.set.Wall+m.Int64N(2000), m.logStart+m.Int64N(3)
			case n < 9:
				m.redrive()
			default:
				m.p = m.journal.Groups()[0].Partitions[TP{}]
				m.p.Relock(time.Hour)
				m.asked = 0
				pagedLoads += len(m.p.Pages())
			}
			m.trim()
			m.settle()
		}
	}
	if pagedLoads == 0 {
		t.Error("no load has read a page")
	}
}

func TestLetterHoldsRetentionUnlessACopyCanReplaceIt(t *testing.T) {
	letter := Span{First: 3, Last: 3, Count: 1}
	for _, c := range []struct {
		set   Settings
		start int64
	}{
		{Settings{DeadCopy: true}, 9},
		{Settings{DeadCopy: true, Ordered: true, PassLetters: true}, 9},
		{Settings{DeadCopy: true, Ordered: true}, 3},
		{Settings{DeadCopy: false}, 3},
	} {
		c.set.DeadTopic = "dlq.a"
		p := NewPartition(Progress{Start: 9, Waiting: []Waiting{{Span: letter, Due: Lettered}}}, 1)
		if start := p.Yield(9, &c.set); start != 3 {
			t.Errorf("%+v: retention may delete below %d before the copy is found", c.set, start)
		}

		p.ReleaseOriginals(p.Expiring(&c.set), &c.set)
		p.Settle(0, &c.set)
		start := p.Yield(9, &c.set)
		if redriven := p.Redrive([]Span{letter}, false, &c.set); start != c.start || (redriven != nil) != (start == 3) {
			t.Errorf("%+v: retention may delete below %d, and a redrive finds %v", c.set, start, redriven)
		}
	}
}

// scheduled returns a partition whose first records wait for different times, from a day after 1970 on.
func scheduled(records int64) (*Partition, *Settings) {
	p, set := fresh(), Defaults()
	set.Delays = true
	for at := int64(0); at < records; {
		o := Outline{From: at, To: at + 1000, Committed: true, Batches: []Batch{{at, at + 999, 100_000}}}
		for ; at < o.To; at++ {
			o.Times = append(o.Times, Waiting{Span: Span{First: at, Last: at}, Due: 86_400_000 + at*7_654_321%86_400_000})
		}
		p.Learn(o)
		p.Grant(&Budget{Records: 1}, at, &set)
		p.Settle(0, &set)
	}
	return p, &set
}

func TestAMillionDelayedRecordsAreSmall(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	p, set := scheduled(1e6)
	bytes, state := heap()-before, len((&State{Partition: p}).Encode())
	t.Logf("%d bytes of heap, a weight of %d, and a state of %d", bytes, p.Weight(), state)
	if got := take(p, 1, Budget{Records: 1}, set); FormatReceipts(got) != "1000000:1" || bytes > 16<<20 || state > 64 {
		t.Errorf("granted %v", got)
	}
}

func TestALostPageIsNoticed(t *testing.T) {
	p, _ := scheduled(1000)
	var r Replay
	for _, serial := range p.Pages() {
		_ = r.Add(Key{Type: KeyPage, Serial: serial}.Encode(), p.Page(serial))
	}
	_ = r.Add(Key{Type: KeyState}.Encode(), (&State{Partition: p}).Encode())
	if got := r.Queues()[0].Partitions[0]; got.Delayed != 1000 {
		t.Fatalf("%d records are delayed", got.Delayed)
	}
	maps.DeleteFunc(r.last, func(k Key, _ Value) bool { return k.Serial == p.Pages()[0] })
	if g := r.Groups()[0]; len(g.Partitions) != 0 || len(g.Lost) != 1 {
		t.Errorf("%+v", g)
	}
}

func TestShelfFollowsTheLogAndTheClock(t *testing.T) {
	p, set := scheduled(1000)
	set.Wall = 2 * 86_400_000
	p.Grant(&Budget{Dry: true}, 1000, set)
	set.Wall = 0
	if p.Settle(0, set); p.shelf.takenDue != 0 || p.Progress().Delayed != 1000-readyMin {
		t.Errorf("after a step back: %+v", p.shelf.bounds)
	}
	p.Forget(500, 2)
	if p.Settle(0, set); p.shelf.has(Span{500, 1000, CountMax}) || !p.Paged() {
		t.Errorf("after a truncation: %+v", p.Progress())
	}
}

func TestStateKeepsVersion0UntilItMayNot(t *testing.T) {
	for delays, want := range map[bool][2]byte{false: {0, 0}, true: {0, 1}} {
		p, set := fresh(), Defaults()
		set.Delays, set.Backoff = delays, time.Second
		for i, how := range []AckType{Accept, Release} {
			err := p.Acknowledge([]Ack{{take(p, 1, Budget{Records: 1}, &set)[0], 1, how, Remark{}}}, 0, &set)
			if p.Settle(0, &set); err != nil || (&State{Partition: p}).Encode()[1] != want[i] {
				t.Errorf("delays %v, type %d: %v, want version %d", delays, how, err, want[i])
			}
		}
	}
}

func TestRecordsPastTheLimitAreReportedDuringTheirBackoff(t *testing.T) {
	for _, n := range []int64{1, waitingRecordsMax + 1} {
		p, set := fresh(), Defaults()
		set.Delays, set.Backoff, set.DeliveryLimit = true, time.Second, 2
		for _, want := range []Kept{{}, {Records: n, Last: n - 1, Delayed: n}} {
			set.Wall += 60_000
			all := take(p, n, Budget{Records: n, Bytes: 1 << 20}, &set)[0]
			err := p.Acknowledge([]Ack{{all, 1, Release, Remark{}}}, 0, &set)
			if p.Settle(0, &set); err != nil || p.Kept(&set) != want || p.Paged() != (n > 1) {
				t.Errorf("%+v, %v; want %+v", p.Kept(&set), err, want)
			}
		}
	}
}

func TestBackoffDoubles(t *testing.T) {
	set := Settings{Backoff: time.Second, BackoffMax: time.Minute}
	for failures, seconds := range map[int16]float64{1: 1, 2: 2, 6: 32, 7: 60, CountMax: 60} {
		if got := set.backoff(failures); got.Seconds() != seconds {
			t.Errorf("%v after %d failures", got, failures)
		}
	}
}

func TestParseNotBefore(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "1700000000123": 1700000000123, "2001-09-09T02:46:41.0001+01:00": 1000000001001,
		"1700003600": -1, "3600000": -1, "1970-01-20T16:13:23Z": -1, "1700000000123.4": -1, "": -1, "-5": -1, "5s": -1,
		" 5": -1, "1700000000123456": -1, "1969-12-31T00:00:00Z": -1, "2030-01-31": -1,
	} {
		if got, err := ParseNotBefore([]byte(text)); err != nil != (want < 0) || got != max(want, 0) {
			t.Errorf("%q: %d, %v", text, got, err)
		}
	}
}

func FuzzWaiting(f *testing.F) {
	f.Add(EncodeWaiting([]Waiting{{Span{3, 4, 2}, 5, 1}, {Span{9, 9999, 1}, Lettered, 0}}))
	f.Add([]byte("2030-01-31T09:00:00Z"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if ms, _ := ParseNotBefore(b); ms < 0 || ms >= Parked {
			t.Fatal(ms)
		}
		all, ok := DecodeWaiting(b)
		if from := (Progress{Waiting: all}); ok && from.Valid() {
			m := timedModel{T: t, p: NewPartition(from, 1), set: Settings{Delays: true}}
			m.settle()
			if got, want := m.journal.Queues()[0].Partitions[0], m.p.Whole(); !reflect.DeepEqual(got, want) {
				t.Fatalf("%+v became %+v", want, got)
			}
		}
	})
}
