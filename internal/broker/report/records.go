package report

import (
	"context"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/web/console"
)

// recordsWait is how long a page of records waits for the bucket. A download goes on for the next visit.
const recordsWait = 1500 * time.Millisecond

func (s *Reporter) records(l *plog.Log, q *console.RecordQuery) *console.RecordPage {
	ctx, cancel := clock.WithTimeout(context.Background(), s.clk, recordsWait)
	defer cancel()
	read := func(in plog.ReadIn, out *plog.Fetch) error { return s.core.Whole(l).Read(ctx, in, out) }
	return console.ReadRecords(l, read, q)
}
