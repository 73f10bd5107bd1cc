package share

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"sekali/internal/testkit/slow"
)

// keyedRecord is one offset of a keyedModel.
type keyedRecord struct {
	key       KeyHash
	notBefore int64 // of its header
	void      bool  // the log has nothing to deliver here

	count   int16
	state   state
	due     int64
	ripe    int64 // the end of its latest delay after a delivery, once it has had a further one
	claimed bool
}

// keyedModel drives an ordered Partition as a leader and a coordinator do, and knows what each record is doing.
type keyedModel struct {
	*testing.T
	*rand.Rand
	p        *Partition
	set      Settings
	log      []keyedRecord
	journal  Replay
	logStart int64
	outline  int64 // the most offsets of one
	batch    int64 // offsets of each batch
}

func newKeyedModel(t *testing.T, seed uint64, log []keyedRecord) *keyedModel {
	m := &keyedModel{T: t, Rand: rand.New(rand.NewPCG(seed, 1)), p: fresh(), set: Defaults(), log: log}
	m.set.Ordered, m.set.Delays, m.set.DeadTopic, m.set.Wall = true, true, "dlq.a", 1000
	m.set.DeliveryLimit, m.outline, m.batch = CountMax-1, 5000, 50
	return m
}

// outlineFrom is what a leader tells of the log.
func (m *keyedModel) outlineFrom(from int64) (o Outline, keys []RecordKey) {
	from = max(from, m.logStart)
	to := min(from+1+m.Int64N(m.outline), int64(len(m.log)))
	o = Outline{From: from, To: to, Committed: true}

	for at := from; at < to; at++ {
		r, n := m.log[at], len(o.Batches)-1
		switch {
		case r.void:
			continue
		case n >= 0 && o.Batches[n].Last+1 == at && at%m.batch != 0:
			o.Batches[n].Last = at
		default:
			o.Batches = append(o.Batches, Batch{at, at, 10})
		}

		keys = append(keys, RecordKey{at, r.key})
		if r.notBefore > 0 {
			o.Times = append(o.Times, Waiting{Span: Span{First: at, Last: at}, Due: r.notBefore})
		}
	}
	return o, keys
}

// settle stores the changes as the coordinator does.
func (m *keyedModel) settle() {
	write := func(k Key, value []byte) {
		if err := m.journal.Add(k.Encode(), value); err != nil {
			m.Fatal(err)
		}
	}

	e := m.p.Settle(0, &m.set)
	for _, serial := range e.Pages {
		write(Key{Type: KeyPage, TP: m.p.TP, Serial: serial}, m.p.Page(serial))
	}
	if e.Changed {
		write(Key{Type: KeyState, TP: m.p.TP}, (&State{Partition: m.p}).Encode())
	}
}

// load replaces the Partition by what the journal has.
func (m *keyedModel) load() {
	m.settle()
	m.p = m.journal.Groups()[0].Partitions[m.p.TP]
	if m.p == nil {
		m.Fatal("the journal lacks a page")
	}

	for i, r := range m.log {
		if r.claimed {
			m.p.Stage([]Span{{int64(i), int64(i), r.count}})
		}
	}
	m.p.Relock(time.Hour)
	m.settle()
}

// holds is the rule of which records keep others with their key waiting.
func (m *keyedModel) holds(offset int) bool {
	switch r := &m.log[offset]; {
	case r.void || r.state == done:
		return false
	case r.state == acquired:
		return true
	case int64(offset) < m.logStart:
		return false
	case r.due == Lettered:
		return !m.set.PassLetters
	default:
		return r.count > 0 || r.notBefore <= m.set.Wall
	}
}

// deliverable reports for each offset whether the rules let it be delivered now.
func (m *keyedModel) deliverable() []bool {
	busy := map[KeyHash]bool{}
	for _, r := range m.log {
		busy[r.key] = busy[r.key] || r.state == acquired
	}

	may := make([]bool, len(m.log))
	for i, r := range m.log {
		isDue := r.due <= m.set.Wall && r.notBefore <= m.set.Wall
		isFree := r.key == NoKey || !m.set.Ordered || !busy[r.key]
		may[i] = !r.void && r.state == available && isDue && isFree
		busy[r.key] = busy[r.key] || m.holds(i)
	}
	return may
}

