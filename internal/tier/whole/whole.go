// Package whole shows a partition as clients see it: its tier followed by its local log. Where both have an offset the
// local log is read. A partition that is not tiered is its local log alone.
package whole

import (
	"context"
	"errors"

	"sekali/internal/storage/plog"
)

// ErrUnreachable is for offsets that were not deleted and that this node cannot read. Clients try again (B11).
var ErrUnreachable = errors.New("tier: the records are not on the disk, and this node does not find them in a bucket")

// ErrDamaged comes with ErrUnreachable where waiting does not help.
var ErrDamaged = errors.New("an object is missing or damaged")

// Download is records on their way from the bucket. It calls wake, which must not block, when a read is worth another
// try. After cancel a call may still be under way.
type Download func(wake func()) (cancel func())

func (d Download) await(ctx context.Context) error {
	done, wake := context.WithCancel(ctx)
	cancel := d(wake)
	<-done.Done()
	cancel()
	if ctx.Err() != nil {
		return errors.Join(errors.New("tier: the records are still being downloaded"), ctx.Err())
	}
	return nil
}

// Remote is the tier of one partition, as of one version of its key.
type Remote interface {
	// TryRead puts the records and aborted transactions of one chunk into out, or returns their Download. With
	// out.OnlyEmpty, no record lies between in.From and the tier end.
	TryRead(in plog.ReadIn, out *plog.Fetch) (Download, error)
	Mark() plog.TierMark
	// MaxTime is an upper bound of the timestamps. It needs no request.
	MaxTime() int64
	OffsetForTime(ctx context.Context, ms int64) (offset, time int64, err error)
	OffsetOfMaxTime(ctx context.Context) (offset, time int64, err error)
	// EpochAt is -1 unless the leader epoch of an offset is known without a request.
	EpochAt(offset int64) int32
	// TryEpochEnd is for epochs below that of the tier end.
	TryEpochEnd(epoch int32) (int32, int64, Download, error)
	IntactUntil(ctx context.Context, from int64) int64
}

// Tiers finds the tier of a log, at least as new as the log's mark, or returns nil.
type Tiers interface{ Of(*plog.Log) Remote }

// Log is a partition. Its methods have the contracts of those of plog.Log, and may wait for the bucket until ctx ends.
// They look at the local log first: what leaves it meanwhile is in the tier by then.
type Log struct {
	Local *plog.Log
	Tiers Tiers
}

// Mark returns the offsets of the tier.
func (w Log) Mark() plog.TierMark { return plog.Tiered(w.Local).Mark() }

// Offsets begins at the log start that clients see.
func (w Log) Offsets() plog.Offsets { return plog.Tiered(w.Local).Offsets() }

// remote returns the tier if it has offsets that the local log lacks.
func (w Log) remote() (Remote, error) {
	local := w.Local.Offsets().Start
	if plog.Tiered(w.Local).LogStart() >= local {
		return nil, nil
	}
	if r := w.Tiers.Of(w.Local); r != nil && r.Mark().End >= local {
		return r, nil
	}
	return nil, ErrUnreachable
}

// TryRead never waits for the bucket. With a Download, out has only its watermarks.
func (w Log) TryRead(in plog.ReadIn, out *plog.Fetch) (Download, error) {
	for {
		err := w.Local.Read(in, out)
		outside := errors.Is(err, plog.ErrRange)
		failed := err != nil && !outside
		if !w.Mark().Known || failed {
			return nil, err
		}

		at := w.Offsets()

		// The local log has the offset, and the tier's key has not deleted it.
		if !outside && in.From >= at.Start {
			out.Start = min(at.Start, out.Stable)
			return nil, nil
		}

		out.Release()
		out.Start = at.Start
		out.Stable, out.High = at.Stable, at.High
		if in.From < at.Start || in.From >= w.Local.Offsets().Start {
			return nil, plog.ErrRange
		}

		r := w.Tiers.Of(w.Local)
		if r == nil || in.From >= r.Mark().End {
			return nil, ErrUnreachable
		}
		if download, err := r.TryRead(in, out); err != nil || !out.OnlyEmpty {
			return download, err
		}

		// The tier has no record from that offset on, so the read goes on in the local log.
		in.From = r.Mark().End
		unstable := in.Committed && in.From >= at.Stable
		if in.From >= at.High || unstable {
			return nil, nil
		}
	}
}

