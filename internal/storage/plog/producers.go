package plog

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/space"
	"sekali/internal/vfs"
	"sekali/pidmap"
)

// ErrProducerLost rejects a batch that may be a retry, because the snapshot that remembered its producer is lost.
// Clients must get a retriable error for it: after a sequence error they would send the batch under a new identity.
var ErrProducerLost = errors.New("plog: the partition has lost the state of this producer and cannot tell a retry " +
	"from a new batch; restart the producer")

// firstBase is the offset at which the files begin.
func (r *recovery) firstBase() int64 {
	if len(r.bases) > 0 {
		return r.bases[0]
	}
	return r.start
}

// newest loads the newest snapshot a scan can continue from, and returns its offset: at or below limit, and not below
// the first segment, for what it does not reflect must still be there. One that cannot be read is removed and the one
// before taken; without any the state is empty at the first base.
func (r *recovery) newest(limit int64) (m *pidmap.Map, at int64, err error) {
	m = pidmap.New(r.o.Pids)
	first := r.firstBase()
	for i := len(r.snaps) - 1; i >= 0; i-- {
		at := r.snaps[i]
		if at > limit || at < first {
			continue
		}

		b, err := vfs.ReadFile(r.o.FS, r.l.snapshotPath(at))
		if err != nil && space.Shortage(err) {
			return nil, 0, err // nothing is wrong with the file
		}
		if err == nil {
			err = m.Load(b, r.touch, r.ranSinceSnapshot(at))
		}
		if err == nil && r.misplaced(m, at) {
			err = errMisplaced
		}
		if err == nil {
			return m, at, nil
		}

		r.l.fault("producer snapshot", err)
		if err := r.removeSnapshot(i); err != nil {
			return nil, 0, err
		}
	}
	return pidmap.New(r.o.Pids), first, nil // m may hold a misplaced one
}

// ranSinceSnapshot returns for how long earlier processes ran after a snapshot was written. Downtime does not make a
// producer idle: it may be waiting to retry.
func (r *recovery) ranSinceSnapshot(at int64) time.Duration {
	if clock.Ran(r.o.Calm) == 0 {
		return 0
	}

	st, err := r.o.FS.Stat(r.l.snapshotPath(at))
	if err != nil || st.Changed <= 0 {
		return 0
	}
	return clock.RanWithin(r.o.Calm, r.o.Calm.Age(r.o.Calm.Written(st.Changed)))
}

// lacksSnapshot reports whether the producer state begins empty although records before it were deleted.
func (r *recovery) lacksSnapshot() bool {
	return r.state > 0 && !r.o.Adopt && !slices.Contains(r.snaps, r.state)
}

// laterSnapshot takes the producer state from above the recovery point, which may have been lost or lowered, if only
// such a snapshot remembers deleted records. The scan still begins with the first segment.
func (r *recovery) laterSnapshot() error {
	if !r.lacksSnapshot() || len(r.bases) == 0 {
		return nil
	}

	m, at, err := r.newest(r.mark)
	if err == nil && at > r.state {
		r.older = r.pids
		r.pids, r.state = m, at
	}
	return err
}

// noteLostProducers ends a recovery that has found no snapshot of the deleted records. A replica that can be replaced
// stays closed. Any other log records the loss in its producer state and in a snapshot.
func (r *recovery) noteLostProducers() error {
	neverHadOne := r.state > r.o.Recovery && (r.created || r.o.Gaps)
	if !r.lacksSnapshot() || neverHadOne {
		return nil
	}

	lost := fmt.Errorf("%s: %w; what producers wrote below offset %d is not known any more",
		r.l.snapshotPath(max(r.o.Recovery, r.state)), errNoSnapshot, r.state)
	if r.o.Needed || r.o.NextProducerID == nil { // a coordinator's batches have no sequence numbers
		r.l.fault("producer snapshot", lost)
		return nil
	}
	if r.o.Replaceable {
		return lost
	}

	next, err := r.o.NextProducerID()
	if err != nil {
		return err
	}
	r.l.fault("producer snapshot", fmt.Errorf("%w; restart the producers that now get KAFKA_STORAGE_ERROR", lost))
	r.pids.MarkLost(next, r.touch)

	entries, trailer := lossSnapshot(r.o.Pids, r.state, next, r.touch)
	if _, err := writeSnapshot(r.o.FS, r.o.Dir, r.state, entries, trailer); err != nil {
		r.l.fault("producer snapshot", err) // the next snapshot has the loss too, and a start without any finds it again
		return nil
	}
	r.snaps = append(r.snaps, r.state)
	slices.Sort(r.snaps)
	return nil
}

// lossSnapshot is a producer state, as of an offset, that knows only that the producers below an id are lost.
func lossSnapshot(o pidmap.Options, at, below, touch int64) (entries, trailer []byte) {
	m := pidmap.New(o)
	m.MarkLost(below, touch)
	m.Begin(at, touch)
	var c pidmap.Copy
	m.Copy(&c)
	return c.Append(nil, nil)
}