// take fetches up to so many records, with as many outlines as the Partition asks for.
func (m *keyedModel) take(records int64) (offsets []int64) {
	b := Budget{Records: records, Bytes: 1 << 30, Exact: true}
	for calls, outcome := 0, Starved; outcome == Starved; calls++ {
		if calls > 2*len(m.log) {
			m.Fatal("the outlines lead nowhere")
		}

		m.p.Trim(m.logStart)
		if next, ahead := m.p.Wanted(); next >= 0 && (calls > 0 || ahead < records) {
			m.p.LearnKeyed(m.outlineFrom(next))
		}

		var grants []Span
		grants, outcome = m.p.Grant(&b, int64(len(m.log)), &m.set)
		m.p.Deliver(grants, time.Hour)
		m.settle()

		for _, s := range grants {
			for at := s.First; at <= s.Last; at++ {
				offsets = append(offsets, at)
			}
		}
	}
	return offsets
}

// fetch checks that a take gets only what the rules allow, and no less than it could.
func (m *keyedModel) fetch(records int64) (offsets []int64) {
	may := m.deliverable()
	offsets = m.take(records)
	for _, at := range offsets {
		if !may[at] {
			m.Fatalf("offset %d was delivered out of turn: %+v", at, m.log[at])
		}

		r := &m.log[at]
		r.ripe = r.delayedUntil()
		r.state, r.due, r.count, may[at] = acquired, 0, r.count+1, false
	}

	unfinished, window := m.p.unfinished(&m.set)
	blind := slices.ContainsFunc(m.log[:m.logStart], func(r keyedRecord) bool { return r.state == acquired })
	excused := int64(len(offsets)) == records || unfinished >= window || blind || m.p.blocked
	if left := slices.Index(may, true); left >= 0 && !excused && len(m.fetch(1)) == 0 {
		m.Fatalf("offset %d was not delivered: %+v", left, m.log[left])
	}
	return offsets
}

func (m *keyedModel) receipt(at int64) []Span { return []Span{{at, at, m.log[at].count}} }

func (m *keyedModel) acknowledge(at int64, how AckType, remark Remark) {
	if err := m.p.Acknowledge([]Ack{{m.receipt(at)[0], 1, how, remark}}, 0, &m.set); err != nil {
		m.Fatal(err)
	}
}

func (m *keyedModel) accept(offsets ...int64) {
	for _, at := range offsets {
		m.acknowledge(at, Accept, Remark{})
		m.log[at].state = done
	}
	m.settle()
}

// advance takes one step with a record that has been delivered.
func (m *keyedModel) advance(at int64) {
	switch r, choice := &m.log[at], m.IntN(10); {
	case r.claimed:
		commit := choice > 2
		m.p.Decide(m.receipt(at), commit, &m.set)
		r.claimed, r.state = false, available
		if commit {
			r.state = done
		}
	case r.state == rejected:
		m.p.Letter(m.receipt(at))
		r.state, r.due = available, Lettered
	case r.due == Lettered && r.state == available && choice < 2:
		m.p.Redrive(m.receipt(at), false, &m.set)
		r.due = max(m.set.Wall, m.p.runs.at(at).due)
	case r.state == available && m.set.Wall < r.due && r.due < Parked && choice < 2:
		m.endBackoff(at, choice == 0)
	case r.state != acquired:
	case choice < 3:
		m.accept(at)
	case choice < 6:
		m.p.Stage(m.receipt(at))
		r.claimed = true
	case choice < 9:
		delay := m.Int64N(2) * m.Int64N(300)
		m.acknowledge(at, Release, Remark{DelayMs: delay, HasDelay: true})
		r.state, r.due = available, m.set.after(time.Duration(delay)*time.Millisecond)
	default:
		m.acknowledge(at, Reject, Remark{})
		r.state = rejected
	}
}

