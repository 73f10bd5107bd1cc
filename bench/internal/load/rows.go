package load

import (
	"context"
	"fmt"
	"slices"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

// The sides.
const (
	ours    = "sekali"  // with its defaults: every write is flushed
	written = "written" // sekali with durability=written
	release = "release" // the latest release, with its defaults
	apache  = "kafka"   // with its defaults: nothing is flushed
)

var (
	allSides = []string{written, ours, apache, release}
	both     = []string{ours, apache}

	withRelease = []string{ours, apache, release}
)

// row is one load. Its ratios use only its own figures, so that both parts are of the same commit and minutes.
type row struct {
	name, title string
	nodes       int
	sides       []string
	partitions  int32
	rate        int  // records a second of a stream
	plotted     bool // it is a point of the plot
	secure      bool // clients use TLS and lz4
	slow        bool // sekali's flush calls return 1 ms late
	measure     func(run, context.Context) error
}

// rows are sorted by the number of nodes, so that Kafka starts only twice.
var rows = []row{
	{name: "retention", title: "heavy load at the retention limit, 16 partitions", nodes: 1, sides: withRelease,
		partitions: 16, measure: run.atRetention},
	{name: "heavy-16", title: "heavy load, 16 partitions", nodes: 1, sides: both, partitions: 16, measure: run.heavy},
	{name: "heavy-128", title: "heavy load, 128 partitions", nodes: 1, sides: allSides, partitions: 128,
		measure: run.heavyWithLimits},
	{name: "consumer", title: "heavy load with a consumer, 64 partitions", nodes: 1, sides: both, partitions: 64,
		measure: run.withConsumer},
	{name: "backlog", title: "a backlog of 4 GB that drains beside 50,000 records/s", nodes: 1, sides: both,
		partitions: 16, rate: 50_000, measure: run.drainBacklog},
	streamAt(10_000),
	{name: "deletion", title: "10,000 records/s while 4 GB are deleted", nodes: 1, sides: withRelease, partitions: 100,
		rate: 10_000, measure: run.besideDeletion},
	{name: "cold", title: "1,000 records/s beside a cold read", nodes: 1, sides: both, partitions: 100, rate: 1000,
		measure: run.besideColdRead},
	{name: "quiet", title: "200 records/s with a consumer", nodes: 1, sides: []string{ours}, measure: run.quiet},
	streamAt(2000), streamAt(20_000), streamAt(40_000), streamAt(80_000),
	{name: "slow", title: "heavy load, 128 partitions, 1 ms more for a flush", nodes: 1, sides: both, partitions: 128,
		slow: true, measure: run.heavy},
	{name: "tls", title: "heavy load, 128 partitions, TLS and lz4", nodes: 1, sides: both, partitions: 128,
		secure: true, measure: run.heavy},
	{name: "java", title: "Kafka's own tools, 100 partitions", nodes: 1, sides: both, partitions: 100,
		measure: run.javaTools},
	{name: "quiet-kafka", title: "200 records/s with a consumer, on Kafka", nodes: 1, sides: []string{apache},
		measure: run.quiet},
	{name: "three-quiet", title: "three nodes, 200 records/s with a consumer", nodes: 3, sides: []string{ours},
		measure: run.quiet},
	{name: "three-heavy", title: "three nodes, heavy load, 100 partitions", nodes: 3, sides: both, partitions: 100,
		measure: run.heavy},
	{name: "three-stream", title: "three nodes, 10,000 records/s, 100 partitions", nodes: 3, sides: both,
		partitions: 100, rate: 10_000, measure: run.stream},
}

func streamAt(rate int) row {
	return row{name: fmt.Sprintf("stream-%dk", rate/1000), title: goal.Short(float64(rate)) + " records/s, 100 partitions",
		nodes: 1, sides: both, partitions: 100, rate: rate, plotted: true, measure: run.stream}
}

func rowNames() (names []string) {
	for _, r := range rows {
		names = append(names, r.name)
	}
	return names
}

func (r row) rounds() int {
	if slices.ContainsFunc(r.judge(nil), func(x goal.Result) bool { return x.Goal != "" }) {
		return opt.Rounds
	}
	return *otherRounds
}

// judge compares a row's figures with each other and with its targets.
func (r row) judge(f suite.Figures) []goal.Result {
	mine := func(unit string) []float64 { return f.Of(r.name, unit, ours) }
	against := func(side, unit string) []float64 { return suite.Ratios(mine(unit), f.Of(r.name, unit, side)) }
	growth := func(unit string) []float64 { return excess(mine(unit), f.Of(r.name, unit, release)) }
	const rateWhat, tailWhat, quietWhat = "rate against Kafka", "p99 against Kafka", "CPU, 5,000 partitions against 10"
	rate, tail := against(apache, perSecond), against(apache, p99)
	quiet := suite.Ratios(mine(over(cores, manyQuiet)), mine(over(cores, fewQuiet)))
	least, most, shown := goal.AtLeast, goal.AtMost, goal.Bound{}
	return slices.DeleteFunc([]goal.Result{
		least(1.1).Judge("retention", rateWhat, rate),
		least(1).Judge("consumer", rateWhat, rate),
		least(1.1).Judge("backlog", "the consumer's rate against Kafka", against(apache, consumed)),
		most(2).Judge("deletion", tailWhat, tail),
		least(0.9).Judge("heavy-16", rateWhat, rate),
		least(1.05).Judge("heavy-128", rateWhat, rate),
		least(0.8).Judge("heavy-128", "rate against `durability=written`", against(written, perSecond)),
		most(1).Judge("heavy-128", "idle MiB without files, more than the release", growth(idleOwn)),
		most(64).Judge("heavy-128", "peak MiB, more than the release", growth(peak)),
		most(2).Judge("heavy-128", "start after `kill -9`, seconds more than with an empty ring",
			excess(mine(startLoaded), mine(startEmpty))),
		most(0.5).Judge("stream-10k", tailWhat, tail),
		most(1.5).Judge("stream-10k", "p99 after a start against later", suite.Ratios(mine(earlyP99), mine(p99))),
		most(1.5).Judge("cold", tailWhat, tail),
		most(1.5).Judge("quiet", quietWhat, quiet),
		shown.Judge("slow", rateWhat, rate),
		shown.Judge("tls", rateWhat, rate),
		shown.Judge("java", "ProducerPerformance against Kafka", rate),
		least(1.1).Judge("java", "ConsumerPerformance against Kafka", against(apache, consumed)),
		least(1.1).Judge("java", "the same from the page cache", against(apache, warmRead)),
		shown.Judge("three-quiet", quietWhat, quiet),
		least(1.2).Judge("three-heavy", rateWhat, rate),
		shown.Judge("three-stream", tailWhat, tail),
	}, func(x goal.Result) bool { return x.ID != r.name })
}

// excess is each value less the median of base.
func excess(values, base []float64) (all []float64) {
	if len(base) == 0 {
		return nil
	}
	median, _, _ := goal.Spread(base)
	for _, v := range values {
		all = append(all, v-median)
	}
	return all
}
