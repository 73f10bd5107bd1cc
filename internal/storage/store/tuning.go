package store

import "time"

// tuning is the part of Config that can change while the store is open. It is immutable.
type tuning struct {
	clean          CleanConfig
	producerExpire time.Duration
}

// cleanPauseMin keeps a backoff of 0 from spinning.
const cleanPauseMin = 10 * time.Millisecond

// Tune replaces Config.Clean, but for its field Off, and Config.ProducerExpire. Compaction uses the new values from its
// next log on, and each log expires producers by the new time from its next Tick on.
func (s *Store) Tune(clean CleanConfig, producerExpire time.Duration) {
	next := &tuning{clean.WithDefaults(), producerExpire}
	if s.tuning.Swap(next).clean.Every != next.clean.Every {
		select {
		case s.retuned <- struct{}{}:
		default:
		}
	}
}

// backOff waits for the cleaner's backoff, which begins again when it is changed; false: the store is ending.
func (s *Store) backOff() bool {
	for {
		over := make(chan struct{})
		t := s.c.Clock.AfterFunc(max(s.tuning.Load().clean.Every, cleanPauseMin), func() { close(over) })
		select {
		case <-s.retuned:
			t.Stop()
		case <-s.stop:
			t.Stop()
			return false
		case <-s.sched.handover.begun:
			t.Stop()
			return false
		case <-over:
			return true
		}
	}
}
