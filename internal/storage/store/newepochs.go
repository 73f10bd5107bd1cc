package store

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
)

// newEpochs gives the new topics of a single node a leader epoch above that of every deleted topic, as a cluster does.
// A consumer that has a position in a deleted topic of the same name then asks where its epoch ends, and is sent to the
// start of the new topic. Under the same epoch it would keep its position, and skip the records before it.
type newEpochs struct {
	raised atomic.Int32 // as stored; 0 while the start epoch serves
	due    atomic.Bool  // a topic was deleted since then
}

// firstEpoch returns the leader epoch of a new partition. In internal topics it is also the coordinator epoch, and so
// stays that of the start.
func (s *Store) firstEpoch(topic string) int32 {
	if IsInternalName(topic) {
		return s.c.Epoch
	}
	return max(s.c.Epoch, s.epochs.raised.Load())
}

// passDeletedEpochs raises the epoch of new topics if that is due, and with it that of the next start; under admin.
func (s *Store) passDeletedEpochs() error {
	if !s.epochs.due.Swap(false) {
		return nil
	}

	raised, err := bump(context.Background(), s.c.Meta, epochKey, func(old int64) (int64, error) {
		if old >= math.MaxInt32 {
			return 0, errors.New("store: the leader epochs are used up")
		}
		return old + 1, nil
	})
	if err != nil {
		s.epochs.due.Store(true)
		return err
	}

	s.epochs.raised.Store(int32(raised))
	return nil
}

// Epoch returns the leader epoch of a partition on a single node, even if its log is not open.
func (t *Topic) Epoch(partition int) int32 {
	if l := t.Partitions[partition]; l != nil {
		return l.Epoch()
	}
	return t.parts[partition].epoch
}
