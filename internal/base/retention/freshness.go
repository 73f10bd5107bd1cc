package retention

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
)

// staleFinding is how long a node may go without a confirmation of its settings before an operator is told.
const staleFinding = time.Minute

// Moment is a point in the time that a node has counted, in milliseconds. Unlike the monotonic clock, that count
// includes a suspension of the machine as soon as it makes anything older.
type Moment int64

// Freshness knows up to which moment the settings of a cluster node are certain to be the cluster's.
//
// A node that was paused or cut off may still have a setting that has long been taken back, and nothing in its own
// state tells it so. There is therefore one rule for all that destroys by a setting: a thing goes only if it was due at
// a moment up to which the settings are confirmed. The caller must read that moment before it reads the setting,
// because the two can be any time apart.
//
// A nil Freshness is that of a single node, whose settings are always current. Any goroutine may use it.
type Freshness struct {
	calm *clock.Calm
	ask  func()
	asOf atomic.Int64

	mu    sync.Mutex
	moved chan struct{} // closed when asOf rises
}

// NewFreshness is for a node that has not judged any age yet, and will read its settings before it does. ask hurries
// the next call of Confirm, and must not block.
func NewFreshness(calm *clock.Calm, ask func()) *Freshness {
	f := &Freshness{calm: calm, ask: ask, moved: make(chan struct{})}
	f.asOf.Store(int64(f.Now()))
	return f
}

// Now returns the present moment.
func (f *Freshness) Now() Moment {
	if f == nil {
		return 0
	}
	return Moment(f.calm.Counted())
}

// AsOf returns the latest moment such that every change made before it is in force on this node.
func (f *Freshness) AsOf() Moment {
	if f == nil {
		return 0
	}
	return Moment(f.asOf.Load())
}

// Since returns the milliseconds that have passed since a moment.
func (f *Freshness) Since(m Moment) int64 { return int64(f.Now() - m) }

// Staleness returns the milliseconds since AsOf. Take them off an age that was read before this call, and compare the
// rest with a setting that is read after it.
func (f *Freshness) Staleness() int64 { return f.Since(f.AsOf()) }

// Confirm notes that every change made before a moment is in force.
func (f *Freshness) Confirm(m Moment) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if m <= f.AsOf() {
		return
	}

	f.asOf.Store(int64(m))
	close(f.moved)
	f.moved = make(chan struct{})
}

// Await returns once every change that was made before the call is in force, or with the error of ctx. It is for work
// that has decided what to destroy and may block: afterwards it checks that its settings are still the same.
func (f *Freshness) Await(ctx context.Context) error {
	if f == nil {
		return nil
	}

	called := f.Now()
	for {
		f.mu.Lock()
		moved := f.moved
		f.mu.Unlock()
		if f.AsOf() >= called {
			return nil
		}

		f.ask()
		select {
		case <-moved:
		case <-ctx.Done():
			return fmt.Errorf("the settings could not be confirmed by a majority of the nodes: %w", ctx.Err())
		}
	}
}

// Overdue reports for how long the settings have gone unconfirmed, if an operator should know.
func (f *Freshness) Overdue() (since time.Duration, overdue bool) {
	since = clock.Millis(f.Staleness())
	return since, since >= staleFinding
}
