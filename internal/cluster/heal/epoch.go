package heal

import (
	"errors"

	"sekali/batch"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

var errNotCompared = errors.New("the leader has not sent the batch in which the logs differ")

// DiffersInEpoch reports whether a follower's last committed batch begins at an offset, and is the leader's but for its
// leader epoch. No checksum covers that field, so this is damage and no contradiction. It blocks; s may be nil.
// After an error the question is open.
func (s *Service) DiffersInEpoch(tp peer.TP, leader int32, log *plog.Log, offset int64) (bool, error) {
	if !s.Enabled() {
		return false, nil
	}

	own, ok := plog.IdentifyBatch(log, offset, true)
	if !ok || own.First != offset || own.Next != log.Offsets().High {
		return false, nil
	}

	// The batch before must have the same epoch on both nodes, or the logs have really parted.
	if offset > log.DenseFrom() {
		before, ok := s.ask(leader, tp, offset-1, offset)
		if !ok {
			return false, errNotCompared
		}
		if before.Epoch() != log.EpochAt(offset-1) {
			return false, nil
		}
	}

	p, ok := s.ask(leader, tp, own.First, own.Next)
	if !ok {
		return false, errNotCompared
	}
	v, _, err := batch.Next(p.Data)
	return err == nil && v.LeaderEpoch() != log.EpochAt(offset) &&
		own == plog.BatchIdentity{First: v.BaseOffset(), Next: v.LastOffset() + 1, CRC: v.CRC()}, nil
}

// DoubtLastEpoch closes a log, so that healing takes the epoch of its last batch from the leader.
func (s *Service) DoubtLastEpoch(place store.TP, log *plog.Log) error {
	c, err := s.cfg.Store.Copy(place)
	if err != nil {
		return err
	}
	if c.Log != log {
		return store.ErrReplaced
	}

	at := log.Offsets()
	return c.Close(&plog.CorruptError{
		Dir: c.Files.Dir, Path: c.Files.Dir, End: at.End - 1, Mark: at.High, Err: plog.ErrEpochInDoubt,
		HelpCommand: "sekali cluster status",
	})
}
