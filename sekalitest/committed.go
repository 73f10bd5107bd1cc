package sekalitest

import (
	"context"

	"sekali"
	"sekali/batch"
	"sekali/internal/front"
)

// committed returns the committed records from a position up to an offset, also those behind an open transaction.
func committed(ctx context.Context, c front.Caller, at front.Position, end int64) (all []sekali.Stored, _ error) {
	hidden, err := uncommitted(ctx, c, at, end)
	if err != nil {
		return nil, err
	}

	for at.Offset < end {
		page, err := c.Read(ctx, at, front.ReadOptions{Uncommitted: true, Wait: pollEvery})
		if err != nil {
			return nil, err
		}

		for _, r := range page.Records {
			if r.At.Offset < end && !hidden[r.At.Offset] {
				all = append(all, stored(r))
			}
		}
		at = page.Next
	}
	return all, nil
}

// uncommitted returns the offsets from a position up to end whose transactions are aborted, or still open there.
func uncommitted(ctx context.Context, c front.Caller, at front.Position, end int64) (map[int64]bool, error) {
	hidden := map[int64]bool{}
	open := map[int64][]int64{} // the offsets of each producer since its last marker

	note := func(v batch.View) {
		pid, _ := v.Producer()
		switch {
		case v.BaseOffset() >= end:
		case v.Attrs().Control():
			if m, err := batch.ParseMarker(v); err == nil && m.Commit {
				for _, offset := range open[pid] {
					delete(hidden, offset)
				}
			}
			delete(open, pid)
		case v.Attrs().Transactional():
			for offset := v.BaseOffset(); offset <= v.LastOffset(); offset++ {
				hidden[offset] = true
				open[pid] = append(open[pid], offset)
			}
		}
	}

	for at.Offset < end {
		page, err := c.Lend(ctx, at, front.ReadOptions{Uncommitted: true, Wait: pollEvery}, front.Borrower{Batch: note})
		if err != nil {
			return nil, err
		}
		at = page.Next
	}
	return hidden, nil
}
