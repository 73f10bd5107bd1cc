package cluster

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"sekali/bench/goal"
	"sekali/bench/shape"
	"sekali/internal/localcluster"
)

const topic = "bench"

// row is one measurement and sekali's target for it.
type row struct {
	name, title, target string
	partitions          int32
	settings            []string // of the nodes
	topicSettings       map[string]string
	warmUp              shape.Shape // that Kafka gets beforehand
	measure             func(ctx context.Context, c *localcluster.Cluster, partitions int32) (*result, error)
	met                 func(ours, theirs *result) bool
	relative            bool // met needs theirs
	metrics             bool // measure reads those of sekali
	repeat              int  // times -rounds, if more than once

	network *localcluster.Network // in which the nodes run; nil: on loopback
}

// result is a value for each round, in the unit of the target, and their summary.
type result struct {
	values []float64
	second []float64 // another quantity of the same rounds, if the row has one
	text   string
}

func (r *result) worst() float64 { return slices.Max(r.values) }

func (r *result) median() float64 {
	median, _, _ := goal.Spread(r.values)
	return median
}

func atMost(limit float64) func(_, _ *result) bool {
	return func(r, _ *result) bool { return r.worst() <= limit }
}

func timesKafka(factor float64) func(_, _ *result) bool {
	return func(ours, theirs *result) bool { return ours.median() >= factor*theirs.median() }
}

func failsOver(r, _ *result) bool { return r.median() <= 1 && r.worst() <= 2 }

// The loaded rows delete old segments, so that minutes of full load fit on a disk.
var (
	checkOften = []string{"log.retention.check.interval.ms=2000"}
	keepLittle = map[string]string{
		"segment.bytes": "134217728", "retention.bytes": "134217728", "file.delete.delay.ms": "1000",
	}
)

var rows = []row{
	{name: "kill", title: "pause after `kill -9` of a leader, 3 partitions", target: "median ≤ 1 s, worst ≤ 2 s",
		partitions: 3, measure: pauses(killLeader), met: failsOver},
	{name: "kill-1000", title: "the same with 1,000 partitions", target: "median ≤ 1 s, worst ≤ 2 s",
		partitions: 1000, measure: pauses(killLeader), met: failsOver},
	outage{inject: killLeader}.row("kill-clients", "the same with 3 partitions, for the slowest of three clients",
		"median ≤ 1 s, worst ≤ 2 s", failsOver),
	outage{inject: pauseLeader, repeat: 7, silent: true}.row("pause",
		"pause after SIGSTOP of a leader, for the quickest of three clients with timeouts of 0.3 s",
		"median ≤ 2 s, worst ≤ 5 s", func(r, _ *result) bool { return r.median() <= 2 && r.worst() <= 5 }),
	linkRow(),
	outage{inject: slowDisk, hold: time.Minute, recovery: true}.row("slow-disk",
		"time of the last write above 0.35 s, in a minute with flushes of 0.7 s on one node (Kafka's writes await no flush)",
		"≤ 30 s", atMost(30)),
	outage{inject: powerCut}.row("power-cut", "pause after a power cut of all, from which two return", "≤ 90 s",
		atMost(90)),
	{name: "follower", title: "pause after SIGSTOP of a follower that does not lead the quorum", target: "≤ 0.5 s",
		partitions: 1, measure: pauses(pauseFollower), met: atMost(0.5)},
	{name: "rolling", title: "pause in a rolling restart", target: "≤ 0.5 s",
		partitions: 3, measure: pauses(restart), met: atMost(0.5)},
	{name: "throughput", title: "16 clients that each write 8 records of 1 KiB and wait", target: "≥ 0.8 × Kafka",
		partitions: 1, warmUp: writers, measure: throughput(writers, "records"), relative: true, met: timesKafka(0.8)},
	{name: "memory", title: "resident memory of an idle node", target: "≤ 80 MiB",
		partitions: 3, measure: idleMemory, met: atMost(80)},
	{name: "steady", title: "elections and fencings under full load", target: "none",
		partitions: 6, settings: checkOften, topicSettings: keepLittle, measure: stability, met: atMost(0)},
	{name: "coordinator", title: "pause in commits after `kill -9` of the transaction coordinator",
		target: "median ≤ 1.5 s, worst ≤ 3 s", partitions: 3, measure: commitPauses,
		met: func(r, _ *result) bool { return r.median() <= 1.5 && r.worst() <= 3 }},
	{name: "txn-1", title: "transactions of one record, one client", target: "≥ 5 × Kafka", partitions: 1,
		warmUp: committers, measure: throughput(loneCommitter, "transactions"), relative: true, met: timesKafka(5)},
	{name: "txn-16", title: "the same with 16 clients", target: "≥ 1.5 × Kafka", partitions: 1,
		warmUp: committers, measure: throughput(committers, "transactions"), relative: true, met: timesKafka(1.5)},
	moveRow,
}

type cell struct{ row, side string }

// printTable writes Markdown, and reports whether sekali met every target that the results can decide.
func printTable(w io.Writer, rows []row, results map[cell]*result) (met bool) {
	text := func(r *result) string {
		if r == nil {
			return "not measured"
		}
		return r.text
	}
	met = true
	fmt.Fprintln(w, "| | sekali | Apache Kafka 4.4.0 | target | met |\n|---|---|---|---|---|")
	for _, r := range rows {
		mine, theirs, verdict := results[cell{r.name, ours}], results[cell{r.name, apache}], "yes"
		switch {
		case mine == nil || r.relative && theirs == nil:
			verdict = "unknown"
		case !r.met(mine, theirs):
			verdict, met = "no", false
		}
		fmt.Fprintf(w, "| %s | %s | %s | %s | %s |\n", r.title, text(mine), text(theirs), r.target, verdict)
	}
	return met
}
