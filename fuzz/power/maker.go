//go:build linux

package main

import (
	"fmt"
	"math/rand/v2"
	"time"

	"sekali/batch"
	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// phase is how far a topic of a maker has come. A phase that ends in ing may be begun again.
type phase int

const (
	absent phase = iota
	making
	filling
	there
	removing
)

// brief is a topic that is made, filled and deleted, again and again under one name.
type brief struct {
	name    string
	phase   phase
	asked   bool  // for the making or the removal, without an answer: it may have been done
	doubt   bool  // the removal was under way when the power went
	made    int64 // in milliseconds: what is sent again is the same to the byte
	streams []*stream
	filled  int // partitions whose batch is acknowledged
}

// maker makes topics and deletes them again. Each is filled with one batch in each partition.
type maker struct {
	topics []*brief
	turn   int
	first  int // the streams of its topics have ids from here on
	stored int // records acknowledged, also in topics that are gone
	rng    *rand.Rand
	who    producer
}

func newMaker(names, first int, rng *rand.Rand) *maker {
	m := &maker{first: first, rng: rng, who: nobody}
	for i := range names {
		m.topics = append(m.topics, &brief{name: fmt.Sprintf("brief-%d", i)})
	}
	return m
}

func (m *maker) run(c *rawclient.Client, more func() bool) error {
	if m.who.id < 0 {
		var err error
		if m.who, err = identify(c, nil); err != nil {
			return err
		}
	}
	for {
		b := m.topics[m.turn%len(m.topics)]
		if (b.phase == absent || b.phase == there) && !b.asked && !more() {
			return nil
		}
		if err := m.step(c, b); err != nil {
			return err
		}
	}
}

// step brings a topic one phase on; its turn ends when it is filled.
func (m *maker) step(c *rawclient.Client, b *brief) error {
	switch b.phase {
	case absent:
		b.phase, b.filled = making, 0
		b.streams = nil
		for q := range 1 + m.rng.IntN(3) {
			b.streams = append(b.streams, &stream{id: m.first, at: place{b.name, int32(q)}})
			m.first++
		}
	case making:
		if err := b.make(c); err != nil {
			return err
		}
		b.phase, b.asked, b.doubt = filling, false, false
		b.made = time.Now().UnixMilli()
	case filling:
		if b.filled == len(b.streams) {
			b.phase = there
			m.turn++
			return nil
		}
		return m.fill(c, b)
	case there:
		b.phase = removing
	case removing:
		if err := b.remove(c); err != nil {
			return err
		}
		b.phase, b.asked, b.streams = absent, false, nil
	}
	return nil
}

// make asks for the topic. What is there already may be what the lost answer was about; or the removal before was cut
// short, and the name is not free yet.
func (b *brief) make(c *rawclient.Client) error {
	again := b.asked || b.doubt
	b.asked = true
	code, err := makeTopic(c, b.name, len(b.streams), nil)
	if err != nil {
		return err
	}
	if again && code == codeTopicExists {
		all, err := topics(c)
		if err == nil && all[b.name] == 0 {
			return errAgain
		}
		return err
	}
	return judged(code, "making %s", b.name)
}

func (b *brief) remove(c *rawclient.Client) error {
	again := b.asked
	b.asked = true
	r := kmsg.NewPtrDeleteTopicsRequest()
	r.Version, r.TimeoutMillis, r.TopicNames = 5, 10_000, []string{b.name}
	resp, err := c.Call(r)
	if err != nil {
		return err
	}
	code := resp.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode
	if again && code == codeUnknownTopic {
		b.doubt = true
		return nil
	}
	return judged(code, "deleting %s", b.name)
}

// fill writes three records to the next partition; sent again they are known.
func (m *maker) fill(c *rawclient.Client, b *brief) error {
	s := b.streams[b.filled]
	records := batch.Builder{BaseTime: b.made}
	for n := range 3 {
		records.Add(batch.Record{Value: s.value(n, 100)})
	}
	r := rawclient.Produce(produceVersion, b.name, s.at.partition, records.Done(0, m.who.id, m.who.epoch, 0))
	if err := c.Send(r); err != nil {
		return err
	}
	code, base, err := produced(c, r)
	if err != nil {
		return err
	}
	if err := judged(code, "filling %v", s.at); err != nil {
		return err
	}
	s.ack(0, 3, base)
	m.stored += 3
	b.filled++
	return nil
}

// makeTopic returns the code of the answer.
func makeTopic(c *rawclient.Client, name string, partitions int, set map[string]string) (int16, error) {
	r := kmsg.NewPtrCreateTopicsRequest()
	r.Version, r.TimeoutMillis = 7, 10_000
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, int32(partitions), 1
	for k, v := range set {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: k, Value: kmsg.StringPtr(v)})
	}
	r.Topics = append(r.Topics, t)
	resp, err := c.Call(r)
	if err != nil {
		return 0, err
	}
	return resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode, nil
}