// endBackoff dismisses a record that backs off, or makes it due.
func (m *keyedModel) endBackoff(at int64, dismiss bool) {
	end := m.p.EndBackoff
	if dismiss {
		end = m.p.DismissBackingOff
	}
	if found := end(m.receipt(at), &m.set); len(found) != 1 {
		m.Fatalf("offset %d does not back off: %+v", at, m.log[at])
	}

	if r := &m.log[at]; dismiss {
		r.state = done
	} else {
		r.due = m.p.runs.at(at).due
	}
}

// trim applies the log start.
func (m *keyedModel) trim() {
	m.p.Trim(m.logStart)
	for i := range m.log[:m.logStart] {
		if r := &m.log[i]; r.state == available {
			r.state = done
		}
	}
}

func (m *keyedModel) step() {
	switch n := m.IntN(100); {
	case n < 25:
		m.fetch(1 + m.Int64N(60))
	case n < 30:
		m.survey()
	case n < 80:
		for at := range m.log {
			if m.log[at].count > 0 && m.IntN(3) == 0 {
				m.advance(int64(at))
			}
		}
	case n < 88:
		m.set.Wall += m.Int64N(100)
	case n < 90:
		m.p.DropCache()
	case n < 94:
		m.load()
	case n < 96:
		m.p.Lead(m.p.Epoch()+1, int64(len(m.log)))
	case n < 98:
		m.logStart += m.Int64N(5)
	case n < 99:
		m.set.PassLetters = !m.set.PassLetters
	default:
		m.set.Ordered = m.IntN(4) > 0
	}

	m.trim()
	m.settle()
	m.checkProgress()
	m.checkDueWork()
	m.checkPages()
}

// checkPages checks that the journal has the pages in use, and no others.
func (m *keyedModel) checkPages() {
	var stored []int64
	for k, v := range m.journal.last {
		if k.Type != KeyPage {
			continue
		}

		stored = append(stored, k.Serial)
		if !slices.Equal(v.(Page), m.p.Page(k.Serial)) {
			m.Fatalf("page %d is out of date", k.Serial)
		}
	}

	if slices.Sort(stored); !slices.Equal(stored, slices.Sorted(slices.Values(m.p.Pages()))) {
		m.Fatalf("the journal has the pages %v, and %v are in use", stored, m.p.Pages())
	}
}

// checkProgress holds both forms of the progress against the records.
func (m *keyedModel) checkProgress() {
	brief, whole, end := m.p.Progress(), m.p.Whole(), int64(len(m.log))
	if brief.Start != whole.Start || brief.Lag(end) != whole.Lag(end) {
		m.Fatalf("the progress is %+v, but as a whole %+v", brief, whole)
	}

	finished := make([]bool, end)
	for _, s := range append(whole.Done, Span{Last: whole.Start - 1}) {
		for at := s.First; at <= s.Last; at++ {
			finished[at] = true
		}
	}

	for at, r := range m.log {
		if want := r.state == done || r.due == Lettered; !r.void && finished[at] != want {
			m.Fatalf("offset %d is %+v, but the progress has it finished: %v", at, r, finished[at])
		}
	}
}

func TestOrderModel(t *testing.T) {
	var seed uint64
	defer func() { t.Log("last seed:", seed) }()

	for seed = range *seeds / 8 {
		m := newKeyedModel(t, seed, nil)
		m.set.Window, m.set.PassLetters = []int64{5, 40, 2000}[m.IntN(3)], m.IntN(3) == 0
		m.outline, m.batch = 1+m.Int64N(200), 1+m.Int64N(20)

		keys, scheduled := 2+m.Uint64N(1<<m.IntN(9)), m.IntN(3)
		for range 200 + m.IntN(700) {
			r := keyedRecord{key: KeyHash(m.Uint64N(keys)), void: m.IntN(15) == 0}
			if m.IntN(5) < scheduled {
				r.notBefore = 900 + m.Int64N(1000)
			}
			m.log = append(m.log, r)
		}

		for range 250 {
			m.step()
		}
	}
}