// Read is TryRead that waits for the downloads. plog.ErrRange means that in.From is outside the partition.
func (w Log) Read(ctx context.Context, in plog.ReadIn, out *plog.Fetch) error {
	for {
		download, err := w.TryRead(in, out)
		if download == nil {
			return err
		}
		if err := download.await(ctx); err != nil {
			return err
		}
	}
}

// OffsetForTime asks the bucket only if the tier has a timestamp that is large enough.
func (w Log) OffsetForTime(ctx context.Context, ms int64) (offset, time int64, err error) {
	offset, time, err = w.Local.OffsetForTime(ms)
	if err != nil {
		return -1, -1, err
	}

	r, err := w.remote()
	if r != nil && r.MaxTime() >= ms {
		if older, olderTime, err := r.OffsetForTime(ctx, ms); older >= 0 || err != nil {
			return older, olderTime, err
		}
	}
	return w.found(offset, time, err)
}

// OffsetOfMaxTime asks the bucket only if the tier may have the largest timestamp.
func (w Log) OffsetOfMaxTime(ctx context.Context) (offset, time int64, err error) {
	offset, time, err = w.Local.OffsetOfMaxTime()
	if err != nil {
		return -1, -1, err
	}

	r, err := w.remote()
	if r != nil && r.MaxTime() >= time {
		if older, olderTime, err := r.OffsetOfMaxTime(ctx); olderTime >= time || err != nil {
			return older, olderTime, err
		}
	}
	return w.found(offset, time, err)
}

var errDeleting = errors.New("tier: the local log has yet to follow a deletion")

// found passes on a record of the local log, unless the key has deleted it a moment before the log does.
func (w Log) found(offset, time int64, err error) (int64, int64, error) {
	if err == nil && offset >= 0 && offset < w.Mark().Start {
		err = errDeleting
	}
	if err != nil {
		return -1, -1, err
	}
	return offset, time, nil
}

// EpochAt makes no request, so it may be -1 for an offset of the tier.
func (w Log) EpochAt(offset int64) int32 {
	epoch := w.Local.EpochAt(offset)
	if r, _ := w.remote(); r != nil && offset < w.Local.Offsets().Start {
		return r.EpochAt(offset)
	}
	return epoch
}

// TryEpochEnd never waits. It needs a Download only for an epoch that has left the disk and is not the tier's last.
func (w Log) TryEpochEnd(epoch int32) (int32, int64, Download, error) {
	found, end := w.Local.EpochEnd(epoch)
	if found < 0 || !w.Mark().Known || end > w.Local.Offsets().Start || epoch == w.Local.Epoch() {
		return found, end, nil, nil
	}

	switch r, err := w.remote(); {
	case err != nil:
		return -1, -1, nil, err
	case r != nil && epoch < r.Mark().Epoch:
		return r.TryEpochEnd(epoch)
	case r != nil && r.Mark().Epoch >= 0:
		found = r.Mark().Epoch
	}
	return found, end, nil, nil
}

// EpochEnd is TryEpochEnd that waits for the download.
func (w Log) EpochEnd(ctx context.Context, epoch int32) (int32, int64, error) {
	for {
		found, end, download, err := w.TryEpochEnd(epoch)
		if download == nil {
			return found, end, err
		}
		if err := download.await(ctx); err != nil {
			return -1, -1, err
		}
	}
}

// IntactUntil returns from itself where the tier cannot tell.
func (w Log) IntactUntil(ctx context.Context, from int64) int64 {
	from = max(from, w.Offsets().Start)
	if from >= w.Local.Offsets().Start {
		// The start is read again, since retention may have deleted that offset during the walk.
		if to := w.Local.IntactUntil(from); !w.Mark().Holds() || from >= w.Local.Offsets().Start {
			return to
		}
	}

	if r, _ := w.remote(); r != nil {
		return r.IntactUntil(ctx, from)
	}
	return from
}
