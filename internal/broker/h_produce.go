package broker

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/broker/firstbatch"
	"sekali/internal/cluster/replica"
	"sekali/internal/front/fronttag"
	"sekali/internal/metrics"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// zstdVersion is the first version of Produce whose batches may be compressed with zstd (KIP-110).
const zstdVersion = 7

// acks of a Produce request. acksLeader waits like acksAll: it is the default of several clients, and whoever gets an
// acknowledgement relies on it.
const (
	acksAll    = -1
	acksNone   = 0
	acksLeader = 1
)

// produce is one Produce request from its execution until its answer is complete. Every partition is a part; left
// counts those that are open and, while the request is executed, one more. It is not pooled: a log may hold the
// waiter of a part long after its timer answered for it.
type produce struct {
	c       *conn
	slot    *slot
	meter   *telemetry.Meter
	txnID   string // the request's pointer would keep its records in memory
	version int16
	acks    int16
	failed  bool  // some partition was refused; executor only
	leased  bool  // the node acts on all settings that were acknowledged before the request; executor only
	synced  bool  // catchUp has run; executor only
	stale   bool  // and has failed
	named   int32 // records in the record errors of the response; executor only
	ends    time.Duration
	left    atomic.Int32
	parts   []part
	txn     *txnBatches // appended when all parts were looked at; nil: none. Executor only
	resp    kmsg.ProduceResponse

	// Room for the common case, so that it takes one allocation.
	part1  [1]part
	topic1 [1]kmsg.ProduceResponseTopic
	resp1  [1]kmsg.ProduceResponseTopicPartition
}

// part is one partition of a Produce request. Who wins taken fills the answer, then lets left fall; a lost claim
// changes nothing. waits counts what the answer waits for: the batch, and of one that registered its partition in a
// transaction the registration, too.
type part struct {
	p         *produce
	waiter    plog.Waiter
	taken     atomic.Bool
	held      atomic.Bool // it was rejected, and the response waits until that is final
	waits     atomic.Int32
	ids       bool             // the request names topics by id
	tagged    bool             // it states conditions, and gets its outcome
	verdict   fronttag.Verdict // of a rejection
	protected bool             // by sequence numbers or message ids
	behind    bool             // it follows first, and is not that batch itself
	code      int16
	records   int32 // as the batch claims
	end       int64 // of the log, with the verdict Moved
	out       plog.AppendOut
	leader    *replica.Leader // on a cluster node
	first     *firstbatch.Pending
	topic     *kmsg.ProduceResponseTopic
	answer    *kmsg.ProduceResponseTopicPartition

	// For the notices; the executor sets them.
	refused  *kerr.Error // the code with which the executor has rejected it
	noticed  bool        // that rejection has a notice of its own
	storedIn string      // its topic, if it was stored and is not protected
}

// produce appends every partition of a request. It returns when the bytes are written; the answer is complete when
// they are committed, or at once with acks=0.
func (s *Server) produce(c *conn, r *pending) {
	req := r.msg.(*kmsg.ProduceRequest)
	p := newProduce(c, r.slot, req)
	mirrored := p.fromMirror(req)
	if mirrored {
		p.appendMirrored(req)
	} else {
		s.appendParts(p, req)
	}
	if p.txn != nil {
		p.slot.quota.Pause() // it waits for the coordinator; validating the batches was the work
		s.produceTxn(p, req)
		p.txn.executed()
		p.txn = nil
	}
	if p.failed && !mirrored {
		s.noteRejections(p, req)
	}
	c.drop(r)
	if p.acks == acksNone {
		p.slot.hangup = p.failed
		p.resp.Topics = nil
	} else {
		p.slot.msg = &p.resp
	}
	if p.left.Add(-1) > 0 {
		c.await(p)
		return
	}
	p.finish()
	c.slots.flush() // to wake the writer costs more than the write
}

// appendParts appends the batches of a request, or rejects them, within one commit round.
func (s *Server) appendParts(p *produce, req *kmsg.ProduceRequest) {
	code, transactional := s.requestCode(req)
	if transactional && !s.guard.May(p.c, auth.Write, auth.TransactionalID, *req.TransactionID) {
		code = kerr.TransactionalIDAuthorizationFailed.Code
	}
	p.slot.quota.Pause()
	if s.clustered && code == 0 && p.awaitLeadership(req) {
		p.catchUp()
	}
	p.slot.quota.Resume()
	if len(p.parts) > 1 {
		s.store.Expect()
		defer s.store.Arrived()
	}
	n := 0
	for i := range req.Topics {
		t := &req.Topics[i]
		topic := s.produceTopic(req.Version, t)
		code := code
		if code == 0 && !s.guard.MayTopic(p.c, auth.Write, topic, t.Topic) {
			code = kerr.TopicAuthorizationFailed.Code
		}
		var limits batch.Limits
		if topic != nil {
			limits = s.limitsOf(req.Version, &topic.Config)
		}
		for j := range t.Partitions {
			q := &p.parts[n]
			n++
			if code != 0 {
				q.refuse(code, -1)
			} else {
				q.append(s, &limits, topic, t, &t.Partitions[j])
			}
		}
	}
}

