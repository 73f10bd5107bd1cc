package target

import (
	"math"

	"sekali/batch"
	"sekali/internal/node/norecords"
	"sekali/internal/storage/plog"
	"sekali/pidmap"
)

// AppendFiller appends empty batches that cover the offsets [from, to), which the source no longer has (M6). They have
// the time 0: an empty batch without a time stands for records that a repair has discarded, and readers report it.
func AppendFiller(dst []byte, from, to int64) []byte { return appendEmpty(dst, from, to, 0) }

// AppendDeleted appends fillers for the offsets [from, to), which the source has deleted. Their time tells the target
// that a consumer below lostBelow has missed a record.
func AppendDeleted(dst []byte, from, to, lostBelow int64) []byte {
	between := min(max(from, lostBelow), to)
	dst = appendEmpty(dst, from, between, norecords.StandInTime)
	return AppendFiller(dst, between, to)
}

// AppendGap is AppendDeleted with a seal at the last offset.
func AppendGap(dst []byte, from, to, lostBelow, nowMs int64) []byte {
	last, timeMs := to-1, nowMs
	if last < lostBelow {
		timeMs = norecords.StandInTime
	}
	return AppendSeal(AppendDeleted(dst, from, last, lostBelow), last, timeMs)
}

func appendEmpty(dst []byte, from, to, timeMs int64) []byte {
	for from < to {
		at, n := len(dst), min(to-from, math.MaxInt32)
		dst = batch.AppendEmpty(dst, from, from+n-1, 0)
		batch.View(dst[at:]).StampMaxTime(timeMs)
		from += n
	}
	return dst
}

// IsFiller reports whether a batch is one of AppendFiller or AppendDeleted.
func IsFiller(v batch.View) bool {
	pid, _ := v.Producer()
	return v.Count() == 0 && pid < 0 && (v.MaxTime() == 0 || v.MaxTime() == norecords.StandInTime)
}

// AppendEnd appends the marker that ends an open transaction at an offset.
func AppendEnd(dst []byte, offset int64, t Transaction, commit bool, nowMs int64) []byte {
	return batch.AppendMarker(dst, offset, 0, batch.Marker{
		PID: t.ProducerID, Epoch: t.Epoch, CoordEpoch: max(t.CoordinatorEpoch, 0), Commit: commit, Time: nowMs,
	})
}

// AppendSeal appends the marker that makes a partition forget the source's producers (M7). The target rejects it behind
// an open transaction, unless the log starts where the append begins.
func AppendSeal(dst []byte, offset, nowMs int64) []byte {
	return batch.AppendMarker(dst, offset, 0, batch.Marker{
		PID: pidmap.SealPID, Epoch: math.MaxInt16, CoordEpoch: math.MaxInt32, Time: nowMs,
	})
}

// IsSeal reports whether a batch is one of AppendSeal.
func IsSeal(v batch.View) bool { return plog.IsSeal(v) }
