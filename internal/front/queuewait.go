package front

import (
	"context"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

// queueWaits are the requests with which a client waits for available records. Calls share them, and unless they are
// canceled leave them running: to end one early would cost its connection, and the next one a login.
type queueWaits struct {
	takes atomic.Uint32

	mu      sync.Mutex
	running map[queueWait]*waitRequest
}

type waitRequest struct {
	ctx     context.Context // ends with the request
	end     func()
	callers atomic.Int32
}

type queueWait struct {
	as          Identity
	addr, group string
	topic       [16]byte
	load        share.Load
}

// firstPartition spreads calls over n partitions. Plain turns would starve some when calls for two topics alternate.
func (w *queueWaits) firstPartition(n int) int {
	return int(murmur2(binary.BigEndian.AppendUint32(nil, w.takes.Add(1))) % uint32(n))
}

// awaitAvailable returns when a leader may have a record for the group, or after limit.
func (c Caller) awaitAvailable(ctx context.Context, group string, to *route, load share.Load, limit time.Duration) {
	waiting, wake := context.WithCancel(ctx)
	defer wake()

	for _, l := range to.byLeader(0) {
		r := c.joinWait(group, to, l, load, limit)
		defer context.AfterFunc(r.ctx, wake)()
		defer func() {
			// The request would keep a worker that was stopped among the queue's members.
			if r.callers.Add(-1) == 0 && ctx.Err() == context.Canceled {
				r.end()
			}
		}()
	}

	c.c.sleep(waiting, limit)
}

// joinWait counts the caller into the request that waits at a leader, and starts one if none runs. The request asks for
// no records, so it locks none.
func (c Caller) joinWait(group string, to *route, l led, load share.Load, limit time.Duration) *waitRequest {
	w, key := &c.c.waits, queueWait{c.as, l.addr, group, to.ID, load}
	w.mu.Lock()
	defer w.mu.Unlock()

	if r := w.running[key]; r != nil && r.ctx.Err() == nil {
		r.callers.Add(1)
		return r
	}

	if w.running == nil {
		w.running = map[queueWait]*waitRequest{}
	}
	r := &waitRequest{}
	r.ctx, r.end = context.WithCancel(context.Background())
	r.callers.Add(1)
	w.running[key] = r

	go func() {
		defer r.end()
		req, began := c.shareFetch(l, group, to), c.c.clk.Mono()
		req.MaxWaitMillis = int32(min(limit, fetchWaitMax).Milliseconds())
		fronttag.AttachLoad(&req.UnknownTags, int8(load))
		got, err := c.send(r.ctx, l.addr, req, fetchWaitMax)

		ready := err == nil && fronttag.Marked(&got.(*kmsg.ShareFetchResponse).UnknownTags)
		if early := min(pauseLast, limit) - (c.c.clk.Mono() - began); !ready && early > 0 {
			c.c.sleep(r.ctx, early) // a failure must not make callers spin
		}

		w.mu.Lock()
		defer w.mu.Unlock()
		if w.running[key] == r {
			delete(w.running, key)
		}
	}()
	return r
}
