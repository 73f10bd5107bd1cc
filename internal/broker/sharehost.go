package broker

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/front"
	"sekali/store"
	"sekali/wire"
)

// shareHost is the shareapi.Host of a server.
type shareHost struct{ s *Server }

func (h shareHost) Go(c api.Caller, fn func()) {
	h.s.goroutines.Go(func() {
		defer c.(*conn).catch()
		fn()
	})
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
