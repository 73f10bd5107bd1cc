package plog

import "sort"

// Prefix is a leader's verdict on a follower's log. If neither Seed nor Diverged is set, that log is a prefix of the
// leader's and can be continued from its end.
type Prefix struct {
	Seed     bool // the follower needs, or must be compared with, what was deleted or compacted (R13)
	Diverged bool // the follower must truncate (DivergedAt) and ask again
	// Of Diverged: the leader's largest epoch that is not above the follower's last one, and where it ends.
	Epoch int32
	End   int64
}

// CheckPrefix is the prefix test (R1) of the leader of an epoch. end, lastEpoch and high are of the follower's
// Position. Errors: ErrNotLeader, and those of Log.Err.
func (l *Log) CheckPrefix(epoch int32, end int64, lastEpoch int32, high int64) (Prefix, error) {
	if err := l.lockLeader(epoch); err != nil {
		return Prefix{}, err
	}
	defer l.mu.Unlock()

	dense, committed := l.DenseFrom(), high >= end
	known, next := endOfEpochs(*l.epochs.Load(), lastEpoch, l.end.Load())
	switch {
	case end < dense:
		return Prefix{Seed: true}, nil
	case committed && (end == dense || (lastEpoch < 0 && end <= l.end.Load())):
		return Prefix{}, nil
	case end == l.holes.Load():
		// Epochs that were rebuilt from compacted batches may seem to end later than they did.
		return Prefix{Seed: true}, nil
	case known < 0 && next >= end:
		return Prefix{Seed: true}, nil // the batches to compare with are deleted
	case known < 0:
		return Prefix{Diverged: true, Epoch: lastEpoch, End: next}, nil
	case known < lastEpoch || next < end:
		return Prefix{Diverged: true, Epoch: known, End: next}, nil
	case end > dense && l.EpochAt(end-1) < lastEpoch:
		return Prefix{Seed: true}, nil // that epoch began later: the follower's last batch is damaged outside its checksum
	}
	return Prefix{}, nil
}

// DivergedAt returns the offset to which a follower truncates, given Epoch and End of its leader's verdict.
func (l *Log) DivergedAt(epoch int32, end int64) int64 {
	_, own := endOfEpochs(*l.epochs.Load(), epoch, l.end.Load())
	return min(end, own)
}

// endOfEpochs returns the largest epoch of the list at or below the given one (-1: none), and the offset at which the
// higher epochs begin in a log that ends at end.
func endOfEpochs(list []epochStart, epoch int32, end int64) (known int32, next int64) {
	known, next = noEpoch, end
	i := sort.Search(len(list), func(i int) bool { return list[i].epoch > epoch })
	if i > 0 {
		known = list[i-1].epoch
	}
	if i < len(list) {
		next = list[i].start
	}
	return known, next
}

// DenseFrom returns the offset from which on the log holds every batch as it was written.
func (l *Log) DenseFrom() int64 { return max(l.lim.start.Load(), l.holes.Load()) }

// HoldCompaction keeps the compactions that begin from now on below an offset, for as long as the log leads an epoch:
// a follower still needs what lies above. math.MaxInt64 lifts the hold.
func (l *Log) HoldCompaction(epoch int32, from int64) {
	if l.lockLeader(epoch) == nil {
		l.rep.denseFrom = from
		l.mu.Unlock()
	}
}

// lockLeader takes mu if the log serves and leads an epoch.
func (l *Log) lockLeader(epoch int32) error {
	l.mu.Lock()
	err := l.Err()
	if err == nil && (l.rep == nil || !l.rep.role.Load().leads(epoch)) {
		err = ErrNotLeader
	}
	if err != nil {
		l.mu.Unlock()
	}
	return err
}
