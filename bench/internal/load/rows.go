package load

import (
	"context"
	"fmt"
	"slices"
	"time"

	"sekali/bench/goal"
)

// The sides.
const (
	ours          = "sekali"      // with its defaults: every write is flushed
	written       = "written"     // sekali with durability=written
	release       = "release"     // the latest release, with its defaults
	apache        = "kafka"       // with its defaults: nothing is flushed
	apacheFlushed = "kafka-flush" // with flush.messages=1, which gives sekali's guarantee
)

// In these orders, sekali's turn is next to those of Kafka and the release, and that of written next to Kafka's. A
// cluster rejects durability=written, so only rows of one node have all sides.
var (
	allSides = []string{release, ours, apache, written, apacheFlushed}

	usual       = []string{release, ours, apache}
	withFlushed = []string{release, ours, apache, apacheFlushed}
)

func isKafka(side string) bool { return side == apache || side == apacheFlushed }

// row is one load. Its ratios use only its own figures, so that both parts are of the same commit and minutes.
type row struct {
	name, title string
	nodes       int
	sides       []string
	partitions  int32
	rate        int     // records a second of a stream
	plotted     bool    // it is a point of the plot
	secure      bool    // clients use TLS, and franz-go also lz4
	slow        bool    // sekali's flush calls return 1 ms late
	burst       bool    // a heavy load ends while it fits into the page cache
	brief       bool    // it gets a fifth of -turn
	expires     bool    // retention deletes during a turn
	readsLater  bool    // its consumer begins after the last write
	volume      *volume // that holds the data; nil: the disk of -dir
	measure     func(run, context.Context) error

	flushingFetchers int // of the side kafka-flush, once they are chosen
}

// turn is how long each side gets in a round.
func (r row) turn() time.Duration {
	if r.brief {
		return opt.Turn / 5
	}
	return opt.Turn
}

const pipePartitions = 16

var pipes = []row{
	piped("plain", "uncompressed", allSides, pipe{"none", 1024, 1, 120}),
	piped("tls", "over TLS", usual, pipe{"none", 1024, 1, 90}).secured(),
	piped("lz4", "lz4", usual, pipe{"lz4", 1024, 1, 120}),
	piped("zstd", "zstd", usual, pipe{"zstd", 1024, 1, 70}),
	piped("snappy", "snappy", usual, pipe{"snappy", 1024, 1, 120}),
	piped("gzip", "gzip", usual, pipe{"gzip", 1024, 1, 25}),
	piped("100B", "records of 100 bytes", usual, pipe{"none", 100, 1, 40}),
	piped("100kB", "records of 100 kB", usual, pipe{"none", 100_000, 1, 150}),
	piped("fan-out", "four consumers", usual, pipe{"none", 1024, 4, 70}),
}

func piped(name, title string, sides []string, p pipe) row {
	return row{name: "pipe-" + name, title: "kcat in and out, " + title, nodes: 1, sides: sides,
		partitions: pipePartitions, measure: p.measure}
}

func (r row) secured() row {
	r.secure = true
	return r
}

