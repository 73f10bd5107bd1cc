package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/cli/confirm"
	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
)

// surveyWait bounds the search for ordered queues, so that a coordinator that is down does not keep a topic from
// growing.
const surveyWait = 5 * time.Second

// printWaitingKeys prints the keys of an ordered queue that hold up other records, if it has any.
func printWaitingKeys(io streams, keys []queueadmin.WaitingKey) error {
	if len(keys) == 0 {
		return nil
	}

	var rows [][]string
	for _, k := range keys {
		key := "-"
		if k.Key != nil {
			key = fmt.Sprintf("%.100q", string(k.Key))
		}

		count := "-" // none yet, or the coordinator is too old to tell
		if k.Count > 0 {
			count = strconv.Itoa(k.Count)
		}
		rows = append(rows, []string{key, k.Topic, fmt.Sprint(k.Partition), strconv.FormatInt(k.Offset, 10), k.State,
			strconv.FormatInt(k.Behind, 10), count, orDash(k.Until()), orDash(k.Reason)})
	}

	fmt.Fprintln(io.out)
	heads := []string{"WAITING KEY", "TOPIC", "PARTITION", "OFFSET", "STATE", "BEHIND", "DELIVERIES", "UNTIL", "REASON"}
	return printTable(io.out, heads, rows)
}

// warnOfMovedKeys comes before a topic gets more partitions. On a terminal it asks.
func (c *topicAlterCmd) warnOfMovedKeys(io streams) error {
	if c.Partitions == 0 {
		return nil
	}

	var warnings []string
	err := c.withClient(func(ctx context.Context, cl *kgo.Client) error {
		ctx, cancel := context.WithTimeout(ctx, surveyWait)
		defer cancel()
		warnings = movedKeys(ctx, cl, c.Name)
		return nil
	})
	if err != nil {
		return err
	}

	if !c.Yes && attended(io.in, io.out, io.err) {
		return confirm.Ask(io.in, io.err, warnings)
	}
	printWarnings(io.err, warnings)
	return nil
}

// movedKeys describes what more partitions mean for each ordered queue that reads a topic. It leaves the queues that
// cannot be described to the warning in the node's log, since the user may have no rights on them.
func movedKeys(ctx context.Context, cl *kgo.Client, topic string) (warnings []string) {
	listed, _ := groupQuery{types: []string{share.Type}}.list(ctx, cl)
	if len(listed) == 0 {
		return nil
	}
	queues, _ := describeQueues(ctx, cl, listed.Groups())

	for _, q := range queues {
		reads := slices.ContainsFunc(q.Partitions, func(p queueadmin.Partition) bool { return p.Topic == topic })
		if q.Ordered && reads {
			warnings = append(warnings, fmt.Sprintf("queue %s is ordered, and more partitions move keys: a key's new "+
				"records may be delivered before its unfinished ones (the depth is %s). To keep the order, stop the "+
				"producers until the depth and the letters are 0", cell(q.Name), known(q.Depth)))
		}
	}
	return warnings
}
