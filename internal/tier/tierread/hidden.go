package tierread

// An index counts markers and aborted records as records, so only a download shows that a read with SkipMarkers finds
// nothing in a chunk. The reader remembers that. Otherwise the read would need two downloads at once, which a full
// cache never has.

const hiddenMax = 4096

// position is an offset at which the read of a chunk begins.
type position struct {
	chunk     string
	offset    int64
	committed bool // the read hides aborted batches too
}

func (r *Reader) noteHidden(from position, next int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.hidden == nil || len(r.hidden) == hiddenMax {
		r.hidden = map[position]int64{}
	}
	r.hidden[from] = next
}

// pastHidden returns the offset behind the hidden batches that are known to come next.
func (r *Reader) pastHidden(from position) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.hidden[from] > from.offset {
		from.offset = r.hidden[from]
	}
	return from.offset
}
