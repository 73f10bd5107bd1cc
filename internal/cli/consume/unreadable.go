package consume

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sekali/internal/clock"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// stall is where and since when the broker has failed to read a partition.
type stall struct {
	offset int64
	since  time.Duration
}

// awaitStorage lets reads that fail with KAFKA_STORAGE_ERROR be repeated for the timeout, since a bucket that is slow
// or briefly down gives the same error as damage.
func (s *session) awaitStorage(ctx context.Context, fetches kgo.Fetches, now time.Duration) error {
	failed := false
	for _, f := range fetches.Errors() {
		if !errors.Is(f.Err, kerr.KafkaStorageError) {
			continue
		}
		failed = true
		if err := s.stalled(Partition{f.Topic, f.Partition}, now); err != nil {
			return err
		}
	}

	if failed && fetches.NumRecords() == 0 {
		clock.SleepUnless(clock.Real(), pollWait, ctx.Done())
	}
	return nil
}

// stalled notes that a read of a partition has failed. It returns an error once the same offset has failed for longer
// than the timeout.
func (s *session) stalled(p Partition, now time.Duration) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bounded && !s.open[p] { // it was read to its end
		return nil
	}

	at := s.next[p]
	what := fmt.Sprintf("%s-%d: %s: the broker cannot read offset %d from its disk or bucket", p.Topic, p.Number,
		kerr.KafkaStorageError.Message, at)
	if first, known := s.stalls[p]; !known || first.offset != at {
		s.stalls[p] = stall{at, now}
		s.Notice(what + "; still trying")
	} else if now-first.since > s.Timeout {
		return fmt.Errorf("%s after %v (--timeout); its log has the cause", what, s.Timeout)
	}
	return nil
}
