package share

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"sekali/internal/testkit/slow"
)

var seeds = flag.Uint64("seeds", 200, "random histories of TestModel")

// entry is one offset of the model.
type entry struct {
	state           state
	count           int16
	staged, session bool
	excused         bool
	deferred        AckType
	until, rests    time.Duration
}

func (e *entry) current(count int16) bool {
	return e.state == acquired && !e.staged && e.count == count
}

func (e *entry) release(limit int16) {
	if e.state = available; e.count >= limit && !e.excused {
		e.state = exhausted
	}
}

// model has an entry for each offset of a log, and a Partition that gets the same events.
type model struct {
	*testing.T
	*rand.Rand
	p        *Partition
	set      Settings
	log      []Batch
	entries  []entry
	receipts []Span
	claims   []Span
	now      time.Duration
	logStart int64
	dropped  int64 // by the model, less those by the Partition
}

func newModel(t *testing.T, seed uint64) *model {
	m := &model{T: t, Rand: rand.New(rand.NewPCG(seed, 0)), p: fresh(), set: Defaults()}
	m.set.Lock, m.set.Window, m.set.DeliveryLimit = 20, 3+m.Int64N(20), int16(2+m.IntN(4))
	m.set.DeadTopic = []string{"", "dlq.a"}[m.IntN(2)]
	m.set.LimitChosen = m.IntN(2) == 0
	next := int64(0)
	for range 40 {
		n := 1 + m.Int64N(4)
		if m.IntN(4) > 0 {
			m.log = append(m.log, Batch{next, next + n - 1, 10})
		}
		next += n
	}
	m.entries = make([]entry, next)
	return m
}

func (m *model) keeps() bool { return m.set.DeadTopic == "" && !m.set.LimitChosen }
func (m *model) drops() bool { return m.set.DeadTopic == "" && m.set.LimitChosen }

func (m *model) of(s Span) []entry { return m.entries[s.First : s.Last+1] }

func (m *model) each(s Span, fn func(*entry)) {
	for i := range m.of(s) {
		fn(&m.of(s)[i])
	}
}

func (m *model) all() Span { return Span{Last: int64(len(m.entries)) - 1} }

// receipt returns a part of a recent grant.
func (m *model) receipt() Span {
	s := m.receipts[max(len(m.receipts)-1-m.IntN(8), 0)]
	s.First += m.Int64N(s.Len())
	s.Last -= m.Int64N(s.Len())
	return s
}

// expect grants up to so many records in the model.
func (m *model) expect(records int64, session bool) (want []Span) {
	unfinished := int64(0)
	m.each(m.all(), func(e *entry) {
		failures := e.count
		if e.state == acquired {
			failures--
		}
		if e.count > 0 && e.state != done && (!m.keeps() || e.state == rejected || failures < m.set.DeliveryLimit) {
			unfinished++
		}
	})
	for i := range m.entries {
		e, at := &m.entries[i], int64(i)
		alone := m.set.DeliveryLimit > 2 && e.count+1 >= m.set.DeliveryLimit
		switch {
		case e.state != available || e.rests > m.now:
		case !slices.ContainsFunc(m.log, func(b Batch) bool { return b.First <= at && at <= b.Last }):
			e.state = done
		case records == 0, e.count == 0 && unfinished >= m.set.Window, alone && want != nil:
			return want
		default:
			if e.count == 0 {
				unfinished++
			}
			if records--; alone {
				records = 0
			}
			*e = entry{state: acquired, count: e.count + 1, session: session, until: m.now + m.set.Lock}
			want = appendSpan(want, Span{at, at, e.count})
		}
	}
	return want
}

func (m *model) fetch() {
	end := m.all().Len()
	for next, _ := m.p.Wanted(); next < end; next, _ = m.p.Wanted() {
		m.p.Learn(Outline{From: max(next-m.Int64N(3), 0), To: min(next+1+m.Int64N(30), end), Committed: true, Batches: m.log})
	}
	b := Budget{Records: m.Int64N(8), Bytes: 1 << 20, Exact: true, Session: m.IntN(2) == 0}
	want := m.expect(b.Records, b.Session)
	got, _ := m.p.Grant(&b, end, &m.set)
	if !slices.Equal(got, want) {
		m.Fatalf("granted %v, want %v", got, want)
	}
	m.p.Deliver(got, m.now+m.set.Lock)
	m.receipts = append(m.receipts, got...)
}

func (m *model) acknowledge() {
	a := Ack{m.receipt(), 1, []AckType{Gap, Accept, Release, Reject, Renew, Return, Leave, Excuse}[m.IntN(8)], Remark{}}
	claimed := func(e entry) bool { return e.staged && e.state == acquired && e.count == a.Count }
	stale := !a.Type.Releases() && slices.ContainsFunc(m.of(a.Span), func(e entry) bool {
		return !e.current(a.Count) && (e.state != done || a.Type > Accept) && (!claimed(e) || a.Type <= Accept)
	})
	if err := m.p.Acknowledge([]Ack{a}, m.now, &m.set); (err != nil) != stale {
		m.Fatalf("%v of %v: %v", a, m.of(a.Span), err)
	}
	m.each(a.Span, func(e *entry) {
		switch {
		case a.Type == Excuse:
			e.excused = e.excused || e.state == acquired && e.count == a.Count && m.drops()
		case !stale && a.Type == Reject && claimed(*e):
			e.state = rejected
		case !stale && a.Type == Renew && claimed(*e):
			e.until = m.now + m.set.Lock
		case a.Type.Releases() && claimed(*e):
			e.deferred = cmp.Or(e.deferred, a.Type)
		case stale || !e.current(a.Count):
		case a.Type == Renew:
			e.until = m.now + m.set.Lock
		default:
			m.end(e, a.Type)
		}
	})
}

