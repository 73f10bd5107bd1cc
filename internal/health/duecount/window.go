package duecount

import (
	"slices"

	"sekali/internal/share"
)

// stretch is records with consecutive offsets that are alike.
type stretch struct {
	first, records int64
	key            share.KeyHash // NoKey unless the queue is ordered
	due            int64         // 0 if they were due when they were read
}

func (s stretch) end() int64 { return s.first + s.records }

// appendStretch adds s, or extends the last stretch by it.
func appendStretch(all []stretch, s stretch) []stretch {
	if n := len(all) - 1; n >= 0 && all[n].end() == s.first && all[n].key == s.key && all[n].due == s.due {
		all[n].records += s.records
		return all
	}
	return append(all, s)
}

// window is the part of a tail that has been read. Offsets between its stretches have no record.
type window struct {
	first, end int64
	stretches  []stretch
}

// moveTo lets the window begin where the tail does now. After a reset to an earlier offset it is empty.
func (w *window) moveTo(first int64) {
	if first < w.first || first >= w.end {
		*w = window{first: first, end: first}
		return
	}

	w.first = first
	w.stretches = slices.DeleteFunc(w.stretches, func(s stretch) bool { return s.end() <= first })
	if len(w.stretches) > 0 && w.stretches[0].first < first {
		s := &w.stretches[0]
		s.first, s.records = first, s.end()-first
	}
}

// windowKey has all that a window's content depends on.
type windowKey struct {
	topic     [16]byte
	partition int32
	ordered   bool
}

func keyOf(q *Queue, t *Tail) windowKey { return windowKey{t.TopicID, t.Partition, q.Ordered} }

// windows are those of one queue.
type windows map[windowKey]*window

// movedTo returns a window for each of the queue's tails.
func (all windows) movedTo(q *Queue) windows {
	moved := windows{}
	for _, t := range q.Tails {
		key := keyOf(q, &t)
		w := all[key]
		if w == nil || w.end > t.End { // the second is a log that has lost records
			w = &window{}
		}

		w.moveTo(t.Offset)
		moved[key] = w
	}
	return moved
}

func (all windows) stretches() (n int) {
	for _, w := range all {
		n += len(w.stretches)
	}
	return n
}