// blockedBeside returns a model in which so many records wait behind offset 0, each between two with keys of their own.
// Those are done, as far as the queue delivers them.
func blockedBeside(t *testing.T, waiting int) (_ *keyedModel, others int) {
	log := make([]keyedRecord, 2*waiting+2)
	for i := range log {
		log[i].key = KeyHash(1 + i%2*i)
	}
	m := newKeyedModel(t, 0, log)

	m.fetch(1)
	for got := m.take(1000); len(got) > 0; got = m.take(1000) {
		for _, at := range got {
			if at%2 == 0 {
				t.Fatalf("offset %d has overtaken offset 0", at)
			}
			m.log[at].count++
		}
		m.accept(got...)
		others += len(got)
	}
	return m, others
}

func TestOrderLooksPastWaitingKeysUpToItsLimit(t *testing.T) {
	slow.Test(t)
	m, others := blockedBeside(t, LookAhead+20_000)

	at := m.p.ProgressAt(m.set.Wall)
	if others < LookAhead || others > LookAhead+10_000 || !at.Stalled || at.Start != 0 {
		t.Fatalf("%d other records were delivered, with the progress %+v", others, at)
	}
	if want := []WaitingKey{{RecordState{State: HolderLocked, Count: 1}, at.Held}}; !slices.Equal(at.WaitingKeys, want) {
		t.Errorf("the waiting keys are %v, want %v", at.WaitingKeys, want)
	}
	if size := len((&State{Partition: m.p}).Encode()); size > 4096 || m.p.Weight()+m.p.CacheWeight() > 32<<20 {
		t.Errorf("the state has %d bytes, and takes %d", size, m.p.Weight())
	}

	m.load()
	m.accept(0)
	if got := m.fetch(1); !slices.Equal(got, []int64{2}) {
		t.Errorf("after a load, the key goes on with %v", got)
	}
}

func TestOrderLooksLessFarWhileMemoryIsTight(t *testing.T) {
	log := slices.Repeat([]keyedRecord{{key: 1}}, 20_000)
	log[len(log)-1].key = 2
	m := newKeyedModel(t, 0, log)

	m.set.Tight = true
	if got := m.take(10); !slices.Equal(got, []int64{0}) || !m.p.ProgressAt(0).Stalled {
		t.Fatalf("delivered %v", got)
	}

	m.set.Tight = false
	if got := m.take(10); !slices.Equal(got, []int64{19_999}) {
		t.Errorf("with room again, delivered %v", got)
	}
}

func TestOrderOutlastsAMove(t *testing.T) {
	const waiting = 3 * UnfinishedMax // more than the runs may be
	m, _ := blockedBeside(t, waiting)

	whole := m.p.Whole()
	m.p, m.journal = NewPartition(Progress{TP: whole.TP}, 1), Replay{}
	m.p.Isolate(true)
	m.log[0] = keyedRecord{key: 1}
	for done := range slices.Chunk(whole.Done, 8192) {
		if !m.p.Continue(Progress{Done: done}) {
			t.Fatal("the state has no room")
		}
		m.settle()
	}
	m.load()
	m.checkProgress()

	for want := int64(0); want < 6; want += 2 {
		got := m.fetch(10)
		if !slices.Equal(got, []int64{want}) {
			t.Fatalf("delivered %v, want %d", got, want)
		}
		m.accept(got...)
	}
}

func TestLoadNoticesALostPageOfHeldRecords(t *testing.T) {
	m, _ := blockedBeside(t, 1000)

	page := Key{Type: KeyPage, TP: m.p.TP, Serial: m.p.Pages()[1]}
	if err := m.journal.Add(page.Encode(), nil); err != nil {
		t.Fatal(err)
	}

	if g := m.journal.Groups()[0]; len(g.Lost) != 1 || len(g.Partitions) != 0 {
		t.Errorf("the records of the page pass for done: %+v", g)
	}
}
