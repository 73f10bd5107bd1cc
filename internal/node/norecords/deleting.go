package norecords

import (
	"context"
	"slices"
	"time"

	"sekali/batch"
	"sekali/index"
	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/tier/whole"
)

// readWait bounds the search for the last record, which may wait for a bucket.
const readWait = 2 * time.Second

// StandInTime is the largest timestamp of a mirror's filler or seal that stands for offsets among which its source had
// deleted a record. Such a batch counts as records, or the copy would hide the loss of a group that stands there.
const StandInTime = 1

func isStandIn(v batch.View) bool {
	return v.MaxTime() == StandInTime && (v.Count() == 0 || plog.IsSeal(v))
}

// Deleting stores the span that ends at an offset, before the leader makes that its log start. It takes one read and
// no write if a record comes just before.
//
// A failure does not stop the deletion, which a full disk may need. What cannot be read counts as records.
func (t *Table) Deleting(log whole.Log, below int64) {
	ctx, cancel := clock.WithTimeout(context.Background(), t.notes.Clock, readWait)
	defer cancel()

	from, start := below, log.Offsets().Start
	for from > start && ctx.Err() == nil {
		earlier := stepBack(ctx, log, from)
		if earlier == from {
			break
		}
		from = earlier
	}

	if from < below {
		key := keyOf(plog.Tiered(log.Local).Partition())
		t.update(key, func(e entry) entry { return e.announcing(Span{from, below}, start) })
		t.Store()
	}
}

// stepBack reads the batch that has the offset before end. It returns the offset after that batch's last committed
// record below end, or its first offset if there is none. Without such a batch it returns end.
func stepBack(ctx context.Context, log whole.Log, end int64) int64 {
	var read plog.Fetch
	defer read.Release()
	in := plog.ReadIn{From: end - 1, BytesMax: 1, AtLeast1: true, Copy: true, Committed: true}
	if log.Read(ctx, in, &read) != nil || read.Size == 0 {
		return end
	}

	v, _, err := batch.Next(read.Parts[0])
	if err != nil || v.BaseOffset() >= end || isStandIn(v) {
		return end
	}

	pid, _ := v.Producer()
	aborted := v.Attrs().Transactional() && slices.ContainsFunc(read.Aborted, func(a index.AbortedTxn) bool {
		return a.PID == pid && a.First <= v.BaseOffset() && v.BaseOffset() < a.Last
	})
	switch {
	case aborted, v.Attrs().Control(), v.Count() == 0:
		return v.BaseOffset()
	case v.Count() == v.LastOffsetDelta()+1:
		return end
	}

	// The batch lacks some records, which were duplicates or are compacted.
	after := v.BaseOffset()
	err = v.Times(func(offset, _ int64) bool {
		if offset < end {
			after = offset + 1
		}
		return offset < end
	})
	if err != nil {
		return end
	}
	return after
}