func newProduce(c *conn, sl *slot, req *kmsg.ProduceRequest) *produce {
	p := &produce{c: c, slot: sl, meter: c.meterFor(sl.hdr.ClientID), version: req.Version, acks: req.Acks}
	p.ends = sl.read + time.Duration(max(req.TimeoutMillis, 0))*time.Millisecond
	p.resp.Version, p.txnID = req.Version, api.OrEmpty(req.TransactionID)
	if sl.quota != nil {
		c.noteTxnID(p.txnID)
	}

	n := 0
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	p.left.Store(int32(n) + 1)
	answers := p.resp1[:]
	p.resp.Topics, p.parts = p.topic1[:], p.part1[:]
	if len(req.Topics) != 1 {
		p.resp.Topics = make([]kmsg.ProduceResponseTopic, len(req.Topics))
	}
	if n != 1 {
		p.parts, answers = make([]part, n), make([]kmsg.ProduceResponseTopicPartition, n)
	}
	at := 0
	for i := range req.Topics {
		t := &req.Topics[i]
		end := at + len(t.Partitions)
		p.resp.Topics[i] = kmsg.ProduceResponseTopic{
			Topic: t.Topic, TopicID: t.TopicID, Partitions: answers[at:end:end]}
		for j := range t.Partitions {
			q := &p.parts[at+j]
			q.p, q.ids = p, req.Version >= 13
			q.topic, q.answer = &p.resp.Topics[i], &answers[at+j]
			q.tagged, q.verdict = t.Partitions[j].UnknownTags.Len() > 0, fronttag.Rejected
			q.records = claimedRecords(t.Partitions[j].Records)
			q.waits.Store(1)
			*q.answer = kmsg.NewProduceResponseTopicPartition()
			q.answer.Partition = t.Partitions[j].Partition
			q.answer.BaseOffset = -1
		}
		at = end
	}
	return p
}

// requestCode is what refuses the whole request. If nothing does,
// transactional reports whether it has a transactional id and a batch that is part of a transaction.
func (s *Server) requestCode(req *kmsg.ProduceRequest) (code int16, transactional bool) {
	if req.Acks < acksAll || req.Acks > acksLeader {
		return kerr.InvalidRequiredAcks.Code, false
	}
	pid, epoch, seen := int64(-1), int16(-1), false
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			v, _, err := batch.Next(req.Topics[i].Partitions[j].Records)
			if err != nil || !v.Attrs().Transactional() {
				continue
			}
			p, e := v.Producer()
			same := !seen || p == pid && e == epoch
			if req.TransactionID != nil && same {
				pid, epoch, seen = p, e, true
				continue
			}
			if _, err := v.Validate(batch.Limits{}); err != nil {
				continue // damaged: what its header says is not believed, and the batch is refused by itself
			}
			if req.TransactionID == nil {
				return kerr.TransactionalIDAuthorizationFailed.Code, false
			}
			return kerr.InvalidProducerIDMapping.Code, false
		}
	}
	return 0, seen
}

func (s *Server) produceTopic(version int16, t *kmsg.ProduceRequestTopic) *store.Topic {
	return api.TopicOf(s.store.Catalog(), version >= 13, t.Topic, t.TopicID)
}

