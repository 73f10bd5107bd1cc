package share

import "testing"

// compareDueWork checks that the partition names due work if the model has any, and never a record that still waits.
func (m *timedModel) compareDueWork() {
	work := m.p.ProgressAt(m.set.Wall).Due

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

		work, want := m.p.ProgressAt(m.set.Wall).Due, m.set.Wall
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
