package produce

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"

	"sekali/batch"
	"sekali/internal/cli/recordio"
	"sekali/internal/front/fronttag"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// failure says that a round's records for one partition are not stored from a line on.
type failure struct {
	partition int32
	from      int64
	line      int64 // that err is about, if a later one than from
	unknownTo int64 // up to this line they may be stored nevertheless
	err       error
}

// outgoing is one batch on its way. Its bytes stay the same across retries, so that the broker recognises them.
type outgoing struct {
	partition int32
	records   []*recordio.Record
	size      int // before compression
	view      batch.View
	err       error   // of the last attempt; nil once it is stored
	unsure    bool    // an attempt may have stored it
	blamed    int     // index of the record that the broker named in its rejection; otherwise 0
	unlisted  bool    // the response does not say which records were dropped
	dropped   int     // records whose message ids were stored already, with the same content
	conflicts []int64 // the lines of those that were dropped although their content differs
}

// errUnsent is the state of a batch before its first attempt.
var errUnsent = errors.New("not sent")

// store sends a round and returns its failures by partition. It sends records again only if their batch is surely not
// stored, and only while no partition has failed.
func (p *producer) store(ctx context.Context, round []recordio.Record) map[int32]*failure {
	todo, failed := map[int32][]*recordio.Record{}, map[int32]*failure{}
	for i := range round {
		todo[round[i].Partition] = append(todo[round[i].Partition], &round[i])
	}

	for renewed := false; len(todo) > 0 && len(failed) == 0; {
		forgotten := false
		for _, o := range p.exchange(ctx, todo) {
			switch {
			case o.err == nil:
				p.stored(o)
				todo[o.partition] = todo[o.partition][len(o.records):]
				if len(todo[o.partition]) == 0 {
					delete(todo, o.partition)
				}
			case !o.unsure && len(o.records) > 1 && tooLarge(o.err):
				p.limits.fill = min(p.limits.fill, o.size/2) // try again in smaller batches
			case !o.unsure && !renewed && p.TransactionalID == "" && lostProducer(o.err):
				forgotten = true // try again, once, under a new producer id
			default:
				failed[o.partition] = p.failure(o)
			}
		}
		if forgotten {
			p.id = -1
			renewed = true
		}
	}

	for partition, records := range todo {
		if failed[partition] == nil {
			failed[partition] = &failure{partition: partition, from: records[0].Line,
				err: errors.New("not sent again, because another partition failed")}
		}
	}
	return failed
}

func tooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

// lostProducer reports whether the broker no longer knows the producer, as after a long pause in the input.
func lostProducer(err error) bool {
	return errors.Is(err, kerr.UnknownProducerID) || errors.Is(err, kerr.OutOfOrderSequenceNumber)
}

func (p *producer) stored(o *outgoing) {
	p.countDuplicates(o)
	if p.id >= 0 {
		p.sequence[o.partition] = batch.SeqAdd(p.sequence[o.partition], int32(len(o.records)))
	}
	for _, r := range o.records {
		p.limits.accepted(r, o.size)
	}
}

func (p *producer) failure(o *outgoing) *failure {
	f := &failure{partition: o.partition, from: o.records[0].Line, line: o.records[o.blamed].Line, err: o.err}
	if _, coded := errors.AsType[*kerr.Error](o.err); errors.Is(o.err, context.DeadlineExceeded) {
		f.err = fmt.Errorf("no response within %v (--timeout); the broker is stalled, or delays the write for a quota "+
			"(see: sekali quota list)", p.Timeout)
	} else if !coded {
		f.err = fmt.Errorf("the broker was not reached within %v (--timeout): %w", p.Timeout, o.err)
	} else if tooLarge(o.err) {
		f.err = fmt.Errorf("%w; the record takes %d bytes, more than %s", o.err, len(o.view), p.limitText())
	}

	if o.unsure {
		f.unknownTo = o.records[len(o.records)-1].Line
	}
	return f
}

// exchange sends one batch from the front of each partition's records, and retries until each is settled or the
// timeout has passed.
func (p *producer) exchange(ctx context.Context, todo map[int32][]*recordio.Record) []*outgoing {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()

	partitions := slices.Sorted(maps.Keys(todo))
	err := p.enlist(ctx, partitions)
	all := make([]*outgoing, len(partitions))
	for i, partition := range partitions {
		all[i] = p.build(partition, todo[partition])
		if err != nil {
			all[i].err = err
		}
	}
	if err != nil {
		return all
	}

	again := false
	_ = retry(ctx, func() (open error) { // each batch keeps its own error
		if again {
			_ = p.refresh(ctx, false) // if it fails, so will the request
		}
		again = true

		byLeader := map[int32][]*outgoing{}
		for _, o := range all {
			if o.err != nil && transient(o.err) && ctx.Err() == nil {
				byLeader[p.leaders[o.partition]] = append(byLeader[p.leaders[o.partition]], o)
			}
		}
		for leader, batches := range byLeader {
			p.request(ctx, leader, batches)
		}

		for _, o := range all {
			if o.err != nil && transient(o.err) {
				open = o.err
			}
		}
		return open
	})
	return all
}

