package workload

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ReaderGroup is the group that reads the topics.
const ReaderGroup = "audit"

const (
	transactionalID = "payer"
	orderSender     = "the sender of message ids"
	smallValue      = 200
	largeValue      = 10_000
)

func (w *Workload) startClients(ctx context.Context) error {
	producer, err := w.newClient(w.alive, kgo.ProducerOnDataLossDetected(func(topic string, p int32) {
		w.history.report(ErrRejected, "%s-%d rejects its producer's next sequence number", topic, p)
	}))
	if err != nil {
		return err
	}
	consumer, err := w.newClient(w.alive, kgo.ConsumerGroup(ReaderGroup), kgo.ConsumeTopics(Ledger, Transfers, Orders),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableAutoCommit(), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.HeartbeatInterval(time.Second), kgo.SessionTimeout(6*time.Second), kgo.RebalanceTimeout(3*time.Second))
	if err != nil {
		return err
	}
	w.admin, w.member = kadm.NewClient(producer), consumer
	listed, err := w.admin.ListTopics(ctx, marked.topic)
	if err := cmp.Or(err, listed.Error()); err != nil {
		return err
	}
	for p := range int32(ledgerPartitions) {
		w.loop(fmt.Sprint("the producer of ", partition{Ledger, p}), func(n int) error { return w.book(producer, p, n) })
	}
	w.loop(orderSender, func(n int) error { return w.order(producer, n) })
	w.loop("the committer of offsets", w.bookmark)
	w.loop("the transactional producer", (&payer{Workload: w, markedID: listed[marked.topic].ID}).transfer)
	w.loop("the group's member", (&member{Workload: w, client: consumer, last: map[partition]*kgo.Record{}}).poll)
	if w.churn != nil {
		if err := w.churn.start(1); err != nil {
			return err
		}
	}
	if !w.config.Full {
		return nil
	}
	w.loop("the producer of balances", func(n int) error { return w.balance(producer, n) })
	return w.startWorker(ctx)
}

// newRecord makes the ith record of a client's nth step. Keys are unique, and sort in the order of sending.
func newRecord(to partition, n, i, size int) *kgo.Record {
	key := fmt.Appendf(nil, "%v/%08d/%02d", to, n, i)
	return &kgo.Record{Topic: to.topic, Partition: to.index, Key: key, Value: bytes.Repeat(key, size/len(key))}
}

// send writes records outside a transaction. The client retries for ever, so any error is a fatal one.
func (w *Workload) send(ctx context.Context, client *kgo.Client, records ...*kgo.Record) error {
	w.history.send(records)
	results := w.produce(ctx, client, records)
	for _, r := range results {
		w.noteResult(ctx, r.Record, r.Err)
	}
	return results.FirstErr()
}

func (w *Workload) noteResult(ctx context.Context, r *kgo.Record, err error) {
	if err == nil {
		w.history.acknowledge(r)
	} else if ctx.Err() == nil {
		w.history.report(ErrRejected, "%s: %v", nameOf(r), err)
	}
}

// produce is ProduceSync, timed for LongestWrite.
func (w *Workload) produce(ctx context.Context, client *kgo.Client, records []*kgo.Record) kgo.ProduceResults {
	began := time.Now()
	results := client.ProduceSync(ctx, records...)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.longest = max(w.longest, time.Since(began))
	return results
}

// LongestWrite is the longest wait of the writes outside transactions that have ended since the last call.
func (w *Workload) LongestWrite() (longest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	longest, w.longest = w.longest, 0
	return longest
}

func (w *Workload) book(client *kgo.Client, p int32, n int) error {
	count, size := 1+n%4, smallValue
	if w.config.Large && (w.burst.Load() > 0 || n%32 == 0) {
		count, size = 14+n%8, largeValue
	}
	var records []*kgo.Record
	for i := range count {
		records = append(records, newRecord(partition{Ledger, p}, n, i, size))
	}
	err := w.send(w.alive, client, records...)
	if err == nil && w.burst.Add(-1) == burstTail {
		select {
		case w.midBurst <- struct{}{}:
		default:
		}
	}
	return err
}

// accounts is how many keys Balances has beside those that are written once.
const accounts = 3

func newBalance(n int) *kgo.Record {
	r := newRecord(partition{Balances, 0}, n, 0, smallValue)
	r.Headers, r.Key = []kgo.RecordHeader{{Key: nameHeader, Value: r.Key}}, fmt.Append(nil, "account-", n%accounts)
	return r
}

// balance writes a record that a later one will supersede, and one that compaction must keep.
func (w *Workload) balance(client *kgo.Client, n int) error {
	return w.send(w.alive, client, newBalance(n), newRecord(partition{Balances, 0}, n, 1, smallValue))
}

// AddTopic creates a topic and writes a few records to it, once. They are verified with all others.
func (w *Workload) AddTopic(ctx context.Context, name string) error { return w.Backfill(ctx, name, 0) }

// Backfill is AddTopic with timestamps of this age.
func (w *Workload) Backfill(ctx context.Context, name string, age time.Duration) error {
	if err := w.create(ctx, name, 1, nil); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client, err := w.newClient(ctx)
	for n := 0; n < 3 && err == nil; n++ {
		r := newRecord(partition{name, 0}, n, 0, smallValue)
		r.Timestamp = time.Now().Add(-age)
		err = w.send(ctx, client, r)
	}
	return err
}

func message(n int) *kgo.Record {
	r := newRecord(partition{Orders, int32(n % otherPartitions)}, n, 0, smallValue)
	r.Headers = []kgo.RecordHeader{{Key: "message-id", Value: r.Key}}
	return r
}