func (m *model) end(e *entry, how AckType) {
	if how == Release || how == Leave && !m.drops() {
		e.release(m.set.DeliveryLimit)
		return
	}
	e.state = map[AckType]state{Gap: done, Accept: done, Reject: rejected, Return: available, Leave: available}[how]
}

func (m *model) claim() {
	s, dead := m.receipt(), m.IntN(2) == 0
	want := !slices.ContainsFunc(m.of(s), func(e entry) bool {
		return e.staged || e.count != s.Count || e.state == available || e.state == done || dead == (e.state == acquired)
	})
	if ok, staged := m.p.Claimable([]Span{s}, dead); (ok && !staged) != want {
		m.Fatalf("claim of %v in %v: %v, staged %v", s, m.of(s), ok, staged)
	}
	if want {
		m.p.Stage([]Span{s})
		m.each(s, func(e *entry) { e.staged = true })
		m.claims = append(m.claims, s)
	}
}

func (m *model) decide() {
	const commit, abort, unwritten, abortTrial = 0, 1, 2, 3
	how := m.IntN(4)
	switch how {
	case unwritten:
		m.p.Unstage(m.claims[:1], &m.set)
	case abortTrial:
		m.p.AbortTrial(m.claims[:1], &m.set)
	default:
		m.p.Decide(m.claims[:1], how == commit, &m.set)
	}
	m.each(m.claims[0], func(e *entry) {
		if e.staged = false; how == commit {
			e.state = done
		} else if how == abort && e.state == acquired {
			e.release(m.set.DeliveryLimit)
		} else if e.state == acquired && e.deferred != Gap {
			m.end(e, e.deferred)
		}
		e.deferred = Gap
	})
	m.claims = m.claims[1:]
}

// pass lets time go by, in which the leader may change and the log start rise.
func (m *model) pass() {
	m.now += time.Duration(m.IntN(10))
	m.logStart = min(m.logStart+m.Int64N(2), m.all().Last)
	elected := m.IntN(5) == 0
	if m.p.Expire(m.now, &m.set); elected {
		m.p.Lead(m.p.Epoch()+1, m.all().Len())
	}
	m.p.Trim(m.logStart)
	m.each(m.all(), func(e *entry) {
		switch {
		case !e.current(e.count):
		case e.until <= m.now:
			e.release(m.set.DeliveryLimit)
		case elected && e.session:
			e.state = available
		}
	})
	m.each(Span{Last: m.logStart - 1}, func(e *entry) {
		if e.state == available {
			e.state, m.dropped = done, m.dropped+1
		}
	})
}

// compare holds the Partition, and what its record says, against the entries.
func (m *model) compare() {
	for _, d := range m.p.Settle(m.now, &m.set).Dropped {
		m.dropped -= d.Len()
	}
	_, stored, err := Decode(Key{Type: KeyState}.Encode(), (&State{Partition: m.p}).Encode())
	if err != nil {
		m.Fatal(err)
	}
	lag := int64(0)
	for i := range m.entries {
		e := &m.entries[i]
		if m.keeps() && e.state == exhausted {
			rest := min(m.set.Lock<<min(e.count-m.set.DeliveryLimit, 9), 16*m.set.Lock)
			e.state, e.rests = available, (m.now+rest)/2*2+2
		}
		if m.set.DeadTopic == "" && !e.staged && (e.state == rejected || e.state == exhausted) {
			e.state, m.dropped = done, m.dropped+1
		}
		if e.state != done {
			lag++
		}
		for _, p := range []*Partition{m.p, stored.(*State).Partition} {
			var got run
			if found, n := p.runs.overlapping(Span{First: int64(i), Last: int64(i)}); n > 0 {
				got = found[0]
			} else if int64(i) < p.end {
				got.state, got.Count = done, e.count
			}
			if got.state != e.state || got.Count != e.count || p == m.p && got.claims > 0 != e.staged {
				m.Fatalf("offset %d is %+v, want %+v", i, got, *e)
			}
		}
	}
	if progress := m.p.Progress(); progress.Lag(m.all().Len()) != lag || m.dropped != 0 {
		m.Fatalf("%+v, want lag %d; %d drops are not reported", progress, lag, m.dropped)
	}
}

func TestModel(t *testing.T) {
	slow.Sweep(t)
	var seed uint64
	defer func() { t.Log("last seed:", seed) }()
	for seed = range *seeds {
		m := newModel(t, seed)
		for range 200 {
			switch n := m.IntN(10); {
			case n < 3 || len(m.receipts) == 0:
				m.fetch()
			case n < 6:
				m.acknowledge()
			case n < 8:
				m.claim()
			case n < 9 && len(m.claims) > 0:
				m.decide()
			default:
				m.pass()
			}
			m.compare()
		}
	}
}