// append validates and appends one partition's batch; checks come in the order of spec/batch.md 7.
func (q *part) append(s *Server, limits *batch.Limits, t *store.Topic, named *kmsg.ProduceRequestTopic,
	in *kmsg.ProduceRequestTopicPartition) {
	log, code := api.LogOf(t, in.Partition, q.ids)
	if s.clustered {
		log, code = q.leaderLog(s, t, in.Partition)
	}
	q.trackFirst(store.TP{Topic: named.Topic, ID: named.TopicID, Partition: in.Partition}, in.Records, log, code)
	if code != 0 {
		q.refuse(code, -1)
		return
	}
	v, rest, err := batch.Next(in.Records)
	switch {
	case err != nil:
		q.invalid(err, log)
		return
	case len(rest) > 0:
		q.invalid(errSeveral, log)
		return
	case t.Internal: // also from "__admin_client", whom Kafka lets pass: the next start would have to load it
		q.refuse(kerr.InvalidTopicException.Code, plog.Tiered(log).LogStart())
		return
	case q.p.c.forgesReceipts(t):
		q.answer.ErrorMessage = new("the topic is internal and written by the nodes alone")
		q.refuse(kerr.InvalidTopicException.Code, plog.Tiered(log).LogStart())
		return
	}
	ids, checked, err := validate(v, limits, &t.Config.IDs)
	if repeatsHeader(ids) {
		ids.Release()
		v, ids, checked, err = validateWithoutRepeats(v, limits, &t.Config.IDs)
	}
	if err != nil {
		q.nameRecords(v, *limits, err)
		q.invalid(err, log)
		return
	}
	q.protected = protected(v, ids)
	if q.discards(t.Name) {
		ids.Release()
		return
	}
	// A single node does not check min.insync.replicas: as in Kafka it counts for no more than the replicas there are.
	ai := plog.AppendIn{Batch: v, Checked: checked, Origin: plog.Client, Version: q.p.version, IDs: ids,
		NoAck: q.p.acks == acksNone}
	if q.tagged && !q.condition(t, &in.UnknownTags, &ai) || q.leader != nil && !q.replicable(&ai) {
		return
	}
	if v.Attrs().Transactional() {
		q.addTxn(log, t, in.Partition, &ai)
		return
	}
	q.out, err = log.Append(ai)
	ids.Release()
	q.appended(s, log, v, store.TP{Topic: t.Name, ID: t.ID, Partition: in.Partition}, err)
}

// appended goes on with a batch once its log has answered.
func (q *part) appended(s *Server, log *plog.Log, v batch.View, tp store.TP, err error) {
	if err != nil {
		q.noticed = q.arrival(v, tp).rejected(s, err)
		q.rejected(log, tp, err)
		return
	}
	countAppended(q.p.meter, v, &q.out, q.protected)
	if !q.protected {
		q.storedIn = tp.Topic
	}
	if !q.out.Duplicate {
		s.metrics.Appended(len(v), keptRecords(v, &q.out))
		q.arrival(v, tp).stored(s, q.out.Drops)
	} else if q.out.Mismatch {
		s.metrics.Mismatched()
		s.complaints.Warn("a producer used the sequence numbers of a stored batch for other bytes", "remote",
			q.p.c.remote,
			"client", api.Clip(q.p.slot.hdr.ClientID), "topic", tp.Topic, "partition", tp.Partition, "offset", q.out.Base)
	}
	q.settle(log)
}

// limitsOf is what a client's batch is held against.
func (s *Server) limitsOf(version int16, c *store.TopicConfig) batch.Limits {
	l := batch.Limits{
		BytesMax:   c.BatchBytesMax,
		AllowZstd:  version >= zstdVersion,
		Deep:       true,
		DecodedMax: max(int(c.DecompressedBytesMax), c.BatchBytesMax), // what fits uncompressed fits compressed
		RequireKey: c.Compact,
	}
	if c.AppendTime {
		return l
	}
	return l.Times(s.clk.Wall(), c.TimeBeforeMaxMs, c.TimeAfterMaxMs)
}

// settle lets the answer wait until the batch is committed. With acks=0 the request is complete at once, and what this
// connection asks next that is no Produce waits for the flush instead: nothing is visible before it is durable (D2),
// and a client that looks for what it has written finds it.
func (q *part) settle(log *plog.Log) {
	if q.p.acks != acksNone {
		q.waiter.To = q
		log.AfterCommitted(q.out.Epoch, q.out.Until, &q.waiter)
		return
	}
	q.p.c.unflushed.Add(1)
	q.waiter.Fn = q.flushed
	log.AfterCommitted(q.out.Epoch, q.out.Until, &q.waiter)
	q.landed()
}

// landed notes that one of the things the answer waits for is done; the last one gives it.
func (q *part) landed() {
	if q.waits.Add(-1) == 0 && !q.taken.Swap(true) {
		q.fill()
	}
}

// flushed is Reached for a part that was answered before.
func (q *part) flushed(error) {
	if q.p.c.unflushed.Add(-1) == 0 {
		q.p.c.signal()
	}
}

// Reached is called once the batch, or the original of a duplicate, is durable, or will never be. Any goroutine; it
// does not block.
func (q *part) Reached(err error) {
	if err == nil {
		q.landed()
	} else {
		q.fail(q.lost(err))
	}
}

// fail answers a code that says nothing of the log, unless the part is answered already. Any goroutine.
func (q *part) fail(code int16) {
	if q.taken.Swap(true) {
		return
	}
	a := q.answer
	a.ErrorCode, a.BaseOffset, a.LogAppendTime, a.LogStartOffset = code, -1, -1, -1
	q.tagUnstored()
	q.p.done()
}

