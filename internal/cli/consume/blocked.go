package consume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/clock"
)

const (
	// blockedShownMax is how many partitions an error names.
	blockedShownMax = 5
	// blockedPoll is how often a command asks whether the transactions that it waits for have ended.
	blockedPoll = 50 * time.Millisecond
	// namingWait bounds the search for the names of their transactions, which asks every node.
	namingWait = 2 * time.Second
)

// awaitTransactions moves the ends forward, past the transactions that are open now, since committed records may lie
// behind them. If some are still open after c.Timeout, partial says which part of the topics can be read.
func (c *Config) awaitTransactions(ctx context.Context, cl *kgo.Client, ends Offsets) (partial, err error) {
	adm := kadm.NewClient(cl)
	highs, err := c.list(ctx, adm.ListEndOffsets)
	if err != nil {
		return nil, err
	}

	clk := clock.Real()
	deadline := clk.Mono() + c.Timeout
	for pause := time.Duration(0); len(shortOf(ends, highs)) > 0; pause = blockedPoll {
		if clk.Mono() >= deadline {
			return c.describeBlocked(ctx, adm, ends, highs), nil
		}
		if pause > 0 && !clock.SleepUnless(clk, pause, ctx.Done()) {
			return nil, ctx.Err()
		}

		stable, err := c.list(ctx, adm.ListCommittedOffsets)
		if err != nil {
			return nil, err
		}
		for p, end := range ends {
			ends[p] = max(end, stable[p])
		}
	}
	return nil, nil
}

// describeBlocked returns the error of a read that open transactions end early.
func (c *Config) describeBlocked(ctx context.Context, adm *kadm.Client, ends, highs Offsets) error {
	ctx, cancel := context.WithTimeout(ctx, min(c.Timeout, namingWait))
	defer cancel()

	var all []error
	blocked := shortOf(ends, highs)
	for _, p := range blocked[:min(len(blocked), blockedShownMax)] {
		all = append(all, fmt.Errorf("%s-%d was read only up to offset %d of %d, because %s holds back the rest",
			p.Topic, p.Number, ends[p], highs[p], nameOpen(ctx, adm, p, ends[p])))
	}
	if more := len(blocked) - blockedShownMax; more > 0 {
		all = append(all, fmt.Errorf("open transactions hold back %d more partitions", more))
	}
	return fmt.Errorf("%w\nWait longer with --timeout, or see: sekali txn list", errors.Join(all...))
}

// shortOf returns in order the partitions whose end lies below that of their log.
func shortOf(ends, highs Offsets) []Partition {
	return slices.DeleteFunc(inOrder(ends), func(p Partition) bool { return ends[p] >= highs[p] })
}

func inOrder(offsets Offsets) []Partition {
	return slices.SortedFunc(maps.Keys(offsets), func(a, b Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Number, b.Number))
	})
}

// nameOpen names the transaction that has been open in a partition since an offset or earlier. It ignores errors: the
// caller may lack the right to describe it, or it may have ended meanwhile.
func nameOpen(ctx context.Context, adm *kadm.Client, p Partition, since int64) string {
	described, _ := adm.DescribeProducers(ctx, kadm.TopicsSet{p.Topic: {p.Number: {}}})
	for pid, producer := range described[p.Topic].Partitions[p.Number].ActiveProducers {
		if start := producer.CurrentTxnStartOffset; start < 0 || start > since {
			continue
		}

		listed, _ := adm.ListTransactions(ctx, []int64{pid}, nil)
		if ids := listed.TransactionalIDs(); len(ids) > 0 {
			return fmt.Sprintf("the open transaction %q", ids[0])
		}
		return fmt.Sprint("an open transaction of producer id ", pid)
	}
	return "an open transaction"
}
