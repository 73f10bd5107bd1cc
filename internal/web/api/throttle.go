package api

import (
	"context"
	"net/http"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/web/problem"
)

// throttleWaitMax is the longest that a quota delays a request. One that would wait longer is rejected.
const throttleWaitMax = time.Second

// awaitQuota delays or rejects a request whose user has overdrawn a quota, before anything of it is read or done.
func (c *call) awaitQuota(class front.Traffic) error {
	wait := c.as.Throttled(class)
	if wait == 0 {
		return nil
	}
	if wait <= throttleWaitMax && clock.SleepUnless(c.Clock, wait, c.ctx.Done()) {
		return nil
	}

	p := problem.New(http.StatusTooManyRequests, "throttled",
		"the user has overdrawn a quota, and nothing was done; try again in %v, or raise it with sekali quota set",
		wait.Round(time.Millisecond))
	p.RetryAfter = wait
	return p.With("throttle_ms", (wait + time.Millisecond - 1).Milliseconds())
}

// pace holds a stream back for the throttle time that its user has now. It looks at least every throttleWaitMax
// whether the quotas have changed.
func (s *stream) pace(ctx context.Context) error {
	now := s.Clock.Mono()
	ends, beat := now+s.as.Throttled(front.Reads), now+heartbeatEvery
	for ; now < ends && s.as.Throttled(front.Reads) > 0; now = s.Clock.Mono() {
		if now >= beat {
			if err := s.heartbeat(); err != nil {
				return err
			}
			beat = now + heartbeatEvery
		}
		if !clock.SleepUnless(s.Clock, min(ends-now, throttleWaitMax), ctx.Done()) {
			return ctx.Err()
		}
	}
	return nil
}
