package broker

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/front"
	"sekali/internal/storage/store"
	"sekali/internal/wire"
)

// shareHost is the shareapi.Host of a server.
type shareHost struct {
	s       *Server
	largest *atomic.Int64 // bytes of a ShareFetch response
}

func newShareHost(s *Server) shareHost {
	h := shareHost{s, new(atomic.Int64)}
	h.largest.Store(answerLeast)
	return h
}

func (h shareHost) Go(caller api.Caller, fn func()) {
	c := caller.(*conn)
	c.worker.Store(true)
	h.s.goroutines.Go(func() {
		defer func() {
			if c.closed.Load() { // its writer may have ended before fn called Reserve
				c.listing.end()
			}
		}()
		defer c.catch()
		fn()
	})
}

func (h shareHost) Reserve(ctx context.Context, c api.Caller) (cancel func(), _ error) {
	l := &c.(*conn).listing
	return l.end, l.reserve(ctx, h.largest, h.s.clk)
}

func (h shareHost) LimitWait(c api.Caller, wait time.Duration) time.Duration {
	now := h.s.clk.Mono()
	return c.(*conn).ident.Load().limitWait(now+wait) - now
}

func (shareHost) Hint(c api.Caller, t *store.Topic, partition int32, code int16, nodes *[]wire.Endpoint) *wire.Leader {
	named := hints{*nodes}
	leader := named.leader(c.(*conn), t, partition, code)
	*nodes = named.nodes
	return leader
}

func (h shareHost) RequestAt(ctx context.Context, node int32, req kmsg.Request) (kmsg.Response, error) {
	return h.s.front.As(front.Owner).RequestAt(ctx, node, req)
}
