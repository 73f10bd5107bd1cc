package hold

import "context"

// turn is a lock for work that waits for other nodes, so the wait for it ends with a context.
type turn chan struct{}

func newTurn() turn { return make(turn, 1) }

// take reports false if ctx has ended first.
func (t turn) take(ctx context.Context) bool {
	select {
	case t <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (t turn) end() { <-t }

// until returns a context that ends when stop is closed.
func until(stop <-chan struct{}) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		select {
		case <-stop:
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}
