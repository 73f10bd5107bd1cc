package pipeline

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// linger is the default of the Java client and of librdkafka.
	linger = 5 * time.Millisecond
	// One payment in repeatEvery is sent again by another producer, so that only its id shows it to be a duplicate.
	repeatEvery = 100
)

// checkout sends payments with stock producers. It belongs to one goroutine at a time.
type checkout struct {
	sender, repeater *kgo.Client
	fail             func(error)
	ids              bool // payments have message ids, and some are sent twice

	total int64
	sent  counts
}

func openCheckout(s *site, topic string, ids bool, fail func(error)) (*checkout, error) {
	producer := func() (*kgo.Client, error) {
		// The load's backlog bounds the records.
		return s.client(checkoutUser, kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(linger),
			kgo.MaxBufferedRecords(math.MaxInt32))
	}

	sender, err := producer()
	if err != nil {
		return nil, err
	}
	repeater, err := producer()
	if err != nil {
		sender.Close()
		return nil, err
	}
	return &checkout{sender: sender, repeater: repeater, fail: fail, ids: ids}, nil
}

// send begins to send the next payment of a random account.
func (c *checkout) send(due time.Duration) {
	p := payment{account: rand.Uint32N(accounts), due: due}
	p.number = c.sent[p.account]
	c.sent[p.account]++
	c.total++

	record, then := &kgo.Record{Key: p.key(), Value: p.value()}, c.check
	if c.ids {
		record.Headers = []kgo.RecordHeader{{Key: "message-id", Value: strconv.AppendInt(nil, c.total, 10)}}
		if c.total%repeatEvery == 0 {
			then = c.repeat
		}
	}
	c.sender.Produce(context.Background(), record, then)
}

func (c *checkout) repeat(r *kgo.Record, err error) {
	c.check(r, err)
	c.repeater.Produce(context.Background(), &kgo.Record{Key: r.Key, Value: r.Value, Headers: r.Headers}, c.check)
}

func (c *checkout) check(_ *kgo.Record, err error) {
	if err != nil {
		c.fail(fmt.Errorf("send a payment: %w", err))
	}
}

func (c *checkout) flush(ctx context.Context) error {
	return errors.Join(c.sender.Flush(ctx), c.repeater.Flush(ctx))
}

func (c *checkout) close() {
	c.sender.Close()
	c.repeater.Close()
}
