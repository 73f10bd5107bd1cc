package share

import (
	"slices"
	"testing"
)

// A move sets scattered records aside before their headers are read. Here one of them is scheduled, and has its turn
// while another record of its batch is still locked.
func TestHeldRecordKeepsItsDueTime(t *testing.T) {
	log := []keyedRecord{{key: 1}, {key: 1, notBefore: 5000}, {key: 2}}
	var finished []Span
	for range undeliveredRunsMax {
		at := int64(len(log))
		finished = append(finished, Span{First: at, Last: at})
		log = append(log, keyedRecord{void: true}, keyedRecord{key: 2})
	}

	m := newKeyedModel(t, 0, log)
	m.p.Continue(Progress{Done: finished})
	m.settle()

	if got := m.fetch(10); !slices.Equal(got, []int64{0, 2}) {
		t.Fatalf("delivered %v", got)
	}

	m.accept(0)
	if got := m.take(10); len(got) > 0 {
		t.Errorf("delivered %v before the due time", got)
	}

	m.set.Wall = 5000
	if got := m.take(10); !slices.Equal(got, []int64{1}) {
		t.Errorf("delivered %v at the due time", got)
	}
}

func TestHeldRecordThatCompactionTakesIsDropped(t *testing.T) {
	m := newKeyedModel(t, 0, []keyedRecord{{key: 1}, {key: 1}, {key: 1}})
	m.set.Holds = true
	m.fetch(10)
	m.load()

	m.log[1].void = true
	m.p.Compact(Compacted{On: true, Below: 2}, []Span{{First: 1, Last: 1}}, &m.set)
	m.accept(0)

	got := m.fetch(10)
	if dropped := m.p.Progress().Dropped; dropped != 1 || !slices.Equal(got, []int64{2}) {
		t.Errorf("dropped %d records, and delivered %v", dropped, got)
	}
}