// expire answers 7 for a part that is still open: the batch may become durable yet, and its retry is then a duplicate.
// On a cluster it is 20 if too few replicas are in sync.
func (q *part) expire() {
	if q.leader != nil && !q.leader.Writable() {
		q.fail(kerr.NotEnoughReplicasAfterAppend.Code)
		return
	}
	q.fail(kerr.RequestTimedOut.Code)
}

// fill writes the answer from what the append gave.
func (q *part) fill() {
	a := q.answer
	a.ErrorCode, a.BaseOffset, a.LogAppendTime, a.LogStartOffset = q.code, q.out.Base, q.out.Time, q.out.Start
	if q.tagged && q.out.Drops != nil {
		q.tagDrops(q.out.Drops)
	}
	q.p.done()
}

// refuse answers an error. The log start is told where clients judge 45 and 48 by it, and not with those errors that
// say nothing of the log (spec/batch.md 5).
func (q *part) refuse(code int16, start int64) {
	q.p.failed = true
	if q.taken.Swap(true) {
		return // its registration was lost meanwhile
	}
	q.refused = kerr.TypedErrorForCode(code)
	q.fillRejection(code, start)
}

// fillRejection is refuse for whoever has won taken.
func (q *part) fillRejection(code int16, start int64) {
	switch code {
	case kerr.UnknownTopicOrPartition.Code, kerr.NotLeaderForPartition.Code, kerr.MessageTooLarge.Code,
		kerr.RecordListTooLarge.Code, kerr.CorruptMessage.Code, kerr.KafkaStorageError.Code, kerr.UnknownTopicID.Code:
		start = -1
	}
	q.answer.ErrorCode, q.answer.LogStartOffset = code, start
	if q.tagged {
		fronttag.Outcome{Verdict: q.verdict, Offset: q.end}.Attach(&q.answer.UnknownTags)
	}
	q.p.done()
}

// invalid answers a batch that validation refused, with the record to blame where there is one (KIP-467, Produce 8
// on).
func (q *part) invalid(err error, log *plog.Log) {
	q.p.c.s.metrics.BadRequest(metrics.BadRecords)
	text := err.Error()
	q.answer.ErrorMessage = &text
	if r, ok := errors.AsType[*batch.RecordError](err); ok && q.answer.ErrorRecords == nil {
		q.answer.ErrorRecords = []kmsg.ProduceResponseTopicPartitionErrorRecord{
			{RelativeOffset: r.Index, ErrorMessage: &text}}
	}
	q.refuse(batch.Code(err), plog.Tiered(log).LogStart())
}

// done lets left fall; the last one completes the answer.
func (p *produce) done() {
	if p.left.Add(-1) == 0 {
		p.finish()
		p.c.signal()
	}
}

// finish completes the answer; who sends it is up to the caller.
func (p *produce) finish() {
	s := p.c.s
	for i := range p.parts {
		p.parts[i].settleFirst()
		p.parts[i].noteUnacknowledged()
		if code := p.parts[i].answer.ErrorCode; code != 0 {
			s.metrics.ProduceError(code)
			p.parts[i].countError(code)
		}
	}
	if s.clustered {
		p.nameLeaders()
	}
	s.metrics.ProduceLatency(s.clk.Mono() - p.slot.read)
	p.c.complete(p.slot)
}

// await arms the timer of a connection for the earliest answer that is due. One timer serves all: requests are
// answered long before it as a rule.
func (c *conn) await(p *produce) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for n < len(c.waits) && c.waits[n].left.Load() == 0 {
		n++
	}
	c.waits = append(slices.Delete(c.waits, 0, n), p)
	c.arm(p.ends)
}

// arm makes the timer fire at the given moment at the latest; under mu.
func (c *conn) arm(at time.Duration) {
	if c.alarm != 0 && c.alarm <= at {
		return
	}
	c.alarm = max(at, 1)
	d := at - c.s.clk.Mono()
	if c.timer == nil {
		c.timer = c.s.clk.AfterFunc(d, c.expire)
	} else {
		c.timer.Reset(d)
	}
}

// expire answers for all Produce requests whose time is up.
func (c *conn) expire() {
	now := c.s.clk.Mono()
	var late []*produce
	c.mu.Lock()
	c.alarm = 0
	kept := c.waits[:0]
	for _, p := range c.waits {
		switch {
		case p.left.Load() == 0:
		case p.ends <= now:
			late = append(late, p)
		default:
			kept = append(kept, p)
			c.arm(p.ends)
		}
	}
	clear(c.waits[len(kept):])
	c.waits = kept
	c.mu.Unlock()
	for _, p := range late {
		for i := range p.parts {
			p.parts[i].expire()
		}
	}
	if c.s.clustered {
		c.signal() // a request may have waited enough: see mayPass
	}
}