// order sends a new message, and then a recent and an old one again, the first of them to another partition.
func (w *Workload) order(client *kgo.Client, n int) error {
	if err := w.send(w.alive, client, message(n)); err != nil {
		return err
	}
	recent := message(max(0, n-2))
	recent.Partition = (recent.Partition + 1) % otherPartitions
	return w.produce(w.alive, client, w.history.owed(recent, message(n/2))).FirstErr()
}

// RepeatIDs sends every acknowledged message again. The clients must run.
func (w *Workload) RepeatIDs(ctx context.Context) error {
	w.mu.Lock()
	all := make([]*kgo.Record, w.next[orderSender])
	w.mu.Unlock()
	for n := range all {
		all[n] = message(n)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client, err := w.newClient(ctx)
	if err != nil {
		return err
	}
	return client.ProduceSync(ctx, w.history.owed(all...)...).FirstErr()
}

// marked is the partition for which the groups without members commit.
var marked = partition{Ledger, 0}

// bookmark commits for a new group, so that no later commit hides the loss of this one.
func (w *Workload) bookmark(n int) error {
	var offsets kadm.Offsets
	offsets.AddOffset(marked.topic, marked.index, int64(n), -1)
	group := fmt.Sprint("bookmark-", n)
	err := w.admin.CommitAllOffsets(w.alive, group, offsets)
	if err == nil {
		w.history.commit(position{group, marked}, int64(n))
	}
	return err
}

// payer runs transactions, and aborts every fourth. After an error it goes on with a new client, as an application
// does.
type payer struct {
	*Workload
	client   *kgo.Client
	markedID [16]byte
	end      context.CancelFunc
}

func (p *payer) transfer(n int) (err error) {
	defer func() {
		if err != nil {
			p.end()
			p.client = nil
		}
	}()
	if p.client == nil {
		var ctx context.Context
		ctx, p.end = context.WithCancel(p.alive)
		if p.client, err = p.newClient(ctx, kgo.TransactionalID(transactionalID)); err != nil {
			return err
		}
	}
	if err := p.client.BeginTransaction(); err != nil {
		return err
	}
	var records []*kgo.Record
	for i := range otherPartitions + n%3 {
		records = append(records, newRecord(partition{Transfers, int32(i % otherPartitions)}, n, i, smallValue))
	}
	t := p.history.begin(fmt.Sprint("transfer-", n), records)
	if err := p.client.ProduceSync(p.alive, records...).FirstErr(); err != nil {
		return err
	}
	if err := p.addOffset(t.group); err != nil {
		return err
	}
	t.mayCommit = n%4 != 3
	if err := endTransaction(p.alive, p.client, kgo.TransactionEndTry(t.mayCommit)); err != nil || !t.mayCommit {
		return err
	}
	p.history.acknowledge(records...)
	return nil
}

// endTransaction has the deadline that the manual asks for. Without one, franz-go goes on resending to a frozen
// coordinator, and does not look for the new one.
func endTransaction(ctx context.Context, client *kgo.Client, commit kgo.TransactionEndTry) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return client.EndTransaction(ctx, commit)
}

// addOffset makes an offset of the group a part of the open transaction.
func (p *payer) addOffset(group string) error {
	id, epoch, err := p.client.ProducerID(p.alive)
	if err != nil {
		return err
	}
	add := kmsg.AddOffsetsToTxnRequest{TransactionalID: transactionalID, ProducerID: id, ProducerEpoch: epoch,
		Group: group}
	added, err := add.RequestWith(p.alive, p.client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(added.ErrorCode); err != nil {
		return err
	}
	commit := kmsg.TxnOffsetCommitRequest{TransactionalID: transactionalID, ProducerID: id, ProducerEpoch: epoch,
		Group: group, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: marked.topic, TopicID: p.markedID,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: marked.index, Offset: 1, LeaderEpoch: -1}}}}}
	committed, err := commit.RequestWith(p.alive, p.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(committed.Topics[0].Partitions[0].ErrorCode)
}

// member reads all topics in a group. After a lost session records may come again, but it never commits backwards.
type member struct {
	*Workload
	client  *kgo.Client
	last    map[partition]*kgo.Record
	gapless bool // every offset from 0 on holds a record
}

func (m *member) receive(r *kgo.Record) {
	m.history.see(r)
	at, next := placeOf(r), int64(0)
	if last := m.last[at.partition]; last != nil {
		next = last.Offset + 1
	}
	if m.gapless && r.Offset > next {
		m.history.report(ErrLost, "the group got %v in place of offset %d", at, next)
	}
	if r.Offset >= next {
		m.last[at.partition] = r
	}
}

func (m *member) poll(int) error {
	fetches := m.client.PollFetches(m.stepping)
	fetches.EachError(func(_ string, _ int32, err error) {
		if _, lost := errors.AsType[*kgo.ErrDataLoss](err); lost {
			m.history.report(ErrChanged, "%v", err)
		}
	})
	for r := range fetches.RecordsAll() {
		m.receive(r)
	}
	if m.stepping.Err() != nil {
		return nil
	}
	if fetches.NumRecords() == 0 {
		return cmp.Or(fetches.Err(), errors.New("no records"))
	}
	return m.commit()
}

func (m *member) commit() error {
	stored, err := fetchOffsets(m.alive, m.admin, ReaderGroup)
	if err != nil {
		return err
	}
	for p := range m.last {
		m.history.seeOffset(position{ReaderGroup, p}, stored)
	}
	if err := m.client.CommitRecords(m.alive, slices.Collect(maps.Values(m.last))...); err != nil {
		return err
	}
	for p, r := range m.last {
		m.history.commit(position{ReaderGroup, p}, r.Offset+1)
	}
	return nil
}
