package consume

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"sekali/internal/clock"
	"sekali/internal/front"
)

const (
	// queueRecords is how many records are locked at once.
	queueRecords = 500
	queueWait    = 5 * time.Second
)

// RunQueue is Run for a worker of the queue c.Group, in one topic. It accepts records once they are flushed. With
// c.AtEnd it stops when none is available. It connects as cl does.
func RunQueue(ctx context.Context, cl *kgo.Client, c Config, out Sink) error {
	return Unnamed(c.runQueue(ctx, cl, out))
}

// Unnamed returns an error of package front without the program's name, which the command prints before it.
func Unnamed(err error) error {
	if err != nil {
		return unnamed{err}
	}
	return nil
}

type unnamed struct{ error }

func (e unnamed) Error() string { return strings.TrimPrefix(e.error.Error(), "sekali: ") }
func (e unnamed) Unwrap() error { return e.error }

func (c *Config) runQueue(ctx context.Context, cl *kgo.Client, out Sink) error {
	connecting, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	client, err := front.Connect(connecting, RemoteOf(cl))
	if err != nil {
		return err
	}
	defer client.Close()

	w := queueWorker{Config: c, node: client.As(front.Identity{}), out: out}
	defer w.node.Leave()
	if _, err := w.node.QueueMembers(connecting, c.Group); errors.Is(err, front.ErrNotFound) { // as after a typo
		c.Notice(fmt.Sprintf("there is no queue %.300q yet; creating it if the broker allows that", c.Group))
	}

	defer c.watchTransactions(ctx, cl)()

	for left := c.Count; ctx.Err() == nil && (c.Count <= 0 || left > 0); {
		switch taken, err := w.take(ctx, left); {
		case err != nil && ctx.Err() != nil: // an interrupt is no failure, and ends the loop
		case errors.Is(err, front.ErrUnavailable) && !c.AtEnd:
			c.Notice(fmt.Sprintf("the queue does not respond (%v); still trying. A slow link needs a longer --timeout",
				unnamed{err}))
		case err != nil:
			return err
		case len(taken.Receipts) == 0 && c.AtEnd:
			c.tellBlocked(ctx, cl, c.firstOpen(ctx, cl))
			return nil
		case len(taken.Receipts) > 0:
			if err := w.deliver(context.WithoutCancel(ctx), taken); err != nil {
				return err
			}
			left -= int64(len(taken.Receipts))
		}
	}
	return nil
}

// RemoteOf returns the addresses and the login of a client.
func RemoteOf(cl *kgo.Client) (r front.Remote) {
	r.Addrs, _ = cl.OptValue(kgo.SeedBrokers).([]string)
	r.Addrs = slices.Clone(r.Addrs)
	for i, addr := range r.Addrs {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			r.Addrs[i] = addr + ":9092"
		}
	}

	r.ClientID, _ = cl.OptValue(kgo.ClientID).(string)
	r.Dial, _ = cl.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error)) // with cl's TLS
	if logins, _ := cl.OptValue(kgo.SASL).([]sasl.Mechanism); len(logins) > 0 {
		r.Login = logins[0]
	}
	return r
}

type queueWorker struct {
	*Config
	node front.Caller
	out  Sink
}

// take locks no more than left records, if that is above 0: a record that is locked and not written loses a delivery.
func (w *queueWorker) take(ctx context.Context, left int64) (*front.Taken, error) {
	o := front.TakeOptions{MaxRecords: queueRecords}
	if left > 0 {
		o.MaxRecords = int(min(left, queueRecords))
	}
	if !w.AtEnd {
		o.Wait = queueWait
	}

	ctx, cancel := context.WithTimeout(ctx, max(o.Wait+w.Timeout, w.Timeout))
	defer cancel()
	return w.node.Take(ctx, w.Group, w.Topics[0], o)
}

// deliver keeps the locks for as long as the output takes.
func (w *queueWorker) deliver(ctx context.Context, taken *front.Taken) error {
	acknowledge := func(ack front.Ack) error {
		ctx, cancel := context.WithTimeout(ctx, w.Timeout)
		defer cancel()
		return w.node.Acknowledge(ctx, ack, taken.Receipts...)
	}

	var renewing sync.WaitGroup
	written := make(chan struct{})
	renewing.Go(func() {
		for clock.SleepUnless(clock.Real(), taken.Lock/3, written) {
			_ = acknowledge(front.Renew) // the accept shows whether a lock was lost
		}
	})

	err := w.write(taken)
	close(written)
	renewing.Wait()
	if err != nil {
		if errors.Is(err, front.ErrStorage) { // a batch cannot be read; the others go on while it stays locked
			w.node.Excuse(taken.Receipts...)
		} else {
			w.node.Unsend(taken.Receipts...)
		}
		return err
	}

	if err := acknowledge(front.Accept); err != nil {
		return fmt.Errorf("the last records were written but not accepted, and may be delivered again: %w", err)
	}
	return nil
}

func (w *queueWorker) write(taken *front.Taken) error {
	page, err := taken.Page(0, 0)
	if err != nil {
		return err
	}

	for _, s := range page.Records {
		r := &kgo.Record{Topic: s.At.Topic, Partition: s.At.Partition, Offset: s.At.Offset, Key: s.Key, Value: s.Value,
			Timestamp: s.Time}
		if s.Time.IsZero() {
			r.Timestamp = time.UnixMilli(-1)
		}
		if s.ID != "" {
			r.Headers = []kgo.RecordHeader{{Key: taken.IDHeader(), Value: []byte(s.ID)}}
		}
		for _, h := range s.Headers {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Name, Value: h.Value})
		}
		if err := w.out.Write(r); err != nil {
			return err
		}
	}
	return w.out.Flush()
}
