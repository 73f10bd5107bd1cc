package front

import (
	"context"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/fronttag"
)

// queueWaits are the requests with which a client waits for available records. Calls share them, and leave them
// running: to end one early would cost its connection, and the next one a login.
type queueWaits struct {
	takes atomic.Uint32

	mu      sync.Mutex
	running map[queueWait]context.Context // ends with the request
}

type queueWait struct {
	as          Identity
	addr, group string
	topic       [16]byte
}

// firstPartition spreads calls over n partitions. Plain turns would starve some when calls for two topics alternate.
func (w *queueWaits) firstPartition(n int) int {
	return int(murmur2(binary.BigEndian.AppendUint32(nil, w.takes.Add(1))) % uint32(n))
}

// awaitAvailable returns when a leader may have a record for the group, or after limit.
func (c Caller) awaitAvailable(ctx context.Context, group string, to *route, limit time.Duration) {
	ctx, wake := context.WithCancel(ctx)
	defer wake()
	for _, l := range to.byLeader(0) {
		defer context.AfterFunc(c.joinWait(group, to, l), wake)()
	}
	c.c.sleep(ctx, limit)
}

func (c Caller) joinWait(group string, to *route, l led) context.Context {
	w, key := &c.c.waits, queueWait{c.as, l.addr, group, to.ID}
	w.mu.Lock()
	defer w.mu.Unlock()
	if ctx := w.running[key]; ctx != nil {
		return ctx
	}
	if w.running == nil {
		w.running = map[queueWait]context.Context{}
	}
	ctx, end := context.WithCancel(context.Background())
	w.running[key] = ctx
	go func() {
		defer end()
		req, began := l.shareFetch(group, to), c.c.clk.Mono()
		req.MaxWaitMillis = int32(fetchWaitMax.Milliseconds())
		got, err := c.send(ctx, l.addr, req, fetchWaitMax)
		ready := err == nil && fronttag.Marked(&got.(*kmsg.ShareFetchResponse).UnknownTags)
		if early := pauseLast - (c.c.clk.Mono() - began); !ready && early > 0 { // a failure must not make callers spin
			c.c.sleep(ctx, early)
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.running, key)
	}()
	return ctx
}
