package consume

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// blockedShownMax is how many partitions get a warning of their own.
	blockedShownMax = 5
	// namingWait bounds the search for the names of their transactions, which asks every node.
	namingWait = 2 * time.Second
)

// findBlocked returns a warning for the partitions whose committed records end at an open transaction. It may move
// the ends forward.
func (c *Config) findBlocked(ctx context.Context, cl *kgo.Client, ends Offsets) (Offsets, []string, error) {
	adm := kadm.NewClient(cl)
	highs, err := c.list(ctx, adm.ListEndOffsets)
	if err != nil || len(shortOf(ends, highs)) == 0 {
		return ends, nil, err
	}

	// Records may just have arrived. Only an end that is still lower after the log's end was read proves a transaction.
	later, err := c.list(ctx, adm.ListCommittedOffsets)
	if err != nil {
		return nil, nil, err
	}
	for p, end := range ends {
		ends[p] = max(end, later[p])
	}

	ctx, cancel := context.WithTimeout(ctx, min(c.Timeout, namingWait))
	defer cancel()

	var warnings []string
	blocked := shortOf(ends, highs)
	for _, p := range blocked[:min(len(blocked), blockedShownMax)] {
		warnings = append(warnings, fmt.Sprintf("warning: %s-%d was read only up to offset %d of %d, because %s holds "+
			"back the rest; see: sekali txn list", p.Topic, p.Number, ends[p], highs[p], nameOpen(ctx, adm, p, ends[p])))
	}
	if more := len(blocked) - blockedShownMax; more > 0 {
		warnings = append(warnings, fmt.Sprintf("warning: open transactions hold back %d more partitions", more))
	}
	return ends, warnings, nil
}

// shortOf returns in order the partitions whose end lies below that of their log.
func shortOf(ends, highs Offsets) []Partition {
	all := slices.SortedFunc(maps.Keys(ends), func(a, b Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Number, b.Number))
	})
	return slices.DeleteFunc(all, func(p Partition) bool { return ends[p] >= highs[p] })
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
