package front

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

// TakeOptions are the options of Take.
type TakeOptions struct {
	MaxRecords int           // 0: one
	MaxBytes   int           // of the batches as they are stored; 0: 1 MiB
	Wait       time.Duration // for the first record

	// Admit, if set, is called before each attempt, and its error ends the call. undo follows an attempt without records.
	Admit func() (undo func(), _ error)

	// Busy, if set, reports whether the worker has jobs running. See share.Load.
	Busy func() bool

	// Partition, if set, is the only one to take from.
	Partition *int32
}

func (o *TakeOptions) load() share.Load {
	switch {
	case o.Busy == nil:
		return share.UnknownLoad
	case o.Busy():
		return share.Busy
	}
	return share.Idle
}

// taking is one Take.
type taking struct {
	Caller
	group string
	o     TakeOptions
	to    *route // of the last attempt
	got   Taken

	accepts *held // go with the fetch; nil once the queue has confirmed them
}

// Take locks records of a topic for a worker of a queue: at least one, unless none is available within o.Wait. It
// locks nothing while it waits, so a caller that gives up then costs no record a delivery. If the client has
// seen the queue and that was deleted since, the error is ErrNotFound.
func (c Caller) Take(ctx context.Context, group, topic string, o TakeOptions) (*Taken, error) {
	if o.MaxRecords < 0 || o.MaxBytes < 0 || o.Wait < 0 {
		return nil, errorf(ErrInvalid, "MaxRecords %d, MaxBytes %d or Wait %v is negative", o.MaxRecords, o.MaxBytes, o.Wait)
	}
	if err := checkName("group", group); err != nil {
		return nil, err
	}

	t, began := &taking{Caller: c, group: group, o: o}, c.c.clk.Mono()
	for {
		err := c.c.retry(ctx, func() *Error {
			return c.withRoute(ctx, topic, func(to *route) *Error { return t.attempt(ctx, to) })
		})
		if err != nil {
			return nil, err
		}

		if len(t.got.gaps) > 0 {
			err := c.Acknowledge(ctx, gap, t.got.gaps...) // after a failure they come again
			if len(t.got.Receipts) == 0 && err == nil {
				continue
			}
		}

		left := o.Wait - (c.c.clk.Mono() - began)
		if len(t.got.Receipts) > 0 || t.got.LastWaitsIn != nil || left < time.Millisecond {
			return &t.got, nil
		}
		c.awaitAvailable(ctx, group, t.to, o.load(), left)
	}
}

// attempt asks one leader after another, until one grants something. Only if none does, a failure counts.
func (t *taking) attempt(ctx context.Context, to *route) (failed *Error) {
	t.to, t.got = to, Taken{c: t.c, dedup: to.Dedup}
	if t.o.Admit != nil {
		undo, err := t.o.Admit()
		if err != nil {
			return &Error{Kind: ErrUnavailable, Cause: err}
		}
		defer func() {
			if len(t.got.Receipts) == 0 {
				undo()
			}
		}()
	}

	for _, l := range t.leaders(to) {
		_, err := to.leader(l.partitions[0])
		if err == nil {
			err = t.fetch(ctx, l)
		}

		failed = cmp.Or(failed, err)
		if len(t.got.Receipts)+len(t.got.gaps) > 0 {
			if failed != nil {
				t.c.forgetRoute(to.Name)
			}
			return nil
		}
	}

	if failed.is(ErrStorage) {
		failed.retriable = false // damage stays until it is repaired
	}
	return failed
}

// leaders returns the nodes to ask, in turn.
func (t *taking) leaders(to *route) []led {
	if p := t.o.Partition; p != nil && int(*p) < len(to.leaders) {
		return []led{{to.leaders[*p], []int32{*p}}}
	}
	return to.byLeader(t.c.waits.firstPartition(len(to.leaders)))
}

// outlast returns a context that ends tellWait after ctx does.
func (c Caller) outlast(ctx context.Context) (context.Context, func()) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		c.c.sleep(longer, tellWait)
		cancel()
	})

	return longer, func() {
		stop()
		cancel()
	}
}

