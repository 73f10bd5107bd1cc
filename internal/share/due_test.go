package share

import (
	"slices"
	"testing"
	"time"
)

// compareDueWork checks that the partition names due work if the model has any, and never a record that still waits.
func (m *timedModel) compareDueWork() {
	work := m.p.DueWork(m.set.Wall, false)

	var anyReady, sinceIsReal bool
	for _, f := range m.fates[:min(work.Undelivered, int64(len(m.fates)))] {
		ready := !f.done && !f.locked && f.due <= m.set.Wall
		anyReady = anyReady || ready

		isSince := f.due == work.SinceMs || f.due == work.SinceMs+1 // the model dates a redrive a millisecond late
		sinceIsReal = sinceIsReal || (ready && isSince)
	}

	if anyReady && work.SinceMs == 0 && work.Begun < 0 {
		m.Fatalf("%+v misses a due record", work)
	}
	if work.SinceMs > 0 && !sinceIsReal {
		m.Fatalf("%+v names a time at which no record is due", work)
	}

	if work.Begun < 0 {
		return
	}
	if f := m.fates[work.Begun]; f.done || (!f.locked && f.due > m.set.Wall) {
		m.Fatalf("%+v names a record that is not due: %+v", work, f)
	}
}

// A fetch makes more records available than it takes. The others stay due since their delays ended, and not since
// they were written.
func TestARecordThatAFetchLeavesStaysDueSinceItsTime(t *testing.T) {
	for seed := range uint64(20) {
		m := newTimedModel(t, seed)
		began := m.set.Wall
		for range 10 {
			m.fetch()
			m.settle()
		}

		m.set.Wall += 60_000
		m.fetch()

		work, want := m.p.DueWork(m.set.Wall, false), m.set.Wall
		for _, f := range m.fates[:work.Undelivered] {
			if !f.locked && f.due > began {
				want = min(want, f.due)
			}
		}
		if work.SinceMs != want {
			t.Errorf("seed %d: %+v, want due since %d", seed, work, want)
		}
	}
}

// delayedUntil is the end of the latest delay that followed a delivery, or 0.
func (r *keyedRecord) delayedUntil() int64 {
	if r.due > atOnce {
		return r.due
	}
	return r.ripe
}

// checkDueWork checks that the partition overlooks no record whose turn has come, and dates no retry that has had a
// delay by its timestamp.
func (m *keyedModel) checkDueWork() {
	work := m.p.DueWork(m.set.Wall, false)

	next := int64(slices.Index(m.deliverable(), true))
	if 0 <= next && next < work.Undelivered && work.SinceMs == 0 && work.Begun < 0 {
		m.Fatalf("%+v misses offset %d: %+v", work, next, m.log[next])
	}
	keyKnown := m.p.order != nil && work.Begun < m.p.horizon()
	if work.Begun >= 0 && keyKnown && m.waitsBehindADelay(int(work.Begun)) {
		m.Fatalf("%+v names a record that waits for its key: %+v", work, m.log[work.Begun])
	}
	if work.Begun >= 0 && m.log[work.Begun].delayedUntil() > 0 {
		m.Fatalf("%+v forgets the delay of %+v", work, m.log[work.Begun])
	}

	isSince := func(r keyedRecord) bool {
		return r.state == available && (r.delayedUntil() == work.SinceMs || r.notBefore == work.SinceMs)
	}
	if work.SinceMs > 0 && !slices.ContainsFunc(m.log, isSince) {
		m.Fatalf("%+v names a time since which no record is due", work)
	}
}

// waitsBehindADelay reports whether the first record with the key of an available one is delayed or has its letter.
func (m *keyedModel) waitsBehindADelay(offset int) bool {
	r := m.log[offset]
	if !m.set.Ordered || r.key == NoKey || r.state != available {
		return false
	}

	for at, first := range m.log[:offset] {
		if first.key == r.key && m.holds(at) {
			return first.state == available && first.due > m.set.Wall
		}
	}
	return false
}

func (m *keyedModel) wantDue(when string, sinceMs, begun int64) {
	m.Helper()
	work := m.p.DueWork(m.set.Wall, false)
	if work.SinceMs != sinceMs || work.Begun != begun {
		m.Errorf("%s: %+v, want SinceMs %d and Begun %d", when, work, sinceMs, begun)
	}
}

// delay gives locked records back, and returns when they are due.
func (m *keyedModel) delay(ms int64, offsets ...int64) int64 {
	due := m.set.after(time.Duration(ms) * time.Millisecond)
	for _, at := range offsets {
		m.acknowledge(at, Release, Remark{DelayMs: ms, HasDelay: true})
		m.log[at].state, m.log[at].due = available, due
	}
	m.settle()
	return due
}

