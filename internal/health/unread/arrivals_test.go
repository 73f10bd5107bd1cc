package unread

import (
	"testing"
	"time"

	"sekali/internal/storage/store"
)

const day = 24 * time.Hour

func TestThinnedSamplesNeverShortenAWait(t *testing.T) {
	const polls = int64(day / pollEvery) // a record arrives just after each
	var samples endSamples
	for end := range polls {
		samples = samples.with(endSample{end, time.Duration(end) * pollEvery})
	}
	samples = samples.with(endSample{3, day}) // of a leader that has just started

	if len(samples) > 70 {
		t.Errorf("a day leaves %d samples", len(samples))
	}
	for offset := range polls {
		want := day - time.Duration(offset)*pollEvery
		if got := samples.waited(offset, 9*day, day); got < want || got > want+want/4 {
			t.Fatalf("offset %d has waited %v, want %v", offset, got, want)
		}
	}
}

func TestUsedRetention(t *testing.T) {
	for name, k := range map[string]struct {
		deletes, compacts bool
		age, waited       time.Duration
		want              float64
	}{
		"current timestamps":   {true, false, 2 * day, 2 * day, 0.25},
		"a backfill has a day": {true, false, 90 * day, day / 2, 0.5},
		"tombstones":           {false, true, 90 * day, day, 0.5},
		"both policies":        {true, true, day, day, 0.5},
	} {
		p := partition{topic: new(store.Topic)}
		c := &p.topic.Config
		c.Delete, c.RetainMs, c.RetainBytes = k.deletes, 8*day.Milliseconds(), -1
		c.Compact, c.DeleteHorizonMs = k.compacts, 2*day.Milliseconds()

		if got := p.used(0, k.age, k.waited); got != k.want {
			t.Errorf("%s: %v, want %v", name, got, k.want)
		}
	}
}
