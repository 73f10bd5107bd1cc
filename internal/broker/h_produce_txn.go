package broker

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"sekali/coord"
	"sekali/internal/engine"
	"sekali/internal/front/fronttag"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// implicitAddVersion is the Produce version from which on a write registers its partition in the transaction (KIP-890).
const implicitAddVersion = 12

// abortableVersion is the Produce version from which on clients know that a transaction can be aborted (KIP-890).
const abortableVersion = 11

// txnPartsAtOnce bounds the room made for batches that a request lists and that may yet be invalid.
const txnPartsAtOnce = 64

// txnPartsKept is the most batches for which an idle txnBatches keeps room.
const txnPartsKept = 256

// txnPart is one transactional batch of a Produce request.
type txnPart struct {
	q *part
	b engine.Batch
}

// txnBatches is the transactional batches of one Produce request. It is used by the executor and, if partitions are
// registered, by the coordinator's callback. It returns to the pool once both are done; where a callback is possible
// and does not come, it is left to the collector.
type txnBatches struct {
	parts   []txnPart
	batches []*engine.Batch // of parts
	users   atomic.Int32
}

var txnBatchesPool = sync.Pool{New: func() any { return new(txnBatches) }}

// executed ends the executor's use.
func (x *txnBatches) executed() {
	for i := range x.parts {
		x.parts[i].b.In.IDs.Release()
	}
	x.release()
}

// registered is the coordinator's callback.
func (x *txnBatches) registered(code *kerr.Error) {
	for i := range x.parts {
		if t := &x.parts[i]; t.b.Registering {
			t.q.registered(code)
		}
	}
	x.release()
}

func (x *txnBatches) release() {
	if x.users.Add(-1) == 0 && cap(x.parts) <= txnPartsKept {
		clear(x.parts)
		clear(x.batches)
		x.parts, x.batches = x.parts[:0], x.batches[:0]
		txnBatchesPool.Put(x)
	}
}

// addTxn keeps a transactional batch for produceTxn.
func (q *part) addTxn(log *plog.Log, t *store.Topic, partition int32, in *plog.AppendIn) {
	p := q.p
	if p.txn == nil {
		p.txn = txnBatchesPool.Get().(*txnBatches)
		p.txn.users.Store(1)
		p.txn.parts = slices.Grow(p.txn.parts, min(len(p.parts), txnPartsAtOnce))
	}
	p.txn.parts = append(p.txn.parts, txnPart{q: q, b: engine.Batch{
		Log: log, In: *in, TP: coord.TP{Topic: t.Name, ID: t.ID, Partition: partition},
	}})
	q.waits.Add(1) // taken back below where nothing was registered
}

// produceTxn appends the transactional batches of a request (spec/transactions.md 5.4). They are of one producer. The
// executor waits for the coordinator's answer, so that what the client has pipelined stays in order; what is to become
// durable is waited for by the answer alone.
func (s *Server) produceTxn(p *produce, req *kmsg.ProduceRequest) {
	s.topology.StartCoordinators()
	x := p.txn
	pid, epoch := x.parts[0].b.In.Batch.Producer()
	in := coord.Part{TxnID: *req.TransactionID, PID: pid, Epoch: epoch}
	if code := p.c.Owns(in.TxnID, pid, x.logs); code != nil {
		for i := range x.parts {
			t := &x.parts[i]
			t.q.unconfirmed(t, produceTxnCode(req.Version, code))
		}
		return
	}
	x.batches = slices.Grow(x.batches, len(x.parts))
	for i := range x.parts {
		x.batches = append(x.batches, &x.parts[i].b)
	}
	add := req.Version >= implicitAddVersion
	if add {
		x.users.Add(1)
	}
	s.engine.AppendTxn(in, add, x.batches, x.registered)
	for i := range x.parts {
		t := &x.parts[i]
		q := t.q
		if !t.b.Registering {
			q.waits.Add(-1)
		}
		if t.b.Code != nil {
			if errors.Is(t.b.Code, kerr.CoordinatorNotAvailable) && !s.clustered && s.core.AnyDiskFull() {
				q.outcome(fronttag.DiskFull, 0) // the coordinator's log has no room either, which its code cannot say
			}
			q.unconfirmed(t, produceTxnCode(req.Version, t.b.Code))
			continue
		}
		q.out = t.b.Out
		q.out.Err = nil // it may lie in the batch
		tp := store.TP{Topic: t.b.TP.Topic, ID: t.b.TP.ID, Partition: t.b.TP.Partition}
		q.appended(s, t.b.Log, t.b.In.Batch, tp, t.b.Err)
	}
}

// registered is told once the registration of the part is durable, or never will be: then the batch may be in the log,
// and the retry of it is a duplicate.
func (q *part) registered(code *kerr.Error) {
	if code == nil {
		q.landed()
	} else {
		q.fail(produceTxnCode(q.p.version, code))
	}
}

// unconfirmed answers a batch that the coordinator did not let into its transaction. After a retriable code the batches
// behind it must not be taken for the producer's first.
func (q *part) unconfirmed(t *txnPart, code int16) {
	if code == kerr.NotEnoughReplicas.Code || code == kerr.ConcurrentTransactions.Code {
		t.b.Log.Refuse(t.b.In.Batch)
	} else {
		q.p.c.s.metrics.Unconfirmed()
	}
	q.refuse(code, plog.Tiered(t.b.Log).LogStart())
}

// produceTxnCode is what a version of Produce is told of the coordinator's refusal (spec/transactions.md 5.0, 5.4).
func produceTxnCode(version int16, code *kerr.Error) int16 {
	switch code {
	case kerr.ProducerFenced, kerr.InvalidProducerEpoch:
		return kerr.InvalidProducerEpoch.Code
	case kerr.TransactionAbortable, kerr.MessageTooLarge:
		// The last: the record of the transaction does not fit the transaction log with one partition more.
		if version < abortableVersion {
			return kerr.InvalidTxnState.Code
		}
		return kerr.TransactionAbortable.Code
	case kerr.ConcurrentTransactions:
		if version >= implicitAddVersion {
			return code.Code
		}
		return kerr.NotEnoughReplicas.Code
	case kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.NotCoordinator:
		return kerr.NotEnoughReplicas.Code
	}
	return code.Code
}
