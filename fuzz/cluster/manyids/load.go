package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"sekali/internal/localcluster/idload"
)

const (
	writers = 6

	// trickle is a writer's pause between batches when the load is ahead of the faults.
	trickle = 300 * time.Millisecond

	// recentIDs reaches from the batches in flight back over the table and the newest runs.
	recentIDs = 200_000

	// repeatedIDs is the size of a batch that a writer sends again. An old duplicate costs several times a new id.
	repeatedIDs = 20
)

// load is writers of new ids who also send earlier ones again.
type load struct {
	topic idload.Topic

	next     atomic.Int64 // the first id that no writer has taken; one who takes an id sends it until it is acknowledged
	allowed  atomic.Int64 // beyond this id the writers only trickle
	fresh    atomic.Int64 // new ids that are acknowledged
	repeated atomic.Int64 // ids that were sent again on purpose, and acknowledged

	ending atomic.Bool
	ended  chan error
}

// startLoad writes until finish. fail gets the error that ends it earlier.
func startLoad(ctx context.Context, topic idload.Topic, fail func(error)) *load {
	l := &load{topic: topic, ended: make(chan error, 1)}
	go func() {
		err := topic.Together(ctx, writers, l.write)
		if err != nil {
			fail(err)
		}
		l.ended <- err
	}()
	return l
}

func (l *load) write(ctx context.Context, c *idload.Client) error {
	for !l.ending.Load() && ctx.Err() == nil {
		first := l.next.Add(idload.BatchIDs) - idload.BatchIDs
		if err := c.Write(ctx, rand.Int32N(c.Partitions), idload.Span{First: first, Count: idload.BatchIDs}); err != nil {
			return err
		}
		l.fresh.Add(idload.BatchIDs)

		if err := c.Write(ctx, rand.Int32N(c.Partitions), l.earlier()); err != nil {
			return err
		}
		l.repeated.Add(repeatedIDs)

		if first >= l.allowed.Load() {
			time.Sleep(trickle)
		}
	}
	return nil
}

// earlier draws even ids from those that are in flight, from the recent ones or from all. One in flight may arrive
// before its original.
func (l *load) earlier() idload.Span {
	end := l.next.Load()
	reach := []int64{writers * idload.BatchIDs, recentIDs, end}[rand.IntN(3)]
	reach = min(reach, end)

	stride := reach / repeatedIDs &^ 1
	return idload.Span{First: end - reach + rand.Int64N(stride)&^1, Count: repeatedIDs, Gap: stride - 1}
}

// repeat sends one id in stride again, from first up to end. first and stride must be even.
func (l *load) repeat(ctx context.Context, first, end, stride int64) error {
	l.repeated.Add((end - first + stride - 1) / stride)
	return l.topic.WriteRange(ctx, first, end, stride-1)
}

// has returns a condition: so many new ids are acknowledged.
func (l *load) has(ids int64) func() error {
	return func() error {
		if fresh := l.fresh.Load(); fresh < ids {
			return fmt.Errorf("only %d of %d ids are acknowledged", fresh, ids)
		}
		return nil
	}
}

// advances returns a condition: more batches have been acknowledged than were in flight at the call.
func (l *load) advances() func() error { return l.has(l.next.Load() + idload.BatchIDs) }

// finish returns when every id that a writer has taken is acknowledged.
func (l *load) finish(ctx context.Context) error {
	l.ending.Store(true)
	select {
	case err := <-l.ended:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
