package serve

import (
	"context"

	"sekali/batch"
	"sekali/internal/storage/plog"
)

// NextRecord returns the first offset, from the given one on, at which a reader of committed records gets one. If it
// finds none below the limit, it returns how far it has looked and false.
func NextRecord(ctx context.Context, log Log, from, limit int64) (offset int64, found bool, err error) {
	first := firstRecord{from: from}
	visit := func(v batch.View) bool { return !first.findIn(v) }

	for offset = from; offset < limit && ctx.Err() == nil; {
		in := plog.ReadIn{From: offset, BytesMax: outlineBytes, Committed: true}
		next, _, err := scan(ctx, log, in, visit, nil)
		if first.found {
			return first.offset, true, nil
		}
		if err != nil || next == offset {
			return offset, false, err
		}
		offset = next
	}
	return offset, false, nil
}

// firstRecord is the search for the first record from an offset on. A batch may lack its last records, after
// compaction or if they were duplicates.
type firstRecord struct {
	from   int64
	base   int64 // the first offset of the present batch
	offset int64
	found  bool
}

// findIn reports whether a batch has that record. One that cannot be decoded may have it anywhere.
func (f *firstRecord) findIn(v batch.View) bool {
	f.base = v.BaseOffset()

	complete := int64(v.Count()) > v.LastOffset()-f.base
	if !complete {
		if _, err := v.Validate(batch.Limits{Deep: true, Stored: true}.Observed(f)); err == nil {
			return f.found
		}
	}

	f.offset, f.found = max(f.base, f.from), true
	return true
}

// Observe implements batch.Observer.
func (f *firstRecord) Observe(delta int32, _, _ []byte, _ batch.Headers) {
	if offset := f.base + int64(delta); !f.found && offset >= f.from {
		f.offset, f.found = offset, true
	}
}
