package partitions

import (
	"context"
	"fmt"
	"slices"

	"sekali/bench/internal/suite"
	"sekali/bench/shape"
	"sekali/internal/storage/store"
)

// The sides.
const (
	ours          = "sekali"      // with its defaults: every write is flushed
	written       = "written"     // sekali with durability=written
	baseline      = "baseline"    // sekali without the write-ahead log
	apache        = "kafka"       // with its defaults: nothing is flushed
	apacheFlushed = "kafka-flush" // the same processes with log.flush.interval.messages=1
)

var allSides = []string{ours, written, baseline, apache, apacheFlushed}

// programOf names the side whose processes a side uses.
func programOf(side string) string {
	if side == apacheFlushed {
		return apache
	}
	return side
}

// setup is how the brokers of some rows run. Each setup starts on empty directories.
type setup struct {
	name    string
	nodes   int
	traced  bool   // flush calls are logged
	slow    bool   // and each returns 1 ms late
	setting string // of the side sekali
}

var (
	oneNode    = setup{name: "one node", nodes: 1}
	slowDisk   = setup{name: "slow disk", nodes: 1, traced: true, slow: true}
	threeNodes = setup{name: "three nodes", nodes: 3}
)

// row is one load. Rows of the same setup are neighbours.
type row struct {
	name, title string
	setup       setup
	shape       shape.Shape
	sides       []string // measured in every round
	once        []string // measured in the first round: no target needs their median
	measure     func(ctx context.Context, b *broker, r row) (map[string]float64, error)
}

func (r row) sidesOf(round int) []string {
	if round == 0 {
		return slices.Concat(r.sides, r.once)
	}
	return suite.InTurn(round, r.sides...)
}

var (
	writers    = shape.Shape{Clients: 16, Records: 8}
	loneRecord = shape.Shape{Clients: 1, Records: 1, Partitions: 1, Txn: true}
	loneTxn    = shape.Shape{Clients: 1, Records: 16, Partitions: 64, Txn: true}
	loneTV1    = shape.Shape{Clients: 1, Records: 16, Partitions: 64, Txn: true, TV1: true}
	committers = shape.Shape{Clients: 16, Records: 16, Partitions: 64, Txn: true}
	bulk       = shape.Shape{Clients: 1, Partitions: 1, Total: 1 << 20}

	alone        = []string{ours}
	withKafka    = []string{ours, apache}
	withWritten  = []string{ours, written, apache}
	withBaseline = []string{ours, baseline}
	others       = []string{written, apacheFlushed}
	flushedKafka = []string{apacheFlushed}
	bothKafkas   = []string{apache, apacheFlushed}

	counted = setup{name: "flush calls", nodes: 1, traced: true}

	// A checkpoint begins when the ring is half full. This one takes a full ring of the default size without any.
	roomy    = setup{name: "start", nodes: 1, setting: fmt.Sprint("sekali.wal.bytes=", 4*store.WALBytesDefault)}
	fullRing = shape.Shape{Clients: 16, Records: 8, Partitions: 128, Total: store.WALBytesDefault / shape.ValueBytes}
)

var rows = []row{
	{"p1", "16 clients, 8 records a write, 1 partition", oneNode, writers.Over(1), withKafka, others, rate},
	{"p16", "16 partitions", oneNode, writers.Over(16), withKafka, others, rate},
	{"p128", "128 partitions", oneNode, writers.Over(128), withWritten, flushedKafka, rate},
	{"p1000", "1,000 partitions", oneNode, writers.Over(1000), withWritten, flushedKafka, rate},
	{"txn-record", "transactions: 1 client, 1 record", oneNode, loneRecord, nil, withWritten, rate},
	{"txn-1", "1 client, 16 records over 64 partitions", oneNode, loneTxn, nil, withWritten, rate},
	{"txn-16", "16 clients, such transactions", oneNode, committers, withKafka, others, rate},
	{"slow-16", "slow disk, 16 partitions", slowDisk, writers.Over(16), alone, bothKafkas, rate},
	{"slow-1000", "slow disk, 1,000 partitions", slowDisk, writers.Over(1000), alone, bothKafkas, rate},
	{"three-128", "three nodes, 128 partitions", threeNodes, writers.Over(128), withKafka, flushedKafka, rate},
	{"flushes", "1 client, transactions over 64 partitions", counted, loneTxn, nil, alone, flushCalls},
	{"flushes-tv1", "the same in protocol 1", counted, loneTV1, nil, alone, flushCalls},
	{"large", "up to 1 GiB in large batches, 1 partition", setup{name: "large batches", nodes: 1}, bulk,
		withBaseline, nil, deviceBytes},
	{"start", "start after `kill -9`, 128 partitions", roomy, fullRing, alone, nil, restarts},
	{"memory", "memory after a load on 128 partitions", setup{name: "memory", nodes: 1}, writers.Over(128),
		nil, withBaseline, memory},
}

func rowNames() (names []string) {
	for _, r := range rows {
		names = append(names, r.name)
	}
	return names
}
