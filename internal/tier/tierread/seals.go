package tierread

// An index counts a mirror's seal as a record, so only a download shows that a read with SkipSeals finds nothing in a
// chunk. The reader remembers that. Otherwise the read would need two downloads at once, which a full cache never has.

const sealsMax = 4096

// position is an offset at which the read of a chunk begins.
type position struct {
	chunk  string
	offset int64
}

func (r *Reader) noteSeals(from position, next int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.seals == nil || len(r.seals) == sealsMax {
		r.seals = map[position]int64{}
	}
	r.seals[from] = next
}

// pastSeals returns the offset behind the seals that are known to come next.
func (r *Reader) pastSeals(from position) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.seals[from] > from.offset {
		from.offset = r.seals[from]
	}
	return from.offset
}
