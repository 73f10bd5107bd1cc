package dates

import (
	"context"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/front"
)

// blockedPagesMax bounds one read through a large open transaction. The next read goes on from there.
const blockedPagesMax = 64

// NewBlocked returns a Reader of the committed records that lie behind an open transaction, which no reader of
// committed records is given. The End of its asks is the high watermark. SeenMs stays set while a part of the log is
// unread, so only Recall tells that there is a record.
func NewBlocked(source Source, clk clock.Clock) *Reader {
	r := New(source, clk)
	r.blocked = true
	return r
}

// openTxns has, by producer id, the first record of each transaction whose marker has not been read yet.
type openTxns map[int64]result

// readBlocked goes on with the search of an entry. The first read is small: most transactions end before the second.
func (r *Reader) readBlocked(e *entry, from front.Position, options front.ReadOptions) (got result) {
	ctx, cancel := clock.WithTimeout(context.Background(), r.clk, readMax)
	defer cancel()

	pages := 1
	if e.open == nil {
		e.open = openTxns{}
	} else {
		pages, options.MaxBytes = blockedPagesMax, moreBytes
	}
	options.Uncommitted = true

	see := func(v batch.View) {
		if !got.found {
			got = e.open.see(v, from.Offset)
		}
	}

	for i := range pages {
		page, err := r.source.Lend(ctx, from, options, front.Borrower{Batch: see})
		if err != nil && i == 0 {
			return result{err: err}
		}
		if err != nil { // the pages before have changed e.open, so they must not be read again
			break
		}

		from = page.Next
		got.next, got.unread = from.Offset, from.Offset < page.End
		if got.found || !got.unread {
			break
		}
	}
	return got
}

// see takes in the next batch, and returns the record from the offset from on that it proves to be committed, if any.
func (open openTxns) see(v batch.View, from int64) result {
	pid, _ := v.Producer()
	first, begun := open[pid]

	if v.Attrs().Control() {
		marker, err := batch.ParseMarker(v)
		if err != nil {
			return result{}
		}

		delete(open, pid)
		first.found = begun && marker.Commit
		return first
	}
	if v.Count() == 0 || v.GivenUp() {
		return result{}
	}

	record := result{found: true, first: max(v.BaseOffset(), from), ms: max(v.Time(batch.Record{}), 0)}
	if !v.Attrs().Transactional() {
		return record
	}
	if !begun {
		open[pid] = record
	}
	return result{}
}
