package queue

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/front"
)

const sessionTxnID = "session"

// sessionWorker sends what Java's client does: it has a share session with the leader of one partition, and claims
// through TxnOffsetCommit.
type sessionWorker struct {
	w     *world
	conns map[int32]link
	err   error // the first, after which nothing is sent

	topic                              [16]byte
	partition                          int32
	leader, outLeader, groupAt, txnsAt int32 // nodes
	member                             string
	epoch                              int32 // of the session

	pid      int64
	pidEpoch int16
}

type link struct {
	net.Conn
	p *process
}

func newSessionWorker(ctx context.Context, c client) (worker, error) {
	w := c.p.w
	k := &sessionWorker{w: w, conns: map[int32]link{}, partition: int32(w.intN(inputPartitions)),
		member: fmt.Sprint("member-", w.intN(1<<30))}
	in, err1 := c.Topic(ctx, input)
	out, err2 := c.Topic(ctx, output)
	groupAt, err3 := c.coordinator(ctx, 0, queueName)
	txnsAt, err4 := c.coordinator(ctx, 1, sessionTxnID)
	if err := cmp.Or(err1, err2, err3, err4); err != nil {
		return k, err
	}
	k.topic, k.leader, k.outLeader = in.ID, in.Partitions[k.partition].Leader, out.Partitions[0].Leader
	k.groupAt, k.txnsAt = groupAt, txnsAt
	ask(ctx, k, txnsAt, &kmsg.InitProducerIDRequest{
		Version: 2, TransactionalID: new(sessionTxnID), TransactionTimeoutMillis: int32(txnTimeout.Milliseconds()),
	}, func(r *kmsg.InitProducerIDResponse) int16 {
		k.pid, k.pidEpoch = r.ProducerID, r.ProducerEpoch
		return r.ErrorCode
	})
	return k, k.err
}

func (k *sessionWorker) close() {
	for _, c := range k.conns {
		_ = c.Close()
	}
}

// ask sends a request unless the worker has failed. The code that read returns becomes the worker's error.
func ask[R kmsg.Response](ctx context.Context, k *sessionWorker, node int32, req kmsg.Request, read func(R) int16) {
	if k.err != nil {
		return
	}
	resp := req.ResponseKind()
	err := k.exchange(ctx, node, req, resp)
	if err == nil {
		err = kerr.ErrorForCode(read(resp.(R)))
	}
	if err != nil {
		k.err = fmt.Errorf("%s: %w", kmsg.NameForKey(req.Key()), err)
	}
}

func (k *sessionWorker) exchange(ctx context.Context, node int32, req kmsg.Request, resp kmsg.Response) (err error) {
	c, ok := k.conns[node]
	if !ok {
		c.p = k.w.machines[min(max(int(node), 1), len(k.w.machines))-1].current()
		if c.Conn, err = c.p.kafka.Dial(ctx, "", ""); err != nil {
			return err
		}
		k.conns[node] = c
	}
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	var size uint32
	_, err = c.Write(new(kmsg.RequestFormatter).AppendRequest(nil, req, 0))
	if err = cmp.Or(err, binary.Read(c, binary.BigEndian, &size)); err != nil {
		return err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(c, frame); err != nil || c.p.dead() {
		return net.ErrClosed
	}
	return resp.ReadFrom(frame[5:]) // all requests here are flexible
}

func (k *sessionWorker) take(ctx context.Context, most int) (jobs []job, _ error) {
	ask(ctx, k, k.leader, &kmsg.ShareFetchRequest{
		Version: 2, GroupID: new(queueName), MemberID: &k.member, ShareSessionEpoch: k.epoch,
		MaxWaitMillis: int32(takeWait.Milliseconds()), MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: int32(most),
		BatchSize: int32(most), ShareAcquireMode: int8(k.w.intN(2)),
		Topics: []kmsg.ShareFetchRequestTopic{
			{TopicID: k.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: k.partition}}},
		},
	}, func(r *kmsg.ShareFetchResponse) int16 {
		if k.epoch++; len(r.Topics) == 0 {
			return r.ErrorCode
		}
		p, values := r.Topics[0].Partitions[0], map[int64]string{}
		for v, rest, err := batch.Next(p.Records); err == nil; v, rest, err = batch.Next(rest) {
			k.w.must(v.Records(func(r batch.Record) error {
				values[v.BaseOffset()+int64(r.OffsetDelta)] = string(r.Value)
				return nil
			}))
		}
		for _, a := range p.AcquiredRecords {
			for at := a.FirstOffset; at <= a.LastOffset; at++ {
				jobs = append(jobs, job{value: values[at], partition: k.partition, offset: at, count: int(a.DeliveryCount)})
			}
		}
		return p.ErrorCode
	})
	return jobs, k.err
}

