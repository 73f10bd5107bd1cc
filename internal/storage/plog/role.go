package plog

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
)

// The errors of a replicated log.
var (
	// ErrNotLeader means that the log does not lead the epoch that the caller named. Nothing was written.
	ErrNotLeader = errors.New("plog: not the leader of this epoch")
	// ErrNotFollower means that the log does not follow the epoch that the caller named. Nothing was changed.
	ErrNotFollower = errors.New("plog: not a follower of this epoch")
	// ErrDeposed means that leadership ended during a wait. What was written may or may not be committed.
	ErrDeposed = errors.New("plog: leadership ended")
	// ErrStaleEpoch means that a role was asked for under an epoch that the log has left behind.
	ErrStaleEpoch = errors.New("plog: stale leader epoch")
	// ErrBacklog rejects a NoAck append while too much is uncommitted. Nothing was written.
	ErrBacklog = errors.New("plog: too much is uncommitted")
	// ErrCommitted rejects a truncation below the high watermark. Nothing was changed.
	ErrCommitted = errors.New("plog: truncation would remove committed records")
	// ErrSparse means that a follower needs offsets that were deleted or compacted: it must be seeded (R13).
	ErrSparse = errors.New("plog: the log is not dense at this offset")

	errWrittenReplica = errors.New("plog: a replicated log needs durability=synced: acknowledged records must be flushed")
)

// noEpoch is an epoch that no log ever leads or follows.
const noEpoch = -1

// Role is what a replicated log is to its partition. It is at most one of Leader and Follower.
type Role struct {
	Leader, Follower bool
	Epoch            int32 // of the latest role, also once it has ended; -1: there was none since Open
	Start            int64 // of a leader: the end of the log when its epoch began
}

func (r *Role) leads(epoch int32) bool   { return r.Leader && r.Epoch == epoch }
func (r *Role) follows(epoch int32) bool { return r.Follower && r.Epoch == epoch }

// replication is the state that only a replicated log has.
type replication struct {
	role    atomic.Pointer[Role] // stored under Log.mu
	watcher atomic.Pointer[func(Change)]
	damaged atomic.Bool               // in a way that no segment lists
	listed  atomic.Bool               // some segment has listed damage since Open
	last    atomic.Pointer[lastEpoch] // until CheckLastEpoch has judged it
	dirty   func()                    // Options.Dirty, without a notification

	admitting atomic.Pointer[Role] // the role that AdmitReaders has opened to consumers; stored under Log.mu

	// gate keeps readers out of the segments during a truncation. It is taken before Log.mu.
	gate sync.RWMutex

	// Log.mu owns the rest.
	idle     sync.Cond // signals that cutting or flushing has ended
	cutting  bool      // Truncate is under way: no write, no change of role, no flush
	flushing bool      // a commit round holds segments

	uncommitted batchQueue
	leaderHigh  int64 // of a follower: committed, and written here
	leaderStart int64 // of a follower: the leader's log start
	denseFrom   int64 // compaction stays below it
}

// replicate makes a log that is not open yet a replicated one, without a role.
func (l *Log) replicate() {
	r := &replication{dirty: l.o.Dirty, denseFrom: math.MaxInt64}
	r.idle.L = &l.mu
	r.role.Store(&Role{Epoch: noEpoch})
	l.rep = r
	l.entered.Store(true) // a leader's epoch begins with its first write
	l.o.Events = watchDamage{l.o.Events, r}
	l.o.Dirty = func() {
		r.dirty()
		r.notify(Appended)
	}
}

// Role returns the present role. A log that is not replicated, or serves no more, is neither leader nor follower.
func (l *Log) Role() Role {
	if l.rep == nil {
		return Role{Epoch: noEpoch}
	}
	role := *l.rep.role.Load()
	if l.down.Load() != nil {
		return Role{Epoch: role.Epoch}
	}
	return role
}

