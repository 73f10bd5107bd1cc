package consume

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/clock"
)

// blockedNoticeAfter is how long a transaction is open at least before a reader without an end is told of it, unless
// the timeout is shorter.
const blockedNoticeAfter = 5 * time.Second

// watchTransactions says when a transaction stays open in the topics, once for each. It goes on until stop is called.
func (c *Config) watchTransactions(ctx context.Context, cl *kgo.Client) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		var before, told Offsets
		for clock.SleepUnless(clock.Real(), min(c.Timeout, blockedNoticeAfter), ctx.Done()) {
			open, lasting, news := c.firstOpen(ctx, cl), Offsets{}, Offsets{}
			for p, at := range open {
				if was, ok := before[p]; ok && was == at {
					lasting[p] = at
				}
			}
			for p, at := range lasting {
				if was, ok := told[p]; !ok || was != at {
					news[p] = at
				}
			}

			c.tellBlocked(ctx, cl, news)
			before, told = open, lasting
		}
	})

	return func() {
		cancel()
		watching.Wait()
	}
}

// firstOpen returns where the oldest open transaction begins, in the partitions that are known to have one. It does not
// list offsets, which the broker could take for a group's choice to begin at the end.
func (c *Config) firstOpen(ctx context.Context, cl *kgo.Client) Offsets {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()

	set := kadm.TopicsSet{}
	for _, topic := range c.Topics {
		set.Add(topic, c.Partitions...)
	}
	described, _ := kadm.NewClient(cl).DescribeProducers(ctx, set) // the reader itself meets any error that lasts

	open := Offsets{}
	for _, producer := range described.SortedProducers() {
		p, start := Partition{producer.Topic, producer.Partition}, producer.CurrentTxnStartOffset
		chosen := len(c.Partitions) == 0 || slices.Contains(c.Partitions, p.Number)
		if first, ok := open[p]; chosen && start >= 0 && (!ok || start < first) {
			open[p] = start
		}
	}
	return open
}

// tellBlocked names the transactions that begin at these offsets.
func (c *Config) tellBlocked(ctx context.Context, cl *kgo.Client, open Offsets) {
	ctx, cancel := context.WithTimeout(ctx, min(c.Timeout, namingWait))
	defer cancel()

	blocked := inOrder(open)
	for _, p := range blocked[:min(len(blocked), blockedShownMax)] {
		c.Notice(fmt.Sprintf("%s-%d: %s holds back the records from offset %d on; see: sekali txn list",
			p.Topic, p.Number, nameOpen(ctx, kadm.NewClient(cl), p, open[p]), open[p]))
	}
	if more := len(blocked) - blockedShownMax; more > 0 {
		c.Notice(fmt.Sprintf("open transactions hold back %d more partitions", more))
	}
}