// fetch asks one leader to lock records, and adds what it grants to t.got. It may do so and return an error too, since
// each partition fails by itself.
func (t *taking) fetch(ctx context.Context, l led) *Error {
	// A worker that stops waits for the response, so that it can give back what the broker has locked for it.
	if t.o.Busy != nil && ctx.Err() == nil {
		longer, cancel := t.outlast(ctx)
		defer cancel()
		ctx = longer
	}

	req := t.shareFetch(l, t.group, t.to)
	req.MaxRecords = int32(min(max(t.o.MaxRecords, 1), math.MaxInt32))
	req.BatchSize = req.MaxRecords
	req.MaxBytes = int32(min(cmp.Or(t.o.MaxBytes, pageBytesDefault), math.MaxInt32))
	fronttag.AttachLoad(&req.UnknownTags, int8(t.o.load()))
	t.addAccepts(req)

	resp, err := t.sendWithTicket(ctx, l.addr, req)
	if err != nil {
		return err
	}

	t.got.Lock = time.Duration(resp.AcquisitionLockTimeoutMillis) * time.Millisecond
	switch resp.ErrorCode {
	case kerr.UnknownMemberID.Code:
		if req.ShareSessionEpoch != share.WorkerResumes {
			return errorf(ErrNotFound, "there is no queue %.300q, and a worker may not create one on topic %q; check the "+
				"name with sekali queue list. A new queue from sekali queue create gets all records again, also "+
				"those that another queue has finished", t.group, t.to.Name)
		}
		return queueForgotten(t.group, t.to.Name)
	case kerr.InvalidTopicException.Code:
		return errorf(ErrInvalid, "queue %.300q was created for another topic than %q; if it is to read both, "+
			"unset its %s with sekali group alter, or give it offsets there with sekali group reset-offsets",
			t.group, t.to.Name, share.TopicSetting)
	}

	err = queueError(resp.ErrorCode, resp.ErrorMessage, t.group)
	for _, topic := range resp.Topics {
		for i := range topic.Partitions {
			p := &topic.Partitions[i]
			failed := partitionError(p.ErrorCode, p.ErrorMessage, t.to.Name)
			lease, _ := fronttag.LeaseOf(&p.UnknownTags)
			if lease.Incarnation != 0 {
				t.c.queues.add(queueTopic{t.group, t.to.ID}, l.addr)
			}
			if failed == nil && len(p.AcquiredRecords) > 0 {
				failed = t.got.add(Queue{t.group, share.TP{Topic: t.to.Name, ID: t.to.ID, Partition: p.Partition},
					lease.Incarnation}, p)
			}
			t.got.noteLast(p)
			t.noteAccepts(p)
			err = cmp.Or(err, failed)
		}
	}

	if err == nil && resp.ThrottleMillis > 0 && t.got.Bytes == 0 && t.c.remote != nil {
		return withheld()
	}
	return err
}

// led are the partitions of a topic that one node leads, or with an empty address none.
type led struct {
	addr       string
	partitions []int32
}

// byLeader groups the partitions, in a circle from first.
func (r *route) byLeader(first int) (all []led) {
	for n := range r.leaders {
		p := (first + n) % len(r.leaders)
		i := slices.IndexFunc(all, func(l led) bool { return l.addr == r.leaders[p] })
		if i < 0 {
			i = len(all)
			all = append(all, led{addr: r.leaders[p]})
		}
		all[i].partitions = append(all[i].partitions, int32(p))
	}
	return all
}

// shareFetch returns a request without a session, for no records.
func (c Caller) shareFetch(l led, group string, to *route) *kmsg.ShareFetchRequest {
	const exactLimit = 1
	t := kmsg.ShareFetchRequestTopic{TopicID: to.ID}
	for _, p := range l.partitions {
		t.Partitions = append(t.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
	}

	req := &kmsg.ShareFetchRequest{Version: 2, GroupID: &group, MinBytes: 1, MaxBytes: pageBytesDefault,
		MemberID: c.workerID(), ShareSessionEpoch: c.workerEpoch(queueTopic{group, to.ID}),
		ShareAcquireMode: exactLimit, Topics: []kmsg.ShareFetchRequestTopic{t}}
	fronttag.Mark(&req.UnknownTags)
	return req
}
