package cluster

import "context"

// step returns the next change that a request needs on a view; without one the request is finished.
type step func(*View) (*change, error)

// submit queues requests together, so that they share transactions, and waits for their results.
func (a *Agent) submit(ctx context.Context, steps ...step) []error {
	results := make([]chan error, len(steps))
	for i, next := range steps {
		results[i] = make(chan error, 1)
		a.enqueue(func(v *View) (*change, error) {
			c, err := next(v)
			if c != nil && ctx.Err() != nil {
				return nil, ctx.Err()
			}
			return c, err
		}, func(err error) { results[i] <- err })
	}

	errs := make([]error, len(steps))
	for i, result := range results {
		select {
		case errs[i] = <-result:
		case <-ctx.Done():
			errs[i] = ctx.Err()
			if len(result) > 0 { // select may have passed over a result that was ready
				errs[i] = <-result
			}
		}
	}
	return errs
}
