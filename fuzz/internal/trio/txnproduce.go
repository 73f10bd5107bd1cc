package trio

import (
	"errors"
	"slices"
	"time"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/cluster"
	"sekali/internal/engine"
	"sekali/internal/node"
	"sekali/internal/storage/plog"
	"sekali/pidmap"

	"github.com/twmb/franz-go/pkg/kerr"
)

// txnBatch is a transactional batch that is not acknowledged.
type txnBatch struct {
	tp   coord.TP
	view batch.View
}

// txnResponse is what became of one.
type txnResponse struct {
	txnBatch
	plog.AppendOut
	code *kerr.Error
}

// write sends one batch to each place, and reports whether the session can go on. If it gives a batch up, or finds no
// topic, the transaction is in doubt.
func (s *session) write(to ...place) bool {
	w := s.w
	var pending []txnBatch
	var tps []coord.TP
	for _, at := range to {
		key := at.in(w.truth())
		if key == nil || s.doubt {
			s.doubt = true
			return len(s.touched) > 0
		}
		b := txnBatch{at.participant(key.TP), s.newBatch(key.TP)}
		pending, tps = append(pending, b), append(tps, b.tp)
	}
	if !s.survives("AddPartitionsToTxn", s.register(tps...)) {
		return false
	}
	switch {
	case w.healing.Load():
	case s.tv < 2 && w.straying.Swap(false):
		s.stray(pending, 50*ms, 800*ms)
		return true
	case w.rand.IntN(12) == 0:
		patience := upTo(w.rand, 400*ms)
		s.stray(pending, patience, 2*patience+50*ms)
		return true
	}
	tries := pick(w.rand, 1, 4, 20, 20, 20, 20)
	code := w.retry(func() (code *kerr.Error) {
		if tries--; tries < -len(to) || w.truth().Partition(clusterTP(pending[0].tp)) == nil {
			return nil
		}
		if pending, code = s.exchange(pending); code == nil && len(pending) > 0 {
			return errNoResponse
		}
		return code
	})
	s.doubt = len(pending) > 0
	return s.survives("Produce", code)
}

// stray gives up on Produce requests that are held up on their way. They arrive around the abort, or long after it.
func (s *session) stray(pending []txnBatch, patience, delay time.Duration) {
	w, in := s.w, s.part()
	for _, b := range pending {
		w.later(delay, func() {
			p := w.route(clusterTP(b.tp))
			request(p, func(n *node.Node, reply func([]txnResponse)) { reply(p.handleTxn(n, in, []txnBatch{b})) })
		})
	}
	w.sleep(patience)
	s.doubt = true
}

// exchange sends one Produce request to the leader of the first batch, and returns the batches that are still pending.
func (s *session) exchange(pending []txnBatch) (rest []txnBatch, fatal *kerr.Error) {
	w, p, in := s.w, s.w.route(clusterTP(pending[0].tp)), s.part()
	handler := func(n *node.Node, reply func([]txnResponse)) { reply(p.handleTxn(n, in, pending)) }
	if p != nil && w.rand.IntN(6) == 0 {
		w.later(pick(w.rand, 40*ms, 1500*ms), func() {
			if _, ok := request(p, handler); ok {
				w.count(lateCopies)
			}
		})
	}
	responses, _ := request(p, handler)
	if w.rand.IntN(12) == 0 {
		return pending, nil
	}
	rest = slices.Clone(pending)
	for _, r := range responses {
		tp := clusterTP(r.tp)
		switch {
		case r.code == nil:
			w.acknowledge(tp, r.view, r.AppendOut)
			s.epochs[tp] = max(s.epochs[tp], r.Epoch)
			rest = slices.DeleteFunc(rest, func(b txnBatch) bool { return b.tp == r.tp })
		case !retriable(r.code) && r.Epoch >= s.epochs[tp]: // a deposed leader may lack the batch before
			fatal = r.code
		}
	}
	return rest, fatal
}

// handleTxn is the broker's part of a transactional Produce request. It skips the partitions that it does not lead.
func (p *process) handleTxn(n *node.Node, in coord.Part, sent []txnBatch) (responses []txnResponse) {
	var batches []*engine.Batch
	for _, b := range sent {
		log, epoch, code := n.Leader(storeTP(clusterTP(b.tp)), -1)
		if led := n.Replicas().Leader(clusterTP(b.tp)); code != nil || led == nil || !led.Writable() {
			continue
		}
		v := slices.Clone(b.view)
		checked, err := v.Validate(batch.Limits{Deep: true})
		if err != nil {
			p.w.failf("a client's batch is invalid: %v", err)
		}
		batches = append(batches, &engine.Batch{Log: log, TP: b.tp,
			In: plog.AppendIn{Batch: v, Checked: checked, Version: 11 + int16(in.TV/2), Epoch: epoch}})
		responses = append(responses, txnResponse{txnBatch: b})
	}
	if len(batches) == 0 {
		return nil
	}
	registered := make(chan *kerr.Error, 1)
	n.Engine().AppendTxn(in, in.TV == 2, batches, func(code *kerr.Error) { registered <- code })
	var registration *kerr.Error
	if slices.ContainsFunc(batches, func(b *engine.Batch) bool { return b.Registering }) {
		registration = awaitCode(p, registered)
	}
	for i, b := range batches {
		r := &responses[i]
		r.AppendOut, r.code = b.Out, p.commitBatch(b, registration)
		r.Epoch = b.In.Epoch
	}
	return responses
}

func awaitCode(p *process, response <-chan *kerr.Error) *kerr.Error {
	if code, ok := await(p, response); ok {
		return code
	}
	return errNoResponse
}

// commitBatch waits until an appended batch is committed, and returns the client's code.
func (p *process) commitBatch(b *engine.Batch, registration *kerr.Error) *kerr.Error {
	reject, rejected := errors.AsType[*plog.RejectError](b.Err)
	switch {
	case b.Code != nil:
		return b.Code
	case rejected && reject.Decision.Verdict == pidmap.Fenced:
		return kerr.InvalidProducerEpoch
	case rejected && reject.Decision.Verdict == pidmap.TxnUnverified:
		return kerr.InvalidTxnState
	case rejected:
		return kerr.OutOfOrderSequenceNumber
	case b.Err != nil:
		return kerr.NotLeaderForPartition
	case b.Registering && registration != nil:
		return registration
	}
	done := make(chan *kerr.Error, 1)
	b.Log.AfterCommitted(b.In.Epoch, b.Out.Until, &plog.Waiter{Fn: func(err error) {
		if err != nil {
			done <- kerr.RequestTimedOut
		} else {
			done <- nil
		}
	}})
	return awaitCode(p, done)
}

// newBatch makes the transaction's next batch for a partition, and tells the history whose records they are.
func (s *session) newBatch(tp cluster.TP) batch.View {
	w, first := s.w, s.sequences[tp]
	b := batch.Builder{BaseTime: time.Now().UnixMilli()}
	if ids := w.truth().Topic(idTopic); ids != nil && ids.ID == tp.Topic {
		s.addMessages(&b)
	} else {
		w.addRecords(&b)
	}
	v := b.Done(batch.AttrTransactional, s.pair.PID, s.pair.Epoch, first)
	s.sequences[tp] += v.Count()
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range v.Count() {
		w.histories[tp].transactions[origin{s.pair.PID, s.pair.Epoch, first + i}] = s.txn
	}
	return v
}
