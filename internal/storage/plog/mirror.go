package plog

import (
	"errors"
	"fmt"

	"sekali/batch"
	"sekali/pidmap"
)

// The errors of a log that a mirror writes. Their texts go to clients.
var (
	// ErrMirrored rejects a write by anyone but the mirror (M1).
	ErrMirrored = errors.New("the topic belongs to a mirror, and is read-only until sekali mirror switch or promote")
	// ErrMirrorFenced rejects a mirror's append to a log that its generation does not own (M2).
	ErrMirrorFenced = errors.New("the topic does not belong to this generation of the mirror")

	errSealOpen = errors.New("a seal cannot follow an open transaction")
)

// MirroredIn is whole batches of another cluster's log, at the offsets that they have there and without gaps.
type MirroredIn struct {
	Owner   string // must equal Config.Mirror
	Epoch   int32  // of a replicated log: the leader epoch under which the caller appends
	End     int64  // where the log must end
	Batches []byte // stamped in place; not kept after return
	IDFloor int64  // the other cluster remembers no message id below this offset; 0: not known; -1: it may have all

	// Takeover lets the batches fill a disk as far as a follower would, and so further than any other append.
	Takeover bool
}

// AppendMirrored stores batches unchanged but for their leader epoch (M5), and judges them no more than a follower
// does. The caller waits for out.Until as after Append; in written mode the log is flushed already. A call without
// batches returns the end in a *MovedError, and applies IDFloor if it has named that end.
//
// Errors: ErrMirrorFenced, *MovedError, ErrFollow, ErrNotLeader, ErrFull, ErrIDsFull, ErrIDsUnavailable and those of
// Log.Err. After any of them some of the first batches may be stored.
func (l *Log) AppendMirrored(in MirroredIn) (AppendOut, error) {
	out := l.nothing()
	if err := l.enter(); err != nil {
		return out, err
	}
	if l.rep == nil {
		in.Epoch = l.epoch
	}

	a := mirroredAppend{l: l, MirroredIn: in}
	if err := a.prepare(); err != nil {
		return out, err
	}

	l.listForMirrored(a.Batches)
	err := a.step()
	for err == nil && len(a.Batches) > 0 {
		err = a.step()
	}

	if l.o.Written {
		if failed := l.Flush(l.end.Load()); failed != nil {
			err = failed
		}
	}
	if err == nil {
		out.Base, out.Last = in.End, a.End-1
		out.Until, out.Epoch = a.End, in.Epoch
	}
	return out, err
}

// mirroredAppend is one call of AppendMirrored. End and Batches move on with what is written.
type mirroredAppend struct {
	MirroredIn
	l       *Log
	markers bool // there is nothing else, so a full disk does not stop them
	sealed  bool // there is a seal that has not been checked
}

// prepare stamps and checks the batches, with no lock held.
func (a *mirroredAppend) prepare() (err error) {
	for v := range batchesOf(a.Batches) {
		v.Stamp(v.BaseOffset(), a.Epoch)
		a.sealed = a.sealed || IsSeal(v)
	}
	a.markers, err = checkRun(a.Epoch, a.Batches)
	return err
}

// step writes all batches, or as many as the table of message ids has room for.
func (a *mirroredAppend) step() error {
	l, touch := a.l, a.l.touch()
	d, now, err := l.lockWithIDs(l.lockForWrite)
	if err != nil {
		return err
	}

	run, before := a.Batches, l.end.Load()
	if err = a.admit(); err == nil && d != nil {
		run, err = d.admitMirrored(run, a.markers, a.IDFloor, now)
	}
	if err == nil {
		err = l.replicateRun(run, true, touch)
	}

	end := l.end.Load()
	if end != before && l.down.Load() == nil {
		l.publish()
	}

	onlyFloor := len(a.Batches) == 0 && a.End == end && errors.As(err, new(*MovedError))
	l.unlockWithIDs(d, func() {
		if end != before || onlyFloor {
			d.takeMirrored(run, end, a.IDFloor, now)
		}
	})

	if end != before {
		l.o.Dirty()
	}
	a.End, a.Batches = end, a.Batches[len(run):]
	return err
}

// admit tests the conditions of the append; under mu.
func (a *mirroredAppend) admit() error {
	switch l := a.l; {
	case l.rep != nil && !l.rep.role.Load().leads(a.Epoch):
		return ErrNotLeader
	case a.Owner == "" || a.Owner != l.cfg.Mirror:
		return ErrMirrorFenced
	case a.End != l.end.Load() || len(a.Batches) == 0:
		return &MovedError{End: l.end.Load()}
	case a.sealed && a.sealsOpenTxn():
		return fmt.Errorf("%w: %w", ErrFollow, errSealOpen)
	case !a.markers && !a.fits():
		return ErrFull
	}
	a.sealed = false
	return nil
}

func (a *mirroredAppend) fits() bool {
	if a.Takeover {
		return a.l.mayCopy(len(a.Batches))
	}
	return a.l.mayAppend(a.Batches)
}

// sealsOpenTxn reports whether a seal would show the records of an undecided transaction as committed; under mu.
func (a *mirroredAppend) sealsOpenTxn() bool {
	open := map[int64]bool{}
	if a.l.lim.start.Load() < a.End {
		for _, p := range a.l.pids.Open() {
			open[p.PID] = true
		}
	}

	for v := range batchesOf(a.Batches) {
		pid, _ := v.Producer()
		switch _, err := batch.ParseMarker(v); {
		case IsSeal(v) && len(open) > 0:
			return true
		case err == nil:
			delete(open, pid)
		case pid >= 0 && v.Attrs().Transactional() && !v.Attrs().Control():
			open[pid] = true
		}
	}
	return false
}

// rejectMarker is the error for a coordinator's marker on a mirrored log; under mu. A transaction may have registered
// the partition before a mirror adopted it. If it has written nothing, its coordinator is told not to try again.
func (l *Log) rejectMarker(pid int64) error {
	if p, ok := l.pids.Get(pid); ok && p.TxnFirst >= 0 {
		return ErrMirrored
	}
	l.pids.Void(pid)
	return errors.Join(ErrMirrored, pidmap.ErrFenced)
}

// IsSeal reports whether a batch is a seal; see pidmap.SealPID.
func IsSeal(v batch.View) bool {
	if pid, _ := v.Producer(); pid != pidmap.SealPID {
		return false
	}
	m, err := batch.ParseMarker(v)
	k := pidmap.Marker{PID: m.PID, Epoch: m.Epoch, CoordEpoch: m.CoordEpoch, Commit: m.Commit}
	return err == nil && k.IsSeal()
}

// batchesOf yields the whole batches at the beginning of raw.
func batchesOf(raw []byte) func(func(batch.View) bool) {
	return func(yield func(batch.View) bool) {
		v, rest, err := batch.Next(raw)
		for err == nil && yield(v) && len(rest) > 0 {
			v, rest, err = batch.Next(rest)
		}
	}
}
