//go:build linux

package main

import (
	"errors"
	"math/rand/v2"
	"time"

	"sekali/batch"
	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// protocol is one of the two protocols of transactions: in the older one the client names the partitions before it
// writes, in the newer a write names them, and every end gives the producer a new epoch.
type protocol struct {
	named                 bool
	produce, offsets, end int16 // request versions
}

var protocols = []protocol{{true, 11, 3, 4}, {false, produceVersion, 5, 5}}

// mover is a transactional producer that does what a read-process-write loop does: transaction n writes record n to
// each of its partitions and commits the offset n+1 for what it has read. One in five it aborts.
type mover struct {
	id    string // transactional id and group
	p     protocol
	outs  []*stream
	lossy bool // durability=written
	rng   *rand.Rand

	who   producer
	seq   int32
	next  int     // number of the transaction
	open  bool    // something of it may have been written
	begun int64   // when, in milliseconds: what is sent again is the same to the byte
	ended bool    // its end was asked for
	bases []int64 // where its records lie
	moved int64   // committed offset
}

var source = place{"incoming", 0} // the offsets are of this partition; the topic is there and empty

func (m *mover) run(c *rawclient.Client, more func() bool) error {
	// The program itself may have been started anew: it knows no more than its group. With durability=written it must
	// be: a power cut may leave a transaction open that its producer was told is committed, and only a new one ends it.
	if m.open && m.rng.IntN(3) == 0 || m.lossy && !more() {
		m.who = nobody
	}
	for {
		if err := m.step(c, more); err != nil {
			var r *refusal
			if m.lossy && errors.As(err, &r) {
				m.who = nobody
				return errAgain
			}
			return err
		}
		if !m.open && !more() {
			return nil
		}
	}
}

func (m *mover) step(c *rawclient.Client, more func() bool) error {
	if m.who.id < 0 {
		return m.takeOver(c)
	}
	if !m.open && !more() {
		return nil
	}
	commit := m.next%5 != 4
	if !m.ended {
		if !m.open {
			m.open, m.begun = true, time.Now().UnixMilli()
		}
		if err := m.write(c); err != nil {
			return err
		}
		m.ended = true
	}
	r := kmsg.NewPtrEndTxnRequest()
	r.Version, r.TransactionalID, r.ProducerID, r.ProducerEpoch = m.p.end, m.id, m.who.id, m.who.epoch
	r.Commit = commit
	resp, err := c.Call(r)
	if err != nil {
		return err
	}
	a := resp.(*kmsg.EndTxnResponse)
	if err := judged(a.ErrorCode, "EndTxn %d of %s", m.next, m.id); err != nil {
		return err
	}
	m.seq++
	if !m.p.named {
		m.who, m.seq = producer{a.ProducerID, a.ProducerEpoch}, 0
	}
	m.settle(commit)
	return nil
}

// settle notes what has become of the present transaction.
func (m *mover) settle(committed bool) {
	for i, s := range m.outs {
		at := int64(nowhere)
		if committed {
			at = unknown
			if i < len(m.bases) {
				at = m.bases[i]
			}
		}
		s.ack(m.next, 1, at)
	}
	m.next++
	if committed {
		m.moved = int64(m.next)
	}
	m.open, m.ended, m.bases = false, false, nil
}

// takeOver begins as a program does that was just started: the id's open transaction is ended, one way or the other,
// and the group's offset tells which.
func (m *mover) takeOver(c *rawclient.Client) error {
	who, err := identify(c, &m.id)
	if err != nil {
		return err
	}
	at, err := m.committed(c)
	if err != nil {
		return err
	}
	if m.open {
		m.settle(at == int64(m.next)+1)
	}
	m.who, m.seq = who, 0
	return nil
}

// committed asks for the group's offset, as far as no transaction may change it any more; -1: none.
func (m *mover) committed(c *rawclient.Client) (int64, error) {
	r := kmsg.NewPtrOffsetFetchRequest()
	r.Version, r.RequireStable = 8, true
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = m.id
	t := kmsg.NewOffsetFetchRequestGroupTopic()
	t.Topic, t.Partitions = source.topic, []int32{source.partition}
	g.Topics = append(g.Topics, t)
	r.Groups = append(r.Groups, g)
	resp, err := c.Call(r)
	if err != nil {
		return 0, err
	}
	a := resp.(*kmsg.OffsetFetchResponse).Groups[0]
	if err := judged(a.ErrorCode, "OffsetFetch of %s", m.id); err != nil {
		return 0, err
	}
	p := a.Topics[0].Partitions[0]
	if p.ErrorCode == codeUnstable {
		return 0, errAgain
	}
	return p.Offset, judged(p.ErrorCode, "OffsetFetch of %s", m.id)
}

const codeUnstable = 88

// write is what lies between the beginning of a transaction and its end. All of it may be repeated.
func (m *mover) write(c *rawclient.Client) error {
	if m.p.named {
		if err := m.name(c); err != nil {
			return err
		}
	}
	m.bases = m.bases[:0]
	var sent []*kmsg.ProduceRequest
	for _, s := range m.outs {
		records := batch.Builder{BaseTime: m.begun}
		records.Add(batch.Record{Value: s.value(m.next, 100)})
		v := records.Done(batch.AttrTransactional, m.who.id, m.who.epoch, m.seq)
		r := rawclient.Produce(m.p.produce, s.at.topic, s.at.partition, v)
		r.TransactionID = &m.id
		if err := c.Send(r); err != nil {
			return err
		}
		sent = append(sent, r)
	}
	for i, s := range m.outs {
		code, base, err := produced(c, sent[i])
		if err != nil {
			return err
		}
		if err := judged(code, "transaction %d of %s for %v", m.next, m.id, s.at); err != nil {
			return err
		}
		m.bases = append(m.bases, base)
	}
	r := kmsg.NewPtrTxnOffsetCommitRequest()
	r.Version, r.TransactionalID, r.Group, r.Generation = m.p.offsets, m.id, m.id, -1
	r.ProducerID, r.ProducerEpoch = m.who.id, m.who.epoch
	at := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	at.Partition, at.Offset = source.partition, int64(m.next)+1
	r.Topics = []kmsg.TxnOffsetCommitRequestTopic{{
		Topic: source.topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{at},
	}}
	resp, err := c.Call(r)
	if err != nil {
		return err
	}
	code := resp.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
	return judged(code, "offset of transaction %d of %s", m.next, m.id)
}

// name registers the partitions and the group of a transaction, as the older protocol wants.
func (m *mover) name(c *rawclient.Client) error {
	r := kmsg.NewPtrAddPartitionsToTxnRequest()
	r.Version, r.TransactionalID, r.ProducerID, r.ProducerEpoch = 3, m.id, m.who.id, m.who.epoch
	for _, s := range m.outs {
		r.Topics = append(r.Topics, kmsg.AddPartitionsToTxnRequestTopic{
			Topic: s.at.topic, Partitions: []int32{s.at.partition},
		})
	}
	resp, err := c.Call(r)
	if err != nil {
		return err
	}
	for _, t := range resp.(*kmsg.AddPartitionsToTxnResponse).Topics {
		for _, p := range t.Partitions {
			if err := judged(p.ErrorCode, "%s-%d in transaction %d of %s", t.Topic, p.Partition, m.next, m.id); err != nil {
				return err
			}
		}
	}
	g := kmsg.NewPtrAddOffsetsToTxnRequest()
	g.Version, g.TransactionalID, g.Group = 3, m.id, m.id
	g.ProducerID, g.ProducerEpoch = m.who.id, m.who.epoch
	if resp, err = c.Call(g); err != nil {
		return err
	}
	return judged(resp.(*kmsg.AddOffsetsToTxnResponse).ErrorCode, "group in transaction %d of %s", m.next, m.id)
}