func TestAHeldRecordIsDueOnceItHasItsTurn(t *testing.T) {
	m := newKeyedModel(t, 0, []keyedRecord{{key: 1}, {key: 1}, {key: 1}})
	due := m.delay(60_000, m.fetch(10)...)
	m.wantDue("behind a delayed record", 0, -1)

	m.load()
	m.wantDue("without the keys", 0, 1)

	m.set.Wall = due
	m.accept(m.fetch(10)...)
	m.wantDue("after the last worker has left", 0, 1)

	m.load()
	m.wantDue("after a load", 0, 1)
}

func TestARetryStaysDueSinceTheEndOfItsDelay(t *testing.T) {
	for _, ordered := range []bool{false, true} {
		log := make([]keyedRecord, 2*waitingRecordsMax) // so many go to the shelf
		for i := range log {
			log[i].key = KeyHash(1 + i)
		}
		m := newKeyedModel(t, 0, log)
		m.set.Ordered, m.set.Window = ordered, int64(len(log))

		due := m.delay(3_600_000, m.fetch(int64(len(log)))...)
		m.set.Wall = due + 5000
		taken := m.fetch(1)
		m.wantDue("left by a fetch", due, -1)

		m.delay(0, taken...)
		m.wantDue("given back at once", due, -1)

		m.load()
		m.wantDue("after a load", due, -1)
	}
}

func TestALockedRetryKeepsTheEndOfItsDelayThroughALoad(t *testing.T) {
	for _, delayMs := range []int64{0, 3_600_000} {
		m := newKeyedModel(t, 0, []keyedRecord{{key: 1}})
		due := m.delay(delayMs, m.fetch(1)...)
		m.set.Wall += 2 * delayMs
		taken := m.fetch(1)

		m.load()
		m.delay(0, taken...)
		if delayMs == 0 {
			m.wantDue("without a delay", 0, 0)
		} else {
			m.wantDue("with a delay", due, -1)
		}
	}
}

func TestHeldRetriesKeepTheEndsOfTheirDelaysThroughALoad(t *testing.T) {
	log := make([]keyedRecord, 4*chunkSpans)
	for i := range log {
		log[i].key = KeyHash(1 + i)
	}
	m := newKeyedModel(t, 0, log)

	var due []int64
	for _, at := range m.fetch(int64(len(log))) {
		due = append(due, m.delay(1000*(1+at), at))
	}
	m.set.Wall += 3_600_000

	for next := 0; next < len(log); next += chunkSpans / 2 {
		m.accept(m.fetch(chunkSpans/2 - 1)...)
		m.load()
		m.wantDue("after a load", due[next+chunkSpans/2-1], -1)
		m.accept(m.fetch(1)...)
	}

	if len(m.journal.last) != 1 {
		t.Errorf("beside the state, the journal still has %v", m.journal.Groups()[0].Pages)
	}
}

func TestAKeptRecordIsDueSinceTheEndOfItsRest(t *testing.T) {
	for _, load := range []bool{false, true} {
		m := newKeyedModel(t, 0, []keyedRecord{{key: 1}})
		m.set.DeadTopic, m.set.DeliveryLimit = "", 1
		m.acknowledge(m.fetch(1)[0], Release, Remark{})
		m.settle()
		m.wantDue("while it rests", 0, -1)
		if counted := m.p.DueWork(m.set.Wall, false).Records; counted != 0 {
			t.Errorf("while it rests, %d records are due", counted)
		}

		m.set.Wall += 3_600_000
		if load {
			m.load()
		} else {
			m.p.Expire(time.Hour, &m.set)
			m.settle()
		}
		ended := m.set.Wall

		m.set.Wall += 5000
		m.load()
		m.wantDue("after its rest", ended, -1)
	}
}

func TestADueRetryDoesNotWaitAgainAfterTheClockWentBack(t *testing.T) {
	m := newKeyedModel(t, 0, []keyedRecord{{key: 1}})
	m.set.Wall = m.delay(3_600_000, m.fetch(1)...)
	m.delay(0, m.fetch(1)...)

	m.set.Wall -= 1_000_000
	m.load()
	if got := m.fetch(1); len(got) != 1 {
		t.Errorf("delivered %v", got)
	}
}

func TestRetriesThatAreGivenUpJoinWhateverTheirDelaysWere(t *testing.T) {
	m := newKeyedModel(t, 0, make([]keyedRecord, 10))
	for _, at := range m.fetch(10) {
		m.delay(1000*(1+at), at)
	}

	m.set.Wall += 60_000
	for _, at := range m.fetch(10) {
		m.acknowledge(at, Reject, Remark{})
	}
	m.settle()

	if dead := m.p.Dead(); len(dead) != 1 || dead[0].Len() != 10 {
		t.Errorf("the dead records are %v", dead)
	}
}
