package workload

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Range is the offsets of a partition from First to Last, both included.
type Range struct {
	Topic       string
	Partition   int32
	First, Last int64
}

func covered(at place, by []Range) bool {
	return slices.ContainsFunc(by, func(r Range) bool {
		return at.partition == partition{r.Topic, r.Partition} && r.First <= at.offset && at.offset <= r.Last
	})
}

// Excuse lets Verify accept that records in these ranges are missing, because their loss was ordered.
func (w *Workload) Excuse(ranges ...Range) {
	w.history.mu.Lock()
	defer w.history.mu.Unlock()
	w.history.excused = append(w.history.excused, ranges...)
}

// forgetExcused drops the missing records that were excused, or that a later one of their key has superseded. Their
// transactions can no longer be judged.
func (h *history) forgetExcused(logs map[partition][]*kgo.Record, stored map[string]place) {
	newest := map[string]int64{}
	for _, r := range logs[partition{Balances, 0}] {
		newest[string(r.Key)] = r.Offset
	}
	gone := map[string]bool{}
	for at, name := range h.seen {
		_, read := logs[at.partition]
		_, found := stored[name]
		key, shared := h.sharedKeys[name]
		if read && !found && (covered(at, h.excused) || shared && newest[key] > at.offset) {
			gone[name] = true
			delete(h.seen, at)
			delete(h.acked, name)
		}
	}
	h.transactions = slices.DeleteFunc(h.transactions, func(t *transaction) bool {
		return slices.ContainsFunc(t.keys, func(name string) bool { return gone[name] })
	})
}

// Mark is what the cluster owed at one moment.
type Mark struct {
	seen      map[place]string
	committed map[position]int64
	invoiced  map[string]bool
}

// Mark notes the present moment for GoBack. No client may run.
func (w *Workload) Mark() Mark {
	h := w.history
	return Mark{maps.Clone(h.seen), maps.Clone(h.committed), maps.Clone(h.invoiced)}
}

// GoBack releases the cluster from what it has acknowledged since the mark, except for the records in kept. What it
// still has of the rest must be whole and be there once. No client may run.
func (w *Workload) GoBack(m Mark, kept ...Range) {
	h := w.history
	h.committed, h.invoiced = maps.Clone(m.committed), maps.Clone(m.invoiced)
	later := map[string]bool{}
	for at, name := range h.seen {
		if _, before := m.seen[at]; before {
			continue
		}
		if later[name] = true; !covered(at, kept) {
			delete(h.seen, at)
			delete(h.acked, name)
		}
	}
	if len(kept) > 0 { // they may be only a part of a transaction
		h.transactions = slices.DeleteFunc(h.transactions, func(t *transaction) bool { return later[t.keys[0]] })
	}
}
