//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"sekali/batch"
	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// drainWithin is how long a client may need at the most until all it has sent is answered.
const drainWithin = time.Minute

// Codes of answers the clients tell apart.
const (
	codeNone            = 0
	codeUnknownTopic    = 3
	codeNotLeader       = 6
	codeTimedOut        = 7
	codeLoading         = 14
	codeNoCoordinator   = 15
	codeNotCoordinator  = 16
	codeNotNow          = 19
	codeTopicExists     = 36
	codeOutOfOrder      = 45
	codeDuplicate       = 46
	codeConcurrent      = 51
	codeStorage         = 56
	codeUnknownProducer = 59
)

// errAgain: an answer that passes. The client comes again over a new connection.
var errAgain = errors.New("to be sent again")

// refusal is an answer that does not pass.
type refusal struct {
	what string
	code int16
}

// Error says which request was refused and how.
func (r *refusal) Error() string { return fmt.Sprintf("%s is refused with code %d", r.what, r.code) }

// judged turns the code of an answer into nil, errAgain or a refusal.
func judged(code int16, format string, args ...any) error {
	switch code {
	case codeNone:
		return nil
	case codeLoading, codeNoCoordinator, codeNotCoordinator, codeNotNow, codeConcurrent:
		return errAgain
	case codeNotLeader, codeTimedOut, codeStorage:
		return errAgain // it stops in order; if it does not, this never ends, and that is found
	}
	return &refusal{fmt.Sprintf(format, args...), code}
}

// client is a program that writes. It remembers over any number of connections what it has sent and was told.
type client interface {
	// run works over a connection. It first sends what was not answered again, then goes on for as long as more says
	// so, and returns nil when nothing is left without an answer. A refusal ends the loop, any other error the
	// connection.
	run(c *rawclient.Client, more func() bool) error
}

// load is all clients of a data directory.
type load struct {
	clients []client
	calm    []client  // those of them that roll no segment for seconds
	streams []*stream // of the topics that stay; a maker has its own
}

// work has clients run, each with a connection of its own that is made anew whenever it breaks, until all of them
// have no more to do or ctx is cancelled. Past a deadline of ctx the last error is returned.
func work(ctx context.Context, clients []client, address string, more func() bool) error {
	errs := make([]error, len(clients))
	var all sync.WaitGroup
	for i, x := range clients {
		all.Go(func() { errs[i] = keep(ctx, x, address, more) })
	}
	all.Wait()
	return errors.Join(errs...)
}

func keep(ctx context.Context, x client, address string, more func() bool) error {
	for {
		c, err := rawclient.Dial(address)
		if err == nil {
			err = x.run(c, more)
			c.Close()
		}
		var final *refusal
		switch {
		case err == nil:
			return nil
		case errors.As(err, &final), errors.Is(err, rawclient.ErrOrder):
			return fmt.Errorf("%T: %w", x, err)
		case errors.Is(ctx.Err(), context.Canceled):
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("%T: not done after %v: %w", x, drainWithin, err)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// drain has all clients end what they have begun.
func (l *load) drain(address string) error {
	ctx, cancel := context.WithTimeout(context.Background(), drainWithin)
	defer cancel()
	return work(ctx, l.clients, address, func() bool { return false })
}

// producer is a producer id with its epoch.
type producer struct {
	id    int64
	epoch int16
}

var nobody = producer{-1, -1}

// identify asks for a producer id, under a transactional id if there is one.
func identify(c *rawclient.Client, transactional *string) (producer, error) {
	r := kmsg.NewPtrInitProducerIDRequest()
	r.Version, r.ProducerID, r.ProducerEpoch = 5, -1, -1
	r.TransactionalID, r.TransactionTimeoutMillis = transactional, 300_000
	resp, err := c.Call(r)
	if err != nil {
		return nobody, err
	}
	a := resp.(*kmsg.InitProducerIDResponse)
	return producer{a.ProducerID, a.ProducerEpoch}, judged(a.ErrorCode, "InitProducerId")
}

// flight is a batch that was sent and not answered yet.
type flight struct {
	first, count int // numbers of its records
	req          *kmsg.ProduceRequest
}

const flightsMax = 5

// writer is an idempotent producer of one stream with five batches in flight.
type writer struct {
	s     *stream
	size  int  // of its records, at the most
	lossy bool // durability=written: its state in the partition may be older than what it was told
	rng   *rand.Rand

	who     producer
	seq     int32 // of the next batch
	next    int   // number of the next record
	flights []flight
}

func (w *writer) run(c *rawclient.Client, more func() bool) error {
	if w.who.id < 0 {
		who, err := identify(c, nil)
		if err != nil {
			return err
		}
		w.begin(who)
	}
	for _, b := range w.flights {
		if err := c.Send(b.req); err != nil {
			return err
		}
	}
	for {
		for len(w.flights) < flightsMax && more() {
			count := 1 + w.rng.IntN(4)
			b := w.batch(w.next, count)
			w.next += count
			w.flights = append(w.flights, b)
			if err := c.Send(b.req); err != nil {
				return err
			}
		}
		if len(w.flights) == 0 {
			return nil
		}
		if err := w.take(c); err != nil {
			return err
		}
	}
}

// begin goes on under a new producer id: what was not answered gets its sequence numbers.
func (w *writer) begin(who producer) {
	w.who, w.seq = who, 0
	for i, b := range w.flights {
		w.flights[i] = w.batch(b.first, b.count)
	}
}

func (w *writer) batch(first, count int) flight {
	records := batch.Builder{BaseTime: time.Now().UnixMilli()}
	for n := first; n < first+count; n++ {
		records.Add(batch.Record{Key: w.s.key(n), Value: w.s.value(n, w.rng.IntN(w.size))})
	}
	v := records.Done(0, w.who.id, w.who.epoch, w.seq)
	w.seq += int32(count)
	return flight{first, count, rawclient.Produce(produceVersion, w.s.at.topic, w.s.at.partition, v)}
}

const produceVersion = 12 // the last one that names topics by name

// take reads the answer to the oldest batch in flight.
func (w *writer) take(c *rawclient.Client) error {
	b := w.flights[0]
	code, base, err := produced(c, b.req)
	switch {
	case err != nil:
		return err
	case w.lossy && (code == codeOutOfOrder || code == codeUnknownProducer):
		w.who = nobody // batches before this one were lost: as clients do, on with a new producer id
		return errAgain
	case code == codeDuplicate:
		base = unknown
	case code != codeNone:
		return judged(code, "record %d of producer %d for %v", b.first, w.s.id, w.s.at)
	}
	w.s.ack(b.first, b.count, base)
	w.flights = w.flights[1:]
	return nil
}

// ack notes that records from number first on are stored from an offset on, or unknown or nowhere.
func (s *stream) ack(first, count int, base int64) {
	for i := range count {
		at := base
		if base >= 0 {
			at += int64(i)
		}
		if first+i != len(s.acked) {
			panic(fmt.Sprintf("producer %d: record %d is acknowledged behind %d records", s.id, first+i, len(s.acked)))
		}
		s.acked = append(s.acked, at)
	}
	if base != nowhere {
		s.stored += count
	}
}

// produced reads the answer to a Produce of one batch.
func produced(c *rawclient.Client, r *kmsg.ProduceRequest) (code int16, base int64, err error) {
	resp, err := c.Receive(r)
	if err != nil {
		return 0, 0, err
	}
	a := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	return a.ErrorCode, a.BaseOffset, nil
}