// rows are sorted by the number of nodes, so that Kafka seldom starts anew. On three nodes the small writes come
// before the heavy ones, since many requests warm a JVM sooner than large ones.
var rows = slices.Concat(pipes, []row{
	{name: "small-1", title: "small writes, 1 partition", nodes: 1, sides: allSides, partitions: 1, measure: run.small},
	{name: "small-128", title: "small writes, 128 partitions", nodes: 1, sides: allSides, partitions: 128,
		measure: run.small},
	{name: "txn", title: "transactions, 64 partitions", nodes: 1, sides: allSides, partitions: 64,
		measure: run.transactions},
	{name: "retention", title: "heavy load at the retention limit, 16 partitions", nodes: 1, sides: usual,
		partitions: 16, expires: true, measure: run.atRetention},
	{name: "heavy-16", title: "heavy load, 16 partitions", nodes: 1, sides: usual, partitions: 16, measure: run.heavy},
	{name: "burst-128", title: "a heavy burst, 128 partitions", nodes: 1,
		sides: allSides, partitions: 128, burst: true, measure: run.heavy},
	{name: "heavy-128", title: "heavy load, 128 partitions", nodes: 1, sides: allSides, partitions: 128,
		measure: run.heavyWithLimits},
	{name: "consumer", title: "heavy load with a consumer, 64 partitions", nodes: 1,
		sides: allSides, partitions: 64, measure: run.withConsumer},
	{name: "burst-consumer", title: "a heavy burst with a consumer, 64 partitions", nodes: 1, sides: usual, partitions: 64,
		burst: true, measure: run.withConsumer},
	{name: "backlog", title: "a backlog of 4 GB that drains beside 50,000 records/s", nodes: 1, sides: usual,
		partitions: 16, rate: 50_000, measure: run.drainBacklog},
	streamAt(10_000),
	{name: "deletion", title: "10,000 records/s while 4 GB are deleted", nodes: 1, sides: usual, partitions: 100,
		rate: 10_000, measure: run.besideDeletion},
	{name: "cold", title: "1,000 records/s beside a cold read", nodes: 1, sides: usual, partitions: 100, rate: 1000,
		measure: run.besideColdRead},
	{name: "quiet", title: "200 records/s with a consumer", nodes: 1, sides: []string{ours}, measure: run.quiet},
	streamAt(2000), streamAt(20_000), streamAt(40_000), streamAt(80_000),
	{name: "slow", title: "heavy load, 128 partitions, 1 ms more for a flush", nodes: 1, sides: usual, partitions: 128,
		slow: true, measure: run.heavy},
	{name: "tls", title: "heavy load, 128 partitions, TLS and lz4", nodes: 1, sides: usual, partitions: 128,
		secure: true, measure: run.heavy},
	heavyOn("ext4", volume{"ext4", 125, 3000, 700 * time.Microsecond}),
	heavyOn("xfs", volume{"xfs", 125, 3000, 700 * time.Microsecond}),
	heavyOn("500", volume{"ext4", 125, 500, 3 * time.Millisecond}),
	{name: "java", title: "Kafka's own tools, 100 partitions", nodes: 1, sides: usual, partitions: 100,
		readsLater: true, measure: run.javaTools},
	{name: "quiet-kafka", title: "200 records/s with a consumer, on Kafka", nodes: 1, sides: []string{apache},
		measure: run.quiet},
	{name: "three-idle", title: "three nodes, idle, 64 partitions", nodes: 3, sides: usual, partitions: 64,
		brief: true, measure: run.idle},
	{name: "three-quiet", title: "three nodes, 200 records/s with a consumer", nodes: 3, sides: []string{ours},
		measure: run.quiet},
	{name: "three-small-1", title: "three nodes, small writes, 1 partition", nodes: 3,
		sides: withFlushed, partitions: 1, brief: true, measure: run.small},
	{name: "three-small-128", title: "three nodes, small writes, 128 partitions", nodes: 3,
		sides: withFlushed, partitions: 128, brief: true, measure: run.small},
	{name: "three-txn", title: "three nodes, transactions, 64 partitions", nodes: 3,
		sides: withFlushed, partitions: 64, brief: true, measure: run.transactions},
	{name: "three-heavy", title: "three nodes, heavy load, 64 partitions", nodes: 3,
		sides: withFlushed, partitions: 64, measure: run.heavy},
	{name: "three-consumer", title: "three nodes, heavy load with a consumer, 64 partitions", nodes: 3,
		sides: withFlushed, partitions: 64, measure: run.withConsumer},
	{name: "three-burst", title: "three nodes, a heavy burst, 64 partitions", nodes: 3, sides: usual, partitions: 64,
		burst: true, measure: run.heavy},
	{name: "three-pipe", title: "three nodes, kcat in and out", nodes: 3, sides: usual, partitions: pipePartitions,
		brief: true, measure: pipe{"none", 1024, 1, 60}.measure},
	{name: "three-stream", title: "three nodes, 10,000 records/s, 100 partitions", nodes: 3, sides: usual,
		partitions: 100, rate: 10_000, measure: run.stream},
})

// readme is the value of -rows that chooses the rows that the README and the page on performance quote.
const readme = "readme"

var readmeRows = []string{
	"small-1", "burst-128", "heavy-128", "consumer",
	"three-heavy", "three-consumer", "three-small-1", "three-small-128", "three-txn",
}

func streamAt(rate int) row {
	return row{name: fmt.Sprintf("stream-%dk", rate/1000), title: goal.Short(float64(rate)) + " records/s, 100 partitions",
		nodes: 1, sides: usual, partitions: 100, rate: rate, plotted: true, measure: run.stream}
}

func rowNames() (names []string) {
	for _, r := range rows {
		names = append(names, r.name)
	}
	return names
}
