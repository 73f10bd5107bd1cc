package jobs

import "context"

// fallbacksMax is how many jobs of failed rounds report at once. Each needs connections of its own, with their logins,
// and with an output a transactional id. A thousand at once would stall the worker for seconds.
const fallbacksMax = 16

// fallBack is commit for a job whose round has failed. It waits for its turn. A commit that takes longer than
// sharedWait makes room for the next, so that outputs for a partition which is down cannot block all others.
func (j *job) fallBack(ctx context.Context) error {
	select {
	case j.fallbacks <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}

	makeRoom := func() { <-j.fallbacks }
	slow := j.Clock.AfterFunc(sharedWait, makeRoom)
	defer func() {
		if slow.Stop() {
			makeRoom()
		}
	}()

	return j.commit(ctx, j.outputs)
}
