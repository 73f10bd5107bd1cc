package idload

import (
	"context"
	"sync"
	"sync/atomic"
)

// floodClients is enough to keep a daemon busy while it waits for a flush.
const floodClients = 8

// Together runs work on so many clients at once. The first error cancels the others' context, and is returned.
func (t Topic) Together(ctx context.Context, clients int, work func(context.Context, *Client) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	var all sync.WaitGroup
	for range clients {
		all.Go(func() {
			c := &Client{Topic: t}
			defer c.Close()

			if err := work(ctx, c); err != nil {
				cancel(err)
			}
		})
	}
	all.Wait()
	return context.Cause(ctx)
}

// Flood writes at full speed the spans that next gives, until it returns false. next is called concurrently, with the
// numbers from 0 on. The partitions take turns.
func (t Topic) Flood(ctx context.Context, next func(number int64) (Span, bool)) error {
	var numbers atomic.Int64
	return t.Together(ctx, floodClients, func(ctx context.Context, c *Client) error {
		for ctx.Err() == nil {
			number := numbers.Add(1) - 1
			s, more := next(number)
			if !more {
				break
			}

			if err := c.Write(ctx, int32(number%int64(t.Partitions)), s); err != nil {
				return err
			}
		}
		return nil
	})
}

// WriteRange floods the topic with the ids from first up to end, leaving out gap ids after each.
func (t Topic) WriteRange(ctx context.Context, first, end, gap int64) error {
	return t.Flood(ctx, func(number int64) (Span, bool) {
		from := first + number*BatchIDs*(gap+1)
		return Span{First: from, Count: min(BatchIDs, (end-from+gap)/(gap+1)), Gap: gap}, from < end
	})
}
