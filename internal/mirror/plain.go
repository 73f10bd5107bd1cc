package mirror

import (
	"context"
	"sync"
	"time"

	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/standby"
)

// A plain record is final once it is in its partition, and may depend on any commit that was acknowledged before it. So
// it waits for a cut as a commit marker does (M15). That is not needed during a lull, while the source's transaction
// log is as long as at the last cut, and so a source without transactions has nothing written twice.
//
// If the source has transactions, the journal must note such records before they pass, or a target whose journal went
// back in time could not be told from an intact one (M3). That costs a state, which is worth it only for a backlog.

const (
	// lullTimeout bounds the time for which a broker that hangs keeps all batches from being stored.
	lullTimeout = 2 * time.Second
	// After an error, plain records are held for so many ticks before the source is asked again.
	lullRetryTicks = 10
)

// lull is what the source last said about its transaction log. All lanes share one request.
type lull struct {
	mu             sync.Mutex // taken before run.mu
	asked, retryAt time.Time
	logged         int64
}

// clearPlain lets the plain records of deliveries enter their partitions, if there is a lull.
func (r *run) clearPlain(ctx context.Context, deliveries []delivery) {
	ends := map[*partition]int64{}
	r.locked(func() {
		for _, d := range deliveries {
			p := d.part
			worth := r.savedLogged == 0 || d.fetched.Next < d.fetched.End
			if p != nil && worth && d.fetched.Next > max(p.savedLimit, p.Clear) && standby.HasPlain(d.fetched.Batches) {
				ends[p] = max(d.fetched.Next, d.fetched.End) // so that a backlog needs only one request
			}
		}
	})
	if len(ends) == 0 || !r.inLull(ctx) {
		return
	}

	var checked bool // standby.Unvouched checks plain records against the saved cut, or against the next
	r.locked(func() {
		for p, end := range ends {
			p.Cleared = max(p.Cleared, end)
		}
		nextHasTransactions := r.state.Cut != nil && r.state.Cut.Logged > 0
		checked = r.savedLogged > 0 || nextHasTransactions
	})
	if checked && r.save(ctx, nil) != nil {
		return
	}

	r.locked(func() {
		for p, end := range ends {
			p.Clear = end
			p.Waiting = false
		}
	})
	r.held.raise()
}

// inLull reports whether every commit that was acknowledged before the call is known to be in the journal's cut.
func (r *run) inLull(ctx context.Context) bool {
	l := &r.lull
	called := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()

	r.mu.Lock()
	md, covered := r.metadata, r.savedLogged
	r.mu.Unlock()
	if l.logged > covered || time.Now().Before(l.retryAt) {
		return false
	}

	if !l.asked.After(called) {
		retry.Sleep(ctx, r.tick/20-time.Since(l.asked))
		ctx, cancel := context.WithTimeout(ctx, lullTimeout)
		defer cancel()

		asked := time.Now()
		logged, err := r.Source.Logged(ctx, md)
		if err != nil {
			l.retryAt = time.Now().Add(lullRetryTicks * r.tick)
			return false
		}
		l.asked, l.logged = asked, logged
	}
	return l.logged == covered
}
