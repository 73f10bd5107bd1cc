package trio

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/broker/firstbatch"
	"sekali/internal/cluster"
	"sekali/internal/node"
	"sekali/internal/storage/plog"
)

const inFlightMax = 5

// producer is an idempotent client of one partition, with acks=all.
type producer struct {
	w       *world
	place   place
	tp      cluster.TP
	id      int64
	next    int32        // sequence
	pending []batch.View // not acknowledged, in order
}

// connection is a producer's way to one process.
type connection struct {
	p      *process
	tp     cluster.TP
	firsts firstbatch.Set // a connection serves one exchange, so nothing is removed

	expected *int64 // the end of the log that its batches ask for; nil: any
}

// response is what became of one batch.
type response struct {
	plog.AppendOut
	err error
}

var errRetry = errors.New("rejected before the append")

// produce sends batches until the faults end, and retries each until it is acknowledged or its topic deleted.
func (w *world) produce(at place) {
	c := &producer{w: w, place: at}
	for w.sleep(upTo(w.rand, w.script.pace)) {
		key := at.in(w.truth())
		if key == nil {
			continue
		}
		if key.TP != c.tp || len(c.pending) == 0 && w.rand.IntN(8) == 0 {
			*c = producer{w: w, place: at, tp: key.TP, id: coord.FoundPIDsBelow + w.rand.Int64N(1<<60)}
		}
		for n := pick(w.rand, 1, 1, 2, inFlightMax); n > 0 && len(c.pending) < inFlightMax && !w.healing.Load(); n-- {
			v := w.newBatch(c.id, c.next)
			c.pending, c.next = append(c.pending, v), c.next+v.Count()
		}
		if len(c.pending) == 0 {
			return
		}
		if p := w.route(c.tp); p != nil {
			c.exchange(&connection{p: p, tp: c.tp})
		}
	}
}

// addRecords uses a few keys, so that compaction finds work, and values that no other record has.
func (w *world) addRecords(b *batch.Builder) {
	for i := range 1 + w.rand.Int32N(3) {
		r := batch.Record{OffsetDelta: i, Key: []byte{'A' + byte(w.rand.IntN(pick(w.rand, 4, 50)))}}
		if w.rand.IntN(4) > 0 {
			r.Value = fmt.Appendf(nil, "%040x", w.rand.Uint64())
		}
		b.Add(r)
	}
}

func (w *world) newBatch(producer int64, sequence int32) batch.View {
	b := batch.Builder{BaseTime: time.Now().UnixMilli()}
	w.addRecords(&b)
	if producer < 0 {
		return b.Done(0, -1, -1, -1)
	}
	return b.Done(0, producer, 0, sequence)
}

// exchange sends all pending batches without waiting, and takes the responses in order up to the first failure.
func (c *producer) exchange(conn *connection) {
	w := c.w
	var responses []chan response
	for _, v := range c.pending {
		done := make(chan response, 1)
		if !conn.p.call(func(n *node.Node) { conn.handle(n, v, false, done) }) {
			break
		}
		responses = append(responses, done)
		if w.rand.IntN(4) == 0 {
			w.sleep(upTo(w.rand, 8*ms))
		}
	}
	if w.rand.IntN(12) == 0 {
		c.abandon(conn)
		return
	}
	for _, done := range responses {
		r, ok := await(conn.p, done)
		if reject, is := errors.AsType[*plog.RejectError](r.err); is {
			w.failf("%v: node %d rejects the next batch of producer %d in epoch %d: %v", c.place, conn.p.id, c.id,
				r.Epoch, reject)
		}
		if !ok || r.err != nil {
			return
		}
		w.acknowledge(c.tp, c.pending[0], r.AppendOut)
		c.pending = c.pending[1:]
	}
}

// abandon loses the responses of a connection. A copy of its first request still arrives, late.
func (c *producer) abandon(conn *connection) {
	w, v := c.w, c.pending[0]
	w.later(2*time.Second, func() {
		if conn.p.call(func(n *node.Node) { conn.handle(n, v, false, make(chan response, 1)) }) {
			w.count(lateCopies)
		}
	})
}

// handle is the broker's part of a Produce request.
func (c *connection) handle(n *node.Node, v batch.View, noAck bool, done chan<- response) {
	w, v := c.p.w, slices.Clone(v)
	log, epoch, code := n.Leader(storeTP(c.tp), -1)
	if first, behind := c.firsts.Track(storeTP(c.tp), v, 0); behind && log != nil {
		log.Refuse(first.Header())
	}
	led := n.Replicas().Leader(c.tp)
	if code != nil || led == nil || !noAck && !led.Writable() {
		if log != nil {
			log.Refuse(v)
		}
		if code != nil || led == nil {
			w.count(notLeader)
		} else {
			w.count(notEnough)
		}
		respond(c.p, done, response{err: errRetry})
		return
	}
	checked, err := v.Validate(batch.Limits{Deep: true})
	if err != nil {
		w.failf("a client's batch is invalid: %v", err)
		return
	}
	in := plog.AppendIn{Batch: v, Checked: checked, Version: 9, Epoch: epoch, NoAck: noAck}
	if c.expected != nil {
		in.Expect, in.End = true, *c.expected
	}
	out, err := log.Append(in)
	if errors.As(err, new(*plog.RejectError)) {
		w.count(outOfOrder)
	}
	if out.Epoch = epoch; err != nil {
		c.reject(n, log, response{out, err}, done)
		return
	}
	if noAck {
		respond(c.p, done, response{out, err})
		return
	}
	log.AfterCommitted(epoch, out.Until, &plog.Waiter{Fn: func(err error) {
		if errors.Is(err, plog.ErrDeposed) && !c.p.dead() {
			w.count(deposed)
		}
		respond(c.p, done, response{out, err})
	}})
}

// produceWithoutAck sends one batch with acks=0 and no producer id. It may be lost.
func (w *world) produceWithoutAck(p *process, tp cluster.TP) {
	conn, done := &connection{p: p, tp: tp}, make(chan response, 1)
	p.call(func(n *node.Node) {
		if n.Store().Catalog().ByID[tp.Topic] != nil && !n.Store().Catalog().ByID[tp.Topic].Internal {
			conn.handle(n, w.newBatch(-1, -1), true, done)
		}
	})
	if len(done) > 0 && (<-done).err == nil {
		w.count(withoutAck)
	}
}
