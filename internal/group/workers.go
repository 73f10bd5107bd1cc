package group

import (
	"strings"
	"time"
)

// A worker may stall with records in hand, and wake several rebalances later. By then its commit would look like the
// first one of the partition's newest owner. This file remembers enough about producers to doubt such a commit.

const (
	// workersMax bounds the producers that a group remembers. The one that was silent longest makes room.
	workersMax = 1024

	// silentDoubt is how long a member that has left without a commit may be the owner of an unknown producer. The
	// doubt can cost one needless abort, so it does not last for ever.
	silentDoubt = time.Hour
)

// worker is a producer that has sent offsets without a generation.
type worker struct {
	txnID  string
	epoch  int16  // a higher one is a new run, which holds no records of this one
	member string // the owner of its partition at its last commit or rejection
	lastMs int64

	rejected bool // since its last commit, so it has read again
	late     bool // a rebalance has ended during its work, and it has not been rejected since
}

// workers are the producers of a group that send offsets without a generation. They are not stored.
type workers struct {
	byPID map[int64]worker
	drain drain

	membersCommit bool // the group has seen offsets with a generation

	silent   int   // how many members have left with an assignment, and without a known producer
	silentMs int64 // when the last of them left
	answered int   // so many had left when an unknown producer was last rejected
}

// mayHoldOld reports whether a producer may belong to a former owner of a partition in which another has committed.
// passed is how many silent members had left before that commit.
func (w *workers) mayHoldOld(in *CommitIn, owner string, passed int, nowMs int64) bool {
	if known, ok := w.find(in); ok {
		return !known.rejected && known.member != owner
	}
	return passed > w.answered && nowMs-w.silentMs < silentDoubt.Milliseconds()
}

// find returns the producer of a commit, unless it is unknown or has restarted.
func (w *workers) find(in *CommitIn) (worker, bool) {
	known, ok := w.byPID[in.PID]
	nextTxn := in.Version >= 5 && in.Epoch == known.epoch+1 // from this version on, each transaction has its own epoch
	return known, ok && (in.Epoch == known.epoch || nextTxn)
}

// note records a producer's commit or rejection. After a rejection it counts for the partition's owner too: if that
// one exits on the error, it must not raise a new doubt against its successor.
func (w *workers) note(in *CommitIn, owner string, rejected bool, nowMs int64) {
	last, known := w.find(in)
	if rejected && !known {
		w.answered = w.silent
	}

	if w.byPID == nil {
		w.byPID = map[int64]worker{}
	}

	txnID := last.txnID
	if txnID != in.TxnID {
		txnID = strings.Clone(in.TxnID)
	}

	late := known && last.late && !rejected
	w.byPID[in.PID] = worker{txnID: txnID, epoch: in.Epoch, member: owner, lastMs: nowMs, rejected: rejected, late: late}
	if len(w.byPID) > workersMax {
		w.dropOldest(in.PID)
	}
}

// dropOldest forgets one producer other than keep. The lower id breaks a tie, so that a simulated run can be repeated.
func (w *workers) dropOldest(keep int64) {
	oldest := keep
	for pid, known := range w.byPID {
		atMs := w.byPID[oldest].lastMs
		if pid != keep && (oldest == keep || known.lastMs < atMs || known.lastMs == atMs && pid < oldest) {
			oldest = pid
		}
	}
	delete(w.byPID, oldest)
}

// noteLeft is called when a member with an assignment leaves the group or is removed.
func (w *workers) noteLeft(member string, nowMs int64) {
	for _, known := range w.byPID {
		if known.member == member {
			return
		}
	}
	w.silent++
	w.silentMs = nowMs
}

// noteLeaving calls noteLeft if a change is about to remove a member with an assignment.
func (d *draft) noteLeaving(c change) {
	current, ok := c.(currentChange)
	if !ok || current.member != nil {
		return
	}
	if m := d.state.members[current.id]; m != nil && len(m.assigned)+len(m.revoking) > 0 {
		d.c.g.offsets.workers.noteLeft(m.id, d.c.g.s.wall())
	}
}