// Lead makes the log the leader of an epoch and returns the offset at which that epoch starts. It keeps all it has.
// The epoch must lie above that of every earlier role and of every batch (R4), unless the log leads it already.
// Errors: ErrStaleEpoch, and those of Log.Err.
func (l *Log) Lead(epoch int32) (start int64, err error) {
	if err := l.lockReplica(ErrNotLeader); err != nil {
		return 0, err
	}
	defer l.unlock()

	if role := l.rep.role.Load(); role.leads(epoch) {
		return role.Start, nil
	}
	if seen := max(l.latestEpoch(), l.o.LeadFrom-1); epoch <= seen {
		return 0, fmt.Errorf("%w: cannot lead epoch %d after epoch %d", ErrStaleEpoch, epoch, seen)
	}

	start = l.end.Load()
	l.setRole(Role{Leader: true, Epoch: epoch, Start: start})
	return start, nil
}

// Follow makes the log a follower of an epoch, which must not lie below that of an earlier role or of a batch. Errors:
// ErrStaleEpoch, and those of Log.Err.
func (l *Log) Follow(epoch int32) error {
	if err := l.lockReplica(ErrNotFollower); err != nil {
		return err
	}
	defer l.unlock()

	if seen := max(l.latestEpoch(), 0); epoch < seen {
		return fmt.Errorf("%w: cannot follow epoch %d after epoch %d", ErrStaleEpoch, epoch, seen)
	}
	if !l.rep.role.Load().follows(epoch) {
		l.setRole(Role{Follower: true, Epoch: epoch})
	}
	return nil
}

// Resign ends the present role, if there is one. Its epoch cannot be led afterwards.
func (l *Log) Resign() {
	if l.lockReplica(ErrNotLeader) != nil {
		return
	}
	defer l.unlock()
	l.setRole(Role{Epoch: l.rep.role.Load().Epoch})
}

// setRole publishes a role and ends everything that belonged to the one before; under mu.
func (l *Log) setRole(role Role) {
	r := l.rep
	l.subscribers.deliver()
	r.role.Store(&role)
	r.leaderHigh, r.leaderStart = 0, 0
	r.denseFrom = math.MaxInt64
	l.epoch = role.Epoch
	l.pids.VoidAll()
	l.failWaiters(ErrDeposed)
}

// latestEpoch is the highest epoch of a role or a batch, -1 if there is none; under mu.
func (l *Log) latestEpoch() int32 { return max(l.rep.role.Load().Epoch, l.lastBatchEpoch()) }

// lastBatchEpoch is the last entry of the epoch cache, -1 if it is empty.
func (l *Log) lastBatchEpoch() int32 {
	if list := *l.epochs.Load(); len(list) > 0 {
		return list[len(list)-1].epoch
	}
	return noEpoch
}

// leading reports whether the log decides for itself: it is a leader, or not replicated.
func (l *Log) leading() bool { return l.rep == nil || l.rep.role.Load().Leader }

// lockReplica takes mu for a change of a replicated log, once no truncation is under way. single is the error for a log
// that is not replicated.
func (l *Log) lockReplica(single error) error {
	if l.rep == nil {
		return single
	}
	l.mu.Lock()
	for l.rep.cutting {
		l.rep.idle.Wait()
	}

	err := l.Err()
	if err == nil && l.stopped {
		err = ErrClosed
	}
	if err != nil {
		l.mu.Unlock()
	}
	return err
}

// lockFollower is lockReplica for the follower of an epoch.
func (l *Log) lockFollower(epoch int32) error {
	if err := l.lockReplica(ErrNotFollower); err != nil {
		return err
	}
	if !l.rep.role.Load().follows(epoch) {
		l.mu.Unlock()
		return ErrNotFollower
	}
	return nil
}

// admit tests a leader's append to a replicated log; under mu. A first batch that is rejected holds back those behind
// it: the log may lead by the time they come.
func (l *Log) admit(in *AppendIn, p *pending, out *AppendOut) bool {
	switch {
	case !l.rep.role.Load().leads(in.Epoch):
		out.Err = ErrNotLeader
	case in.NoAck && l.rep.uncommitted.bytes >= backlogBytes:
		out.Err = ErrBacklog
	default:
		out.Epoch = in.Epoch
		return true
	}
	l.refused(p, out)
	return false
}
