package share

import (
	"maps"
	"slices"
	"testing"
)

// survey checks that one comes to an end, and that the due work is exact then.
func (m *keyedModel) survey() {
	m.p.Ripen(&m.set)
	for calls := 0; ; calls++ {
		if calls > 2*len(m.log) {
			m.Fatal("the outlines lead nowhere")
		}

		m.p.Trim(m.logStart)
		next := m.p.Survey(&m.set)
		m.settle()
		if next < 0 {
			break
		}
		m.p.LearnKeyed(m.outlineFrom(next))
	}

	if m.set.Ordered && !m.p.HasKeys() {
		m.Fatal("keys are still lacking")
	}
	m.checkDueRecords()
}

// checkDueRecords needs all keys.
func (m *keyedModel) checkDueRecords() {
	// The key of a deleted record that a worker has cannot be read.
	if slices.ContainsFunc(m.log[:m.logStart], func(r keyedRecord) bool { return r.state == acquired }) {
		return
	}

	work, deliverable := m.p.DueWork(m.set.Wall, m.set.Ordered), m.deliverable()
	records, held := int64(0), map[KeyHash]bool{}
	for i, r := range m.log[:min(work.Undelivered, int64(len(m.log)))] {
		if deliverable[i] || r.state == acquired {
			records++
		}
		if m.set.Ordered && r.key != NoKey && m.holds(i) {
			held[r.key] = true
		}
	}

	slices.Sort(work.HeldKeys)
	if want := slices.Sorted(maps.Keys(held)); work.Records != records || !slices.Equal(work.HeldKeys, want) {
		m.Fatalf("%+v, want %d records and the keys %v", work, records, want)
	}
}

// A move of a queue leaves more unfinished batches than the outline keeps.
func TestASurveyEndsBehindManyBatchesWhoseFirstHasItsTurn(t *testing.T) {
	const unfinished = 2 * UnfinishedMax
	log := slices.Repeat([]keyedRecord{{key: 1}}, unfinished+1)
	log[unfinished].state = done

	m := newKeyedModel(t, 0, log)
	m.batch, m.outline = 1, OutlineMax/2
	m.p.Continue(Progress{Done: []Span{{First: unfinished, Last: unfinished}}})
	m.survey()
	m.wantDue("after a survey", 0, 0)
}

func TestARedriveLeavesTheKeysOfLaterRecordsKnown(t *testing.T) {
	m := newKeyedModel(t, 0, []keyedRecord{{key: 1}, {key: 2}, {key: 2}})
	m.set.PassLetters = true
	m.fetch(10)
	m.delay(60_000, 1)
	m.acknowledge(0, Reject, Remark{})
	m.p.Letter(m.receipt(0))
	m.settle()

	m.p.Redrive(m.receipt(0), false, &m.set)
	m.set.Wall += 100
	m.settle()
	if work := m.p.DueWork(m.set.Wall, false); work.Begun >= 0 || work.SinceMs == 0 || !m.p.NeedsKeys() {
		t.Errorf("the due work is %+v, and keys are needed: %v", work, m.p.NeedsKeys())
	}
}

func TestKeysAreNeededAgainOnceMemoryIsNotTight(t *testing.T) {
	m := newKeyedModel(t, 0, slices.Repeat([]keyedRecord{{key: 1}}, 20_000))
	m.delay(60_000, m.fetch(10)...)
	m.load()

	m.set.Tight = true
	for next := m.p.Survey(&m.set); next >= 0; next = m.p.Survey(&m.set) {
		m.p.LearnKeyed(m.outlineFrom(next))
	}
	if m.settle(); m.p.NeedsKeys() {
		t.Fatal("keys are needed beyond the look-ahead")
	}

	m.set.Tight = false
	if m.settle(); !m.p.NeedsKeys() {
		t.Fatal("with room again, no keys are needed")
	}
	m.survey()
	m.wantDue("with all keys", 0, -1)
}

func TestAScheduledRecordIsDueOnlyOnceItsKeyIsKnown(t *testing.T) {
	m := newKeyedModel(t, 0, []keyedRecord{{key: 1}, {key: 1}, {key: 2}})
	m.log[1].notBefore, m.log[2].notBefore = m.set.Wall+100, m.set.Wall+100
	m.delay(60_000, m.fetch(10)...)

	m.set.Wall += 100
	for _, step := range []func(){func() {}, func() { m.p.Ripen(&m.set) }} {
		step()
		if work := m.p.DueWork(m.set.Wall, true); work.Records > 0 || work.SinceMs > 0 || work.Begun >= 0 {
			t.Errorf("before the survey, the due work is %+v", work)
		}
	}

	m.survey()
	if work := m.p.DueWork(m.set.Wall, true); work.Records != 1 {
		t.Errorf("after the survey, the due work is %+v", work)
	}
}

// The last outline of a fetch takes a queue beyond its look-ahead.
func TestAStalledQueueHasAllItsKeysAfterALoad(t *testing.T) {
	m := newKeyedModel(t, 0, slices.Repeat([]keyedRecord{{key: 1}}, 2*tightLookAhead))
	m.set.Tight, m.batch, m.outline = true, 1, 200
	m.delay(60_000, m.fetch(10)...)
	m.load()

	m.outline = 10
	m.survey()
	m.wantDue("after a survey", 0, -1)
}

func TestARepeatedPieceLeavesTheRecordsThatASurveyHasSetAside(t *testing.T) {
	m := newKeyedModel(t, 0, slices.Repeat([]keyedRecord{{key: 1}}, 2*waitingRecordsMax))
	piece := Progress{Waiting: []Waiting{{Span: Span{Last: int64(len(m.log)) - 1}, Due: m.set.Wall}}}

	for range 2 {
		m.p.Continue(piece)
		m.settle()
		m.survey()
	}
	if at := m.p.Progress(); at.Unlisted != 0 {
		t.Errorf("the progress is %+v", at)
	}
}
