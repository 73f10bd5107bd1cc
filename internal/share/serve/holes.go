package serve

import (
	"sekali/batch"
	"sekali/internal/share"
)

// holesMax bounds the Holes of one outline. Further ones are finished without being counted.
const holesMax = 4096

// holes collects the offsets of an outline that compaction has emptied of whole batches. Those within a batch are
// granted, and come back from the worker as gaps.
type holes struct{ list []share.Span }

// note takes the next batch of a read that has come as far as next. h may be nil.
func (h *holes) note(next int64, v batch.View) {
	if h == nil {
		return
	}

	end := v.BaseOffset()
	if v.Count() == 0 && !v.Attrs().Control() { // it was kept for its producer's sake
		end = v.LastOffset() + 1
	}

	switch n := len(h.list) - 1; {
	case end <= next:
	case n >= 0 && h.list[n].Last+1 == next:
		h.list[n].Last = end - 1
	case len(h.list) < holesMax:
		h.list = append(h.list, share.Span{First: next, Last: end - 1})
	}
}
