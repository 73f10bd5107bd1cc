package queues

import (
	"slices"

	"sekali/internal/share"
)

const (
	// streakJobs is how many jobs must fail in a row. Fewer may be poison, which the delivery limit deals with.
	streakJobs = 3
	// streakLeastMs is how long deliveries must go on failing after that. A single round of failures has chosen its
	// delays, and may well succeed after them.
	streakLeastMs = 5000
	// streakSlackMs is how long a retry may take to fail, beside its lock.
	streakSlackMs = 60_000
)

// streak is the deliveries of a queue that have failed since it last finished a job. It lives in memory only, and has
// wall times.
type streak struct {
	jobs      []job // the first streakJobs
	inherited int64 // the failed jobs that were loaded; it is not stored whether any job was finished after them
	loadedMs  int64

	firstMs, lastMs int64
	sinceMs         int64 // when it became more than a few poison jobs; 0: it has not
	endsMs          int64 // unless another delivery fails by then
}

type job struct {
	share.TP
	offset int64
}

func (s *streak) note(p *partition, e *share.Effects, set *share.Settings) {
	if e.Finished {
		*s = streak{}
		return
	}

	for _, failed := range e.Setbacks {
		if set.Wall > s.endsMs {
			*s = streak{firstMs: set.Wall, inherited: s.inherited, loadedMs: s.loadedMs}
		}
		s.lastMs, p.failedMs = set.Wall, set.Wall
		s.endsMs = max(s.endsMs, max(failed.Due, set.Wall)+set.Lock.Milliseconds()+streakSlackMs)

		for offset := failed.First; offset <= failed.Last && len(s.jobs) < streakJobs; offset++ {
			if j := (job{p.TP, offset}); !slices.Contains(s.jobs, j) {
				s.jobs = append(s.jobs, j)
			}
		}
		if s.sinceMs == 0 && (len(s.jobs) == streakJobs || failed.Endless) {
			s.sinceMs = set.Wall
			if s.goesOnFromLoad(failed, set) {
				s.sinceMs = s.loadedMs
			}
		}
	}
}

// goesOnFromLoad reports whether a failure can be the next round of the jobs that were loaded.
func (s *streak) goesOnFromLoad(failed share.Setback, set *share.Settings) bool {
	roundMs := (set.BackoffMax + set.Lock).Milliseconds() + streakSlackMs
	return s.inherited >= streakJobs && failed.Count > 1 && set.Wall-s.loadedMs <= roundMs
}

// failingSince returns share.DueWork.FailingMs.
func (s *streak) failingSince(p *partition, at *share.Progress, wall int64) int64 {
	lasts := s.lastMs-s.sinceMs >= streakLeastMs && wall <= s.endsMs
	retries := p.failedMs >= s.firstMs && at.Delayed+at.Available+at.Acquired+at.Staged > 0
	if !lasts || !retries {
		return 0
	}
	return s.sinceMs
}
