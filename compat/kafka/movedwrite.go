package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/testkit/rawclient"
)

// mover is a client at one of the homes of the data that moves.
type mover struct {
	ctx  context.Context
	addr string
	cl   *kgo.Client
	adm  *kadm.Client
}

func newMover(ctx context.Context, addr string) (*mover, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		return nil, err
	}
	return &mover{ctx: ctx, addr: addr, cl: cl, adm: kadm.NewClient(cl)}, nil
}

var movedCodecs = map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(),
	"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}

// movedTopics are the topics of the data that moves with their partitions.
var movedTopics = map[string]int32{"moved-none": 1, "moved-gzip": 1, "moved-snappy": 1, "moved-lz4": 1, "moved-zstd": 1,
	"moved-table": 1, "moved-deleted": 1, "moved-payments": 2, "moved-processed": 2, oldTopic: 1, idTopic: 1}

// create makes the topics. The table is compacted at once.
func (m *mover) create() error {
	for name, n := range movedTopics {
		set := map[string]string{"segment.bytes": "1048576", "retention.ms": "-1"}
		if name == "moved-table" {
			set = map[string]string{"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0.01",
				"delete.retention.ms": "0"}
		}
		if name == oldTopic {
			set = map[string]string{"compression.type": "lz4"}
		}
		all := map[string]*string{}
		for k, v := range set {
			all[k] = &v
		}
		if _, err := m.adm.CreateTopic(m.ctx, n, 1, all, name); err != nil {
			return fmt.Errorf("topic %s: %w", name, err)
		}
	}
	return nil
}

// write writes n records of a life, idempotently and with each codec.
func (m *mover) write(life string, n int) error {
	for codec, c := range movedCodecs {
		cl, err := kgo.NewClient(kgo.SeedBrokers(m.addr), kgo.ProducerBatchCompression(c), kgo.ProducerLinger(5*time.Millisecond),
			kgo.DefaultProduceTopic("moved-"+codec))
		if err != nil {
			return err
		}
		var rs []*kgo.Record
		for i := range n {
			r := &kgo.Record{Key: fmt.Appendf(nil, "%s %d", life, i), Value: []byte(strings.Repeat(life+codec, 1+i%150))}
			r.Headers = []kgo.RecordHeader{{Key: "life", Value: []byte(life)}, {Key: "none"}}
			rs = append(rs, r)
		}
		err = cl.ProduceSync(m.ctx, rs...).FirstErr()
		cl.Close()
		if err != nil {
			return fmt.Errorf("%s: %w", codec, err)
		}
	}
	return nil
}

// transactional is a producer with a transactional id.
func (m *mover) transactional(id string) (*kgo.Client, error) {
	return kgo.NewClient(kgo.SeedBrokers(m.addr), kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.TransactionTimeout(10*time.Minute))
}

// pay writes transactions to both partitions of both topics, each third one aborted, and leaves the last one open if
// asked to.
func (m *mover) pay(id, life string, n int, leaveOpen bool) error {
	cl, err := m.transactional(id)
	if err != nil {
		return err
	}
	defer cl.Close()
	for i := range n {
		if err := cl.BeginTransaction(); err != nil {
			return err
		}
		for _, topic := range []string{"moved-payments", "moved-processed"} {
			for p := range int32(2) {
				r := &kgo.Record{Topic: topic, Partition: p, Key: []byte(id), Value: fmt.Appendf(nil, "%s %s %d", id, life, i)}
				if err := cl.ProduceSync(m.ctx, r, &kgo.Record{Topic: topic, Partition: p, Value: []byte("second")}).FirstErr(); err != nil {
					return fmt.Errorf("transaction %d of %s: %w", i, id, err)
				}
			}
		}
		if leaveOpen && i == n-1 {
			return nil
		}
		if err := cl.EndTransaction(m.ctx, kgo.TransactionEndTry(i%3 != 2)); err != nil {
			return fmt.Errorf("transaction %d of %s: %w", i, id, err)
		}
	}
	return nil
}

