package adminapi

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/broker/api"
	"sekali/internal/clock"
	"sekali/internal/storage/store"
)

// timeoutOf returns how long a request may take. Many clients send 0 and expect the result, so that sets no limit.
// Any other request gets a second, so that one with a token timeout still does its work.
func timeoutOf(ms int32) time.Duration {
	if ms <= 0 {
		ms = math.MaxInt32
	}
	return max(time.Duration(ms)*time.Millisecond, time.Second)
}

// startTimeout bounds the wait of r.Change for a current view.
func (s *Handlers) startTimeout(r *api.Request, ms int32) { r.Ends = s.clk.Mono() + timeoutOf(ms) }

func (s *Handlers) withTimeout(r *api.Request, ms int32) (context.Context, func()) {
	s.startTimeout(r, ms)
	return clock.WithTimeout(context.Background(), s.clk, timeoutOf(ms))
}

// withAgentTimeout is withTimeout for a call of the cluster's agent. The agent retries for as long as it may, so the
// context also ends with the connection, and a request without a timeout gets the node's.
func (s *Handlers) withAgentTimeout(r *api.Request, ms int32) (context.Context, func()) {
	if ms <= 0 {
		ms = int32(s.core.Timeout().Milliseconds())
	}
	s.startTimeout(r, ms)
	return clock.WithTimeout(r.Caller.Context(), s.clk, timeoutOf(ms))
}

func timedOut() *api.Refused {
	return api.Refuse(kerr.RequestTimedOut, "The request's timeout has passed; the change may still take effect.")
}

// awaitingSettings returns a function for the items of a request whose settings are stored. Its first call waits until
// they are in force on all nodes. If that does not happen, each call returns an error after which clients try again.
// A repeated request waits too, although it changes nothing.
func (s *Handlers) awaitingSettings(r *api.Request) func() *api.Refused {
	return sync.OnceValue(func() *api.Refused {
		if s.core.AwaitSettings(r.Caller.Context()) {
			return nil
		}
		return api.Refuse(kerr.RequestTimedOut, "The change is stored, but a node may still act on the old settings. "+
			"Repeat the request before you rely on it, and see sekali cluster status.")
	})
}

// commitAll runs commit, a call of the store that changes n items under ctx, and returns the error of each item. If the
// node lacks the quorum, commit is not run and every item gets that error.
func commitAll(ctx context.Context, r *api.Request, n int, commit func() []error) (errs []error) {
	if n == 0 {
		return nil
	}

	err := r.ChangeErr(func() error {
		errs = commit()
		return errors.Join(errs...)
	})
	if errs == nil {
		return slices.Repeat([]error{err}, n)
	}

	for i, err := range errs {
		if late := ctx.Err(); late != nil && (errors.Is(err, late) || errors.Is(err, store.ErrNoQuorum)) {
			errs[i] = timedOut()
		}
	}
	return errs
}

// batch collects the items of a request, so that their changes to the metadata share commits.
type batch struct {
	validateOnly bool

	results []*api.Refused // of the items so far
	edits   []store.Edit
	finish  []func(error) // for each edit
}

// add gives the current item an edit. finish gets its outcome, and returns the item's result.
func (b *batch) add(e store.Edit, finish func(error) *api.Refused) {
	item := len(b.results)
	b.edits = append(b.edits, e)
	b.finish = append(b.finish, func(err error) { b.results[item] = finish(err) })
}

// endItem ends the current item, with its result unless it has an edit.
func (b *batch) endItem(no *api.Refused) { b.results = append(b.results, no) }

// commit applies the edits, and returns the result of each item.
func (b *batch) commit(ctx context.Context, r *api.Request, to *store.Store) []*api.Refused {
	apply := func() []error { return to.Apply(ctx, b.validateOnly, b.edits...) }
	for i, err := range commitAll(ctx, r, len(b.edits), apply) {
		b.finish[i](err)
	}
	return b.results
}