func (k *sessionWorker) acknowledge(ctx context.Context, j job, v verdict) (err error) {
	ask(ctx, k, k.leader, &kmsg.ShareAcknowledgeRequest{
		Version: 2, GroupID: new(queueName), MemberID: &k.member, ShareSessionEpoch: k.epoch, IsRenewAck: v == renew,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{
			TopicID: k.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
				Partition: k.partition,
				AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
					{FirstOffset: j.offset, LastOffset: j.offset, AcknowledgeTypes: []int8{int8(v)}},
				},
			}},
		}},
	}, func(r *kmsg.ShareAcknowledgeResponse) int16 {
		if k.epoch++; r.ErrorCode == 0 {
			err = kerr.ErrorForCode(r.Topics[0].Partitions[0].ErrorCode)
		}
		return r.ErrorCode
	})
	return cmp.Or(k.err, err)
}

func (k *sessionWorker) commit(ctx context.Context, jobs []job, by string) (outcome error) {
	k.produce(ctx, jobs, by)
	var receipts []string
	for _, j := range jobs {
		receipts = append(receipts, fmt.Sprintf("%d:%d", j.offset, j.count))
	}
	ask(ctx, k, k.groupAt, &kmsg.TxnOffsetCommitRequest{
		Version: 5, TransactionalID: sessionTxnID, ProducerID: k.pid, ProducerEpoch: k.pidEpoch,
		Group: queueName, Generation: 1, MemberID: "sekali.share",
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: input, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{
			{Partition: k.partition, LeaderEpoch: -1, Metadata: new(strings.Join(receipts, ","))},
		}}},
	}, func(r *kmsg.TxnOffsetCommitResponse) int16 {
		code := r.Topics[0].Partitions[0].ErrorCode
		if code == kerr.IllegalGeneration.Code {
			outcome, code = front.ErrLockLost, 0
		}
		return code
	})
	if k.w.stall(); k.w.mishap(8) {
		return fmt.Errorf("after its claim: %w", net.ErrClosed)
	}
	if k.w.mishap(8) {
		outcome = errAbort
	}
	if outcome == nil {
		k.w.ledger.ending(jobs...)
	}
	ask(ctx, k, k.txnsAt, &kmsg.EndTxnRequest{
		Version: 5, TransactionalID: sessionTxnID, ProducerID: k.pid, ProducerEpoch: k.pidEpoch, Commit: outcome == nil,
	}, func(r *kmsg.EndTxnResponse) int16 {
		k.pid, k.pidEpoch = r.ProducerID, r.ProducerEpoch
		return r.ErrorCode
	})
	return cmp.Or(k.err, outcome)
}

func (k *sessionWorker) produce(ctx context.Context, jobs []job, by string) {
	b := batch.Builder{BaseTime: time.Now().UnixMilli()}
	for _, j := range jobs {
		b.Add(batch.Record{Value: []byte(outputOf(j, by))})
	}
	ask(ctx, k, k.outLeader, &kmsg.ProduceRequest{
		Version: 12, TransactionID: new(sessionTxnID), Acks: -1, TimeoutMillis: int32(patience.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{Topic: output, Partitions: []kmsg.ProduceRequestTopicPartition{
			{Records: b.Done(batch.AttrTransactional, k.pid, k.pidEpoch, 0)},
		}}},
	}, func(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
}