// process reads payments in a group and commits what it has read in transactions.
func (m *mover) process(group string, n int) error {
	s, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(m.addr), kgo.TransactionalID(group), kgo.ConsumerGroup(group),
		kgo.ConsumeTopics("moved-payments"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	defer s.Close()
	for seen := 0; seen < n; {
		fetches := s.PollRecords(m.ctx, n-seen)
		if err := fetches.Err(); err != nil {
			return err
		}
		seen += fetches.NumRecords()
		if err := s.Begin(); err != nil {
			return err
		}
		if err := s.ProduceSync(m.ctx, &kgo.Record{Topic: "moved-processed", Value: []byte(group)}).FirstErr(); err != nil {
			return err
		}
		if ok, err := s.End(m.ctx, kgo.TryCommit); err != nil || !ok {
			return errors.Join(err, fmt.Errorf("group %s: committed %v", group, ok))
		}
	}
	return nil
}

// fillTable writes the same keys again and again, some by transactions that are aborted, and tombstones.
func (m *mover) fillTable(life string, rounds int) error {
	cl, err := m.transactional("moved-table-writer")
	if err != nil {
		return err
	}
	defer cl.Close()
	for i := range rounds {
		if err := cl.BeginTransaction(); err != nil {
			return err
		}
		for k := range 20 {
			r := &kgo.Record{Topic: "moved-table", Key: fmt.Appendf(nil, "key %d", k), Value: fmt.Appendf(nil, "%s %d", life, i)}
			if k == i%20 {
				r.Value = nil
			}
			cl.Produce(m.ctx, r, nil)
		}
		if err := cl.Flush(m.ctx); err != nil {
			return err
		}
		if err := cl.EndTransaction(m.ctx, kgo.TransactionEndTry(i%4 != 3)); err != nil {
			return err
		}
		time.Sleep(60 * time.Millisecond) // segments are rolled by the time of records
	}
	return nil
}

// commit commits offsets for a group without members.
func (m *mover) commit(group string, at int64) error {
	o := kadm.Offsets{}
	o.AddOffset("moved-none", 0, at, -1)
	o.AddOffset("moved-zstd", 0, at+1, 0)
	return m.adm.CommitAllOffsets(m.ctx, group, o)
}

// forget deletes the first records of a topic, up to the middle of a batch.
func (m *mover) forget(to int64) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(m.addr), kgo.DefaultProduceTopic("moved-deleted"), kgo.ProducerLinger(50*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	for i := range 30 {
		cl.Produce(m.ctx, kgo.StringRecord(fmt.Sprint("kept? ", i)), nil)
	}
	if err := cl.Flush(m.ctx); err != nil {
		return err
	}
	o := kadm.Offsets{}
	o.AddOffset("moved-deleted", 0, to, -1)
	r, err := m.adm.DeleteRecords(m.ctx, o)
	return errors.Join(err, r.Error())
}

// live is a member of the consumer protocol that does not notice that its broker is another one.
type live struct{ epoch int32 }

// beat tells the coordinator that the member is there. The first time it joins, reads nothing and commits an offset;
// later it must still be known, and not have to join again.
func (l *live) beat(m *mover) error {
	c, err := rawclient.Dial(m.addr)
	if err != nil {
		return err
	}
	defer c.Close()
	r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	r.Version, r.Group, r.MemberID, r.MemberEpoch, r.RebalanceTimeoutMillis = 1, "moved-live", "member-1", l.epoch, -1
	if l.epoch == 0 {
		r.RebalanceTimeoutMillis, r.SubscribedTopicNames = 30_000, []string{"moved-payments"}
		r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	err = until(func() (bool, error) {
		resp, err := c.Call(r)
		if err != nil {
			return false, err
		}
		h := resp.(*kmsg.ConsumerGroupHeartbeatResponse)
		if code := kerr.ErrorForCode(h.ErrorCode); code != nil {
			return false, ignoreRetriable(code)
		}
		if h.MemberEpoch < max(l.epoch, 1) {
			return false, fmt.Errorf("the member was in epoch %d and is in %d", l.epoch, h.MemberEpoch)
		}
		r.MemberEpoch = h.MemberEpoch
		return true, nil
	})
	if err != nil || l.epoch != 0 {
		return err
	}
	l.epoch = r.MemberEpoch
	o := kmsg.NewPtrOffsetCommitRequest()
	o.Version, o.Group, o.MemberID, o.Generation = 9, r.Group, r.MemberID, l.epoch
	return m.commitAs(o, 0, 3)
}

// mix adds a classic member to the group of live, and commits an offset as that member.
func (m *mover) mix() error {
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.ProtocolType, join.InstanceID = "moved-live", "consumer", kmsg.StringPtr("classic")
	join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = 300_000, 300_000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription("moved-payments")}}
	joined, err := join.RequestWith(m.ctx, m.cl)
	if err != nil {
		return err
	}
	if joined.ErrorCode != 0 || joined.LeaderID != "" {
		return fmt.Errorf("the group is not mixed: code %d, leader %q", joined.ErrorCode, joined.LeaderID)
	}
	o := kmsg.NewPtrOffsetCommitRequest()
	o.Version, o.Group, o.MemberID, o.Generation = 8, join.Group, joined.MemberID, joined.Generation
	return m.commitAs(o, 1, 2)
}

// commitAs sends a member's commit of one offset in moved-payments.
func (m *mover) commitAs(o *kmsg.OffsetCommitRequest, partition int32, offset int64) error {
	c, err := rawclient.Dial(m.addr)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Partition, p.Offset = partition, offset
	o.Topics = []kmsg.OffsetCommitRequestTopic{
		{Topic: "moved-payments", Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}}
	resp, err := c.Call(o)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
}

// ignoreRetriable is nil for a code upon which clients try again.
func ignoreRetriable(err error) error {
	if kerr.IsRetriable(err) {
		return nil
	}
	return err
}
