package jobs

import (
	"sync/atomic"
	"time"

	"sekali/internal/clock"
)

// cohortWaitMax bounds the wait for a cohort, also after a commit that an outage has made slow.
const cohortWaitMax = 25 * time.Millisecond

// cohort is the jobs of one take. If the first to finish began its round at once, the others would wait for that round
// and then need one more. So a round with outputs waits briefly for the cohort of its first job.
type cohort struct {
	taken   time.Duration
	missing atomic.Int64
	arrived chan struct{} // closed when no job is missing
	watches watches
}

func newCohort(jobs int, now time.Duration) *cohort {
	c := &cohort{taken: now, arrived: make(chan struct{})}
	c.missing.Store(int64(jobs))
	return c
}

// arrive notes that one of the jobs has joined a round.
func (c *cohort) arrive() {
	if c.missing.Add(-1) == 0 {
		close(c.arrived)
	}
}

// await waits for the missing jobs, until half the time of a commit has passed since the take. A job that has itself
// run for that long does not wait.
func (c *cohort) await(clk clock.Clock, commit time.Duration) {
	if left := c.taken + min(commit/2, cohortWaitMax) - clk.Mono(); left > 0 {
		clock.SleepUnless(clk, left, c.arrived)
	}
}
