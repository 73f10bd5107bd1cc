// Package mirror measures `sekali mirror` from a broker of Apache Kafka: its catch-up beside MirrorMaker 2 and a raw
// fetch, the age of its cuts, and a promotion. It needs a JDK and Maven.
package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

const (
	partitions, valueBytes = 8, 1024
	// patience ends a measurement that is stuck.
	patience = 5 * time.Minute

	ours, theirs, floor, disk = "sekali mirror", "MirrorMaker 2", "raw fetch", "flushed write"

	large, small, journaled = "backlog", "tenth", "transactions" // topics, and rows of the table
	rate, memory            = "MiB/s", "peak MiB"
	age                     = "age of the cut, p99"
)

type bench struct {
	suite.Options
	mib, wide int
	source    *side
	figures   suite.Figures
}

// Run measures the suite.
func Run(ctx context.Context, args []string) (met bool, err error) {
	b := &bench{Options: suite.Options{Rounds: 3, Turn: 10 * time.Second, Page: "bench/results/mirror.md"}}
	b.Flags.IntVar(&b.mib, "mib", 1536, "size of the backlog before compression")
	b.Flags.IntVar(&b.wide, "partitions", 1000, "how many partitions are promoted")
	rows := []string{"catch-up", "transactions", "age", "promotion", "topics", "deletion"}
	if err := b.Parse("mirror [flags]", args, rows...); err != nil {
		return false, err
	}
	chosen, err := suite.Matcher(b.Rows)
	if err != nil || !slices.ContainsFunc(rows, chosen.MatchString) {
		return false, errors.Join(suite.ErrNoRow, err)
	}
	kafka, err := localcluster.Kafka(ctx, b.Kafka, "group.initial.rebalance.delay.ms=0")
	if err != nil {
		return false, err
	}
	if b.source, err = b.startSide(ctx, 1, kafka); err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, b.source.Close()) }()
	for i, measure := range []func(context.Context) error{
		b.firstCopy, b.afterOutage, b.cutAge, b.promotion, b.promotionOfTopics, b.deletion,
	} {
		if !chosen.MatchString(rows[i]) {
			continue
		}
		if err := measure(ctx); err != nil {
			return false, fmt.Errorf("%s: %w", rows[i], err)
		}
	}
	return b.publish()
}

func (b *bench) publish() (met bool, _ error) {
	of := b.figures.Of
	against := func(what, unit, side string) []float64 {
		return suite.Ratios(of(what, unit, ours), of(what, unit, side))
	}
	deletion := func(nodes int) []float64 {
		return suite.Ratios(of(deletionOn(nodes), "s", ours), of(creationOn(nodes), "s", ours))
	}
	wide := goal.Short(float64(b.wide))
	results := []goal.Result{
		goal.AtLeast(3).Judge("catch-up", "rate against MirrorMaker 2", against(large, rate, theirs)),
		goal.AtMost(0.333).Judge("catch-up", "peak memory against MirrorMaker 2", against(large, memory, theirs)),
		goal.AtMost(1.2).Judge("catch-up", "peak memory, the backlog against a tenth of it",
			suite.Ratios(of(large, memory, ours), of(small, memory, ours))),
		goal.AtLeast(0.4).Judge("catch-up", "rate against a raw fetch", against(large, rate, floor)),
		goal.AtLeast(0.25).Judge("catch-up", "the same with transactions", against(journaled, rate, floor)),
		goal.Bound{}.Judge("catch-up", "rate against a flushed write", against(large, rate, disk)),
		goal.AtMost(2).Judge("steady load", age+", s", of(age, "s", ours)),
		goal.AtMost(5).Judge("promotion", wide+" partitions on one node, s", of(promotionOn(oneTopic, 1), "s", ours)),
		goal.AtMost(5).Judge("promotion", "on three nodes, s", of(promotionOn(oneTopic, localcluster.Size), "s", ours)),
		goal.AtMost(5).Judge("promotion", "promotion of "+wide+" topics on three nodes, s",
			of(promotionOn(manyTopics, localcluster.Size), "s", ours)),
		goal.AtMost(2).Judge("topics", fmt.Sprint("deleting ", listedTopics, " topics against creating them"), deletion(1)),
		goal.AtMost(2).Judge("topics", "the same on three nodes", deletion(localcluster.Size)),
	}
	met = !slices.ContainsFunc(results, func(r goal.Result) bool { return r.Verdict == goal.Missed })
	return met, b.Publish("The mirror beside MirrorMaker 2", func(w io.Writer) {
		goal.NewRun("make bench-mirror", b.Sekali, results).Table(w)
		fmt.Fprintf(w, method, b.mib, partitions, steadyRate, steadyRecords, steadyClients, b.Turn,
			b.figures.Table([]string{ours, theirs, floor, disk}))
	})
}

const method = `
The source is one broker of Apache Kafka 4.4.0. The target is a new sekali, which flushes before it acknowledges.
All processes share the machine's cores and its disk.

- **Catch-up.** The backlog is %d MiB of 1 KiB records in %d partitions, in the page cache. lz4 shrinks it to about
  half; rates count the bytes before compression. The mirror is timed from the start of its process. MirrorMaker is
  timed from its first record on the target, which leaves out the JVM's start but not the warm-up of its compiler.
  Memory is the peak resident size of the copying process.
- **MirrorMaker 2** is release 4.4.0 with the heap limits of its start script, a task for each core, lz4 batches of
  up to 512 KiB and five requests in flight. It copies at least once, without offset syncs, checkpoints or heartbeats.
- **The raw fetch** reads over one connection, and neither decodes nor stores anything. **The flushed write** puts
  as many bytes into one file, with a flush every 8 MiB.
- **Transactions** of 1 MiB are written while a mirror that has a cut is down, so its catch-up passes the journal.
- **The age** is that of the newest committed record that a reader of the target has from every partition, sampled
  every 10 ms. That is a little more than the age of the cut. The load is %d transactions a second of %d records,
  from %d producers of transaction version 2, for %v in each round.
- **A promotion** is timed from the start of the command to its exit. Every partition has a committed record, an
  open transaction and a group's offset.
- **Topics** of one partition, with a replica on each node, are created by one request and deleted by another. The
  coordinators of groups are running, and the deletion lasts until the names are free.

%s`
