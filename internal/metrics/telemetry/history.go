package telemetry

import "time"

// History is records a second in each of the last Steps complete steps, the oldest first.
type History struct {
	Stored, Dropped, Rejected [Steps]float32
	Retries, Errors           [Steps]float32 // as pushed; known only where Reported
	Reported                  [Steps]bool

	// BeforeStart is how much of the history lies before its node's start, and is empty for that reason.
	BeforeStart time.Duration
}

// Add adds the history of other producers, or of the same on another node.
func (h *History) Add(o *History) {
	for i := range Steps {
		h.Stored[i] += o.Stored[i]
		h.Dropped[i] += o.Dropped[i]
		h.Rejected[i] += o.Rejected[i]
		h.Retries[i] += o.Retries[i]
		h.Errors[i] += o.Errors[i]
		h.Reported[i] = h.Reported[i] || o.Reported[i]
	}
}

// Everybody is the key of the sum of all histories.
const Everybody Key = "all"

// Histories returns the history of each key that the table has.
func (t *Table) Histories(keys []Key) map[Key]*History {
	out := map[Key]*History{}
	t.mu.Lock()
	defer t.mu.Unlock()

	first := stepOf(t.clk.Mono()) - Steps
	for _, key := range keys {
		h := &History{BeforeStart: max(Steps*Step-(t.clk.Mono()-t.began), 0)}
		switch r := t.rows[key]; {
		case r != nil:
			t.addHistory(h, r, first)
		case key == Everybody:
			for _, r := range t.rows {
				t.addHistory(h, r, first)
			}
		default:
			continue
		}
		out[key] = h
	}
	return out
}

// addHistory adds a row to h, which begins at step first. A pushed rate holds until the next push, while it is fresh.
func (t *Table) addHistory(h *History, r *row, first int32) {
	const seconds = float32(Step / 1e9)
	next := Steps // the index of the next push
	for i := len(r.samples) - 1; i >= 0; i-- {
		s := &r.samples[i]
		at := int(s.step - first)
		if at >= 0 && at < Steps {
			h.Stored[at] += float32(s.stored) / seconds
			h.Dropped[at] += (float32(s.bySequence) + float32(s.byID)) / seconds
			h.Rejected[at] += float32(s.fails) / seconds
		}

		if !s.pushed {
			continue
		}
		for j := max(at, 0); j < min(next, at+int(t.freshFor()/Step)); j++ {
			h.Retries[j] += s.retries
			h.Errors[j] += s.errors
			h.Reported[j] = true
		}
		next = at
	}
}
