package coord

import "context"

// FinishDue is a Tick that returns when every shard has had it, or when ctx ends.
func (c *Coordinator) FinishDue(ctx context.Context) {
	shards := c.all()
	done, posted := make(chan struct{}, len(shards)), 0
	for _, s := range shards {
		tick := func() {
			s.tick()
			done <- struct{}{}
		}
		if s.post(tick) {
			posted++
		}
	}

	for range posted {
		select {
		case <-done:
		case <-ctx.Done():
			return
		}
	}
}
