package share

import (
	"slices"
	"testing"
)

// survey checks that one comes to an end, and that the first undelivered record then has its turn.
func (m *keyedModel) survey() {
	end := int64(len(m.log))
	for calls := 0; ; calls++ {
		if calls > 2*len(m.log) {
			m.Fatal("the outlines lead nowhere")
		}

		m.p.Trim(m.logStart)
		next := m.p.Survey(end, &m.set)
		m.settle()
		if next < 0 {
			break
		}
		m.p.LearnKeyed(m.outlineFrom(next))
	}
	if !m.set.Ordered {
		return
	}

	if m.p.LacksKeys() {
		m.Fatal("keys are still lacking")
	}
	blind := slices.ContainsFunc(m.log[:m.logStart], func(r keyedRecord) bool { return r.state == acquired })
	if first := m.p.end; first < end && !blind && !m.deliverable()[first] {
		m.Fatalf("the survey has stopped at offset %d: %+v", first, m.log[first])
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
	if work := m.p.DueWork(m.set.Wall); work.Begun >= 0 || work.SinceMs == 0 || !m.p.NeedsKeys() {
		t.Errorf("the due work is %+v, and keys are needed: %v", work, m.p.NeedsKeys())
	}
}

func TestKeysAreNeededAgainOnceMemoryIsNotTight(t *testing.T) {
	m := newKeyedModel(t, 0, slices.Repeat([]keyedRecord{{key: 1}}, 20_000))
	m.delay(60_000, m.fetch(10)...)
	m.load()

	m.set.Tight = true
	for next := m.p.Survey(0, &m.set); next >= 0; next = m.p.Survey(0, &m.set) {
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
