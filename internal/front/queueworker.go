package front

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

const (
	// knownQueuesMax bounds the queues that a client remembers.
	knownQueuesMax = 1 << 16
	// tellWait bounds the requests that a worker sends as it fails or closes.
	tellWait = time.Second
)

// knownQueues are the queues in which a client has seen progress. It never creates one of them again: after a
// deletion, that would deliver every record once more.
type knownQueues struct {
	mu     sync.Mutex
	id     string                // of a remote client as a worker
	leader map[queueTopic]string // the address of a node that has served it

	lost lostTickets
}

type queueTopic struct {
	group string
	topic [16]byte
}

func (k *knownQueues) add(q queueTopic, addr string) {
	k.mu.Lock()
	defer k.mu.Unlock()

	full := len(k.leader) >= knownQueuesMax && k.leader[q] == ""
	if k.leader == nil || full {
		k.leader = map[queueTopic]string{}
	}
	k.leader[q] = addr
}

// workerID is the name under which queues list the caller. A node is one worker for each host that it serves.
func (c Caller) workerID() *string {
	if c.c.local != nil {
		return new(fmt.Sprint("take-node", c.c.local.Node, "/", c.as.Host))
	}

	k := &c.c.queues
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.id == "" {
		k.id = "take-" + rand.Text()[:12]
	}
	return new(k.id)
}

// workerEpoch tells a queue whether the caller knows it.
func (c Caller) workerEpoch(q queueTopic) int32 {
	k := &c.c.queues
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.leader[q] != "" {
		return share.WorkerResumes
	}
	return 0
}

func queueForgotten(group, topic string) *Error {
	return errorf(ErrNotFound, "queue %.300q, or its progress in topic %q, was deleted, and a new one would deliver "+
		"every record again; to go on, create it with sekali group reset-offsets --queue, at the start offsets that the "+
		"node logged at the deletion", group, topic)
}

// Leave tells the queues that the caller has taken from that it stops. It tries once, since they also notice silence.
func (c Caller) Leave() {
	k, nodes := &c.c.queues, map[string]string{}
	k.mu.Lock()
	for q, addr := range k.leader {
		nodes[q.group] = addr
	}
	k.mu.Unlock()

	ctx, cancel := c.briefly()
	defer cancel()
	for _, group := range slices.Sorted(maps.Keys(nodes)) {
		c.leave(ctx, nodes[group], group, c.workerID())
	}
}

func (c Caller) leave(ctx context.Context, addr, group string, worker *string) {
	req := &kmsg.ShareAcknowledgeRequest{Version: 2, GroupID: &group, MemberID: worker,
		ShareSessionEpoch: share.WorkerLeaves}
	fronttag.Mark(&req.UnknownTags)
	if ctx.Err() == nil {
		_, _ = c.send(ctx, addr, req, 0)
	}
}

// Unsend gives back records that no worker has got, so that their deliveries do not count. The caller must not use
// the receipts again: the next deliveries have the same.
func (c Caller) Unsend(receipts ...Receipt) { c.tell(Ack(share.Unsent), receipts) }

// Excuse says that the deliveries may fail through no fault of their records, so that none is dropped for it. The
// receipts stay current.
func (c Caller) Excuse(receipts ...Receipt) { c.tell(Ack(share.Excuse), receipts) }

// tell never repeats a request, since a repeated Unsend could hit the next delivery. After a failure the locks expire.
func (c Caller) tell(ack Ack, receipts []Receipt) {
	all, _ := gather(receipts)
	if len(all) == 0 {
		return
	}

	ctx, cancel := c.briefly()
	defer cancel()

	var wg sync.WaitGroup
	for some := range slices.Chunk(all, acksAtOnce) {
		for _, h := range some {
			wg.Go(func() {
				if to, _, err := c.route(ctx, h.Topic); err == nil {
					if addr, err := to.leader(h.Partition); err == nil {
						_, _ = c.send(ctx, addr, h.request(Verdict{Ack: ack}, c.workerID()), 0)
					}
				}
			})
		}
		wg.Wait()
	}
}

// briefly returns a context for requests that follow the end of the caller's own.
func (c Caller) briefly() (context.Context, func()) {
	ctx, cancel := context.WithCancel(context.Background())
	timer := c.c.clk.AfterFunc(tellWait, cancel)
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}

// workersFault reports whether a transaction ends for a reason that any other record would meet too.
func (t *transaction) workersFault(ctx context.Context) bool {
	if t.failed == nil {
		return ctx.Err() == context.Canceled
	}
	return slices.ContainsFunc([]error{ErrDenied, ErrNotFound, ErrDedupOff, ErrPending, ErrUnavailable, ErrFull,
		ErrStorage, ErrLockLost}, t.failed.is)
}
