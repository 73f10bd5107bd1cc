package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/cli/consume"
	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
)

type queueListCmd struct {
	clientFlags
	JSON bool `name:"json" help:"JSON instead of a table."`
}

// Run prints a line for each queue.
func (c *queueListCmd) Run(io streams) error {
	return c.withClient(func(ctx context.Context, cl *kgo.Client) error {
		listed, err := groupQuery{types: []string{share.Type}}.list(ctx, cl)
		if err != nil && len(listed) == 0 {
			return err
		}

		all, failed := describeQueues(ctx, cl, listed.Groups())
		err = errors.Join(err, failed)
		if c.JSON {
			return errors.Join(printJSON(io.out, all), err)
		}

		var rows [][]string
		for _, q := range all {
			rows = append(rows, figureCells(q.Figures, q.Name, fmt.Sprint(q.Workers), fmt.Sprint(q.Waiting)))
			if q.Paused {
				fmt.Fprintf(io.err, "note: %s is paused\n", cell(q.Name))
			}
		}
		return errors.Join(printTable(io.out, figureHeads("QUEUE", "WORKERS", "WAITING"), rows), err)
	})
}

type queueDescribeCmd struct {
	clientFlags
	Names []string `arg:"" name:"queue"`
	JSON  bool     `name:"json" help:"JSON instead of tables."`
}

// Run prints each queue.
func (c *queueDescribeCmd) Run(io streams) error {
	return c.withClient(func(ctx context.Context, cl *kgo.Client) error {
		all, err := describeQueues(ctx, cl, c.Names)
		return printDescribed(io, c.JSON, all, err, printQueue)
	})
}

// describeQueues returns the queues that can be described, and the errors of the others.
func describeQueues(ctx context.Context, cl *kgo.Client, names []string) ([]*queueadmin.Queue, error) {
	all := []*queueadmin.Queue{}
	err := asCaller(ctx, cl, func(as front.Caller) (failed error) {
		for _, name := range names {
			q, err := queueadmin.Describe(ctx, as, name, time.Now().UnixMilli())
			failed = errors.Join(failed, consume.Unnamed(err))
			if err == nil {
				all = append(all, q)
			}
		}
		return failed
	})
	return all, err
}

func printQueue(io streams, q *queueadmin.Queue) error {
	enabled := func(setting string) bool { return strings.EqualFold(strings.TrimSpace(q.Settings[setting]), "true") }
	holds := enabled(share.HoldSetting)

	letters := q.LetterTopic()
	switch {
	case q.Settings == nil:
		letters = "unknown without DescribeConfigs on the group"
	case letters == "" && holds && enabled(share.ParkSetting):
		letters = "none, so a rejected record is dropped, but parked if a job of Work rejects it"
	case letters == "":
		letters = "none, so a rejected record is dropped"
	}

	fmt.Fprintf(io.out, "queue         %s\nworkers       %d, %d waiting\ndepth         %s\ndead letters  %s\n",
		cell(q.Name), q.Workers, q.Waiting, known(q.Depth), cell(letters))
	if q.Ordered {
		fmt.Fprintf(io.out, "order         by key, %d held behind their keys\n", q.Held)
	}
	if q.Claimed > 0 {
		fmt.Fprintf(io.out, "claimed       %d accepted in transactions that have not committed yet\n", q.Claimed)
	}
	if q.Cause != "" {
		fmt.Fprintf(io.out, "cause         %s\ndiagnosis     %s\nnext step     %s\n", printable(q.Cause),
			printable(q.Diagnosis), printable(q.NextStep))
	}
	for _, text := range q.Problems {
		fmt.Fprintln(io.out, "problem      ", printable(text))
	}

	if q.Settings != nil && !holds {
		fmt.Fprintf(io.out, "retention     does not wait for unfinished records, since the queue lacks %s=true\n",
			share.HoldSetting)
	}

	var rows [][]string
	for _, p := range q.Partitions {
		rows = append(rows, figureCells(p.Figures, p.Topic, fmt.Sprint(p.Partition), known(p.Start)))
	}

	fmt.Fprintln(io.out)
	return errors.Join(printTable(io.out, figureHeads("TOPIC", "PARTITION", "START"), rows),
		printWaitingKeys(io, q.WaitingKeys), printQueueSettings(io, q.Settings))
}

func printQueueSettings(io streams, settings map[string]string) error {
	if len(settings) == 0 {
		return nil
	}

	var rows [][]string
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		rows = append(rows, []string{name, orDash(settings[name])})
	}

	fmt.Fprintln(io.out)
	return printTable(io.out, []string{"SETTING", "VALUE"}, rows)
}

func figureHeads(first ...string) []string {
	return append(first, "DEPTH", "LOCKED", "CLAIMED", "DELAYED", "PARKED", "DEAD", "LETTERS", "DROPPED", "OLDEST")
}

func figureCells(f queueadmin.Figures, cells ...string) []string {
	for _, n := range []int64{f.Depth, f.Locked, f.Claimed, f.Delayed, f.Parked, f.Dead, f.Letters, f.Dropped} {
		cells = append(cells, known(n))
	}

	switch {
	case f.OldestMs < 0:
		return append(cells, "unknown")
	case f.OldestMs == 0:
		return append(cells, "-")
	}
	return append(cells, clock.Millis(f.OldestMs).Round(time.Second).String())
}