// build makes a batch of as many of the records as fit, and at least one.
func (p *producer) build(partition int32, records []*recordio.Record) *outgoing {
	o := &outgoing{partition: partition, err: errUnsent}
	now := p.clock.Wall()
	var b batch.Builder

	for i, r := range records {
		if i > 0 && b.Len()+r.Size()+deltasMax > p.limits.fill {
			break
		}
		at := now
		if r.Timed {
			at = r.Timestamp
		}
		if i == 0 {
			b.BaseTime = at
		}
		b.Add(batch.Record{TimeDelta: at - b.BaseTime, Key: r.Key, Value: r.Value, Headers: r.Headers})
		o.records = records[:i+1]
	}
	o.size = b.Len()

	attrs := batch.Attrs(p.Codec)
	if p.TransactionalID != "" {
		attrs |= batch.AttrTransactional
	}
	if p.id < 0 {
		o.view = b.Done(attrs, -1, -1, -1)
	} else {
		o.view = b.Done(attrs, p.id, p.epoch, p.sequence[partition])
	}

	if p.limits.known && len(o.view) > p.limits.batchMax { // with acks=0 the broker could not say so
		o.err = &rejection{kerr.MessageTooLarge, fmt.Sprintf("max.message.bytes is %d", p.limits.batchMax)}
	}
	return o
}

// request makes one attempt at the batches of one leader.
func (p *producer) request(ctx context.Context, leader int32, batches []*outgoing) {
	topic := kmsg.ProduceRequestTopic{Topic: p.Topic}
	for _, o := range batches {
		part := kmsg.ProduceRequestTopicPartition{Partition: o.partition, Records: o.view}
		if p.asksForDrops(o) {
			fronttag.Conditions{}.Attach(&part.UnknownTags)
		}
		topic.Partitions = append(topic.Partitions, part)
	}

	req := kmsg.NewPtrProduceRequest()
	req.Acks = p.Acks
	req.TimeoutMillis = millis(p.Timeout)
	req.Topics = []kmsg.ProduceRequestTopic{topic}
	if p.TransactionalID != "" {
		req.TransactionID = &p.TransactionalID
	}

	// Without a leader, or if the connect fails, nothing was sent. After any other error the batches may be stored.
	err, sent := error(kerr.LeaderNotAvailable), false
	results := map[int32]*kmsg.ProduceResponseTopicPartition{}
	if leader >= 0 {
		var resp *kmsg.ProduceResponse
		resp, err = req.RequestWith(ctx, p.cl.Broker(int(leader)))
		dial, ok := errors.AsType[*net.OpError](err)
		sent = !ok || dial.Op != "dial"
		for i := 0; err == nil && i < len(resp.Topics); i++ {
			for _, r := range resp.Topics[i].Partitions {
				results[r.Partition] = &r
			}
		}
	}

	for _, o := range batches {
		switch r := results[o.partition]; {
		case err != nil:
			o.unsure = o.unsure || sent
			if ctx.Err() == nil || errors.Is(o.err, errUnsent) { // an earlier error says more than that the time is up
				o.err = err
			}
		case p.Acks == 0:
			o.err = nil
		case r == nil:
			o.err = errors.New("the response does not mention the partition")
			o.unsure = true
		default:
			o.settle(r)
		}
	}
}

// settle takes the outcome of one attempt from the broker's response.
func (o *outgoing) settle(r *kmsg.ProduceResponseTopicPartition) {
	code := kerr.TypedErrorForCode(r.ErrorCode)
	switch code {
	case nil, kerr.DuplicateSequenceNumber:
		o.err = nil
		o.noteDrops(fronttag.OutcomeOf(&r.UnknownTags).Drops)
		o.unlisted = code != nil
		return
	case kerr.RequestTimedOut, kerr.NotEnoughReplicasAfterAppend, kerr.KafkaStorageError, kerr.UnknownServerError,
		kerr.NotLeaderForPartition, kerr.NetworkException:
		o.unsure = true // these can come after the append
	}

	e := &rejection{code, code.Description}
	if r.ErrorMessage != nil && *r.ErrorMessage != "" {
		e.message = *r.ErrorMessage
	}
	if len(r.ErrorRecords) > 0 {
		first := r.ErrorRecords[0]
		if i := int(first.RelativeOffset); i >= 0 && i < len(o.records) {
			o.blamed = i
		}
		if first.ErrorMessage != nil {
			e.message = *first.ErrorMessage
		}
	}
	o.err = e
}

// rejection is an error code with the broker's own words.
type rejection struct {
	code    *kerr.Error
	message string
}

func (e *rejection) Error() string { return e.code.Message + ": " + e.message }
func (e *rejection) Unwrap() error { return e.code }
