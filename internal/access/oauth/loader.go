package oauth

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
)

const (
	// requestGap is the least time between two loads that tokens cause, whatever keys they name.
	requestGap = time.Second
	// reloadWait is the longest that a login waits for a load.
	reloadWait = 3 * time.Second
	// pauseMin keeps settings of 0 from flooding the provider.
	pauseMin = 10 * time.Millisecond
)

// loader keeps the provider's keys current. After a failed load the last good set stays in force.
type loader struct {
	cfg     Config
	current atomic.Pointer[keySet]
	failing atomic.Bool
	stop    context.CancelFunc
	stopped chan struct{}
	wanted  chan struct{} // holds a value while a load is requested

	mu   sync.Mutex
	next chan struct{} // closed at the end of the next load that begins
}

func startLoader(c Config) *loader {
	ctx, stop := context.WithCancel(context.Background())
	l := &loader{cfg: c, stop: stop, stopped: make(chan struct{}), wanted: make(chan struct{}, 1),
		next: make(chan struct{})}
	l.current.Store(&keySet{})
	go l.run(ctx)
	return l
}

func (l *loader) close() {
	l.stop()
	<-l.stopped
}

func (l *loader) run(ctx context.Context) {
	defer close(l.stopped)
	clk := l.cfg.Clock
	var backoff, gapEnds time.Duration

	for ctx.Err() == nil {
		pause := l.cfg.Refresh
		if l.load(ctx) {
			backoff = 0
		} else {
			backoff = min(max(2*backoff, l.cfg.Backoff, pauseMin), l.cfg.BackoffMax)
			pause = backoff
		}

		due := make(chan struct{})
		timer := clk.AfterFunc(max(pause, pauseMin), func() { close(due) })
		select {
		case <-ctx.Done():
		case <-due:
		case <-l.wanted:
			if early := gapEnds - clk.Mono(); early > 0 {
				clock.SleepUnless(clk, early, ctx.Done())
			}
			gapEnds = clk.Mono() + requestGap
		}
		timer.Stop()
	}
}

// load serves all requests that were made before it began, and reports whether it succeeded.
func (l *loader) load(ctx context.Context) bool {
	l.mu.Lock()

	// The argument is evaluated now, so this closes the channel of the requests so far, and not the new one.
	defer close(l.next)
	l.next = make(chan struct{})
	select {
	case <-l.wanted:
	default:
	}
	l.mu.Unlock()

	var set *keySet
	text, err := l.cfg.Load(ctx)
	if err == nil {
		set, err = parseKeys(text)
	}
	if err != nil {
		if !l.failing.Swap(true) && ctx.Err() == nil {
			l.cfg.Log.Warn("OAuth keys cannot be loaded, retrying", "keys_in_force", len(l.current.Load().keys), "err", err)
		}
		return false
	}

	old := l.current.Swap(set)
	for _, cause := range set.skipped {
		if !slices.Contains(old.skipped, cause) {
			l.cfg.Log.Info("OAuth key skipped", "cause", cause) // no warning: Keycloak always has one for encryption
		}
	}
	if l.failing.Swap(false) || !slices.Equal(old.ids(), set.ids()) {
		l.cfg.Log.Info("OAuth keys loaded", "ids", set.ids())
	}
	return true
}

// request asks for a load, and returns a channel that is closed at its end.
func (l *loader) request() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case l.wanted <- struct{}{}:
	default:
	}
	return l.next
}

// reload asks for a load, and reports whether that succeeded in time. It does not wait for a provider that is down.
func (l *loader) reload(ctx context.Context) bool {
	loaded := l.request()
	if l.failing.Load() {
		return false
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer l.cfg.Clock.AfterFunc(reloadWait, cancel).Stop()
	select {
	case <-loaded:
		return !l.failing.Load()
	case <-ctx.Done():
	case <-l.stopped:
	}
	return false
}
