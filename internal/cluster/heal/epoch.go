package heal

import (
	"sekali/batch"
	"sekali/internal/cluster/peer"
	"sekali/plog"
	"sekali/store"
)

// DiffersInEpoch reports whether a follower's last committed batch begins at an offset, and is the leader's but for its
// leader epoch. No checksum covers that field, so this is damage and no contradiction. It blocks; s may be nil.
func (s *Service) DiffersInEpoch(tp peer.TP, leader int32, log *plog.Log, offset int64) bool {
	if !s.Enabled() {
		return false
	}
	own, ok := plog.IdentifyBatch(log, offset, true)
	if !ok || own.First != offset || own.Next != log.Offsets().High {
		return false
	}
	if offset > log.DenseFrom() {
		if before, _ := s.ask(leader, tp, offset-1, offset); before.Epoch() != log.EpochAt(offset-1) {
			return false
		}
	}
	p, _ := s.ask(leader, tp, own.First, own.Next) // without a response there is no batch
	v, _, err := batch.Next(p.Data)
	return err == nil && v.LeaderEpoch() != log.EpochAt(offset) &&
		own == plog.BatchIdentity{First: v.BaseOffset(), Next: v.LastOffset() + 1, CRC: v.CRC()}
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
