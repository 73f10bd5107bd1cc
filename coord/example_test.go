package coord_test

import (
	"context"
	"fmt"
	"log"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/coord"
)

// The coordinator gives out the producer id of the batch from the example of package batch, registers its partition,
// and commits it with a marker. Inline runs each call to its end in the caller's goroutine.
func Example() {
	ids := coord.NewProducerIDs(&counter{next: 7}, 1000)
	defer ids.Close()
	c := coord.New(coord.Config{TimeoutMaxMs: 60_000, TV: 2, Inline: true}, ids, &partition{end: 102}, nil, nil)
	defer c.Close()

	if err := c.Recover(context.Background(), []coord.Journal{new(journal)}, 1, nil); err != nil {
		log.Fatal(err)
	}

	var p coord.InitOut
	c.Init(coord.InitIn{TxnID: "transfer", TimeoutMs: 10_000, PID: -1, Epoch: -1},
		func(out coord.InitOut, code *kerr.Error) { must(code); p = out })
	fmt.Printf("producer %d, epoch %d\n", p.PID, p.Epoch)

	payments := []coord.TP{{Topic: "payments", Partition: 0}}
	c.Add(coord.Part{TxnID: "transfer", PID: p.PID, Epoch: p.Epoch, TV: 2, TPs: payments}, nil, must)

	// Here the partition stores the batch, at the offsets 100 and 101.

	c.End(coord.EndIn{TxnID: "transfer", PID: p.PID, Epoch: p.Epoch, TV: 2, Commit: true},
		func(next coord.InitOut, code *kerr.Error) {
			must(code)
			fmt.Println("committed; the next transaction has epoch", next.Epoch)
		})
	// Output:
	// producer 7, epoch 0
	// payments, offset 102: marker of producer 7, commit true
	// committed; the next transaction has epoch 1
}

func must(code *kerr.Error) {
	if code != nil {
		log.Fatal(code)
	}
}

// partition prints the markers that a real one would append and flush.
type partition struct{ end int64 }

func (p *partition) Markers(tps []coord.TP, m batch.Marker, _ bool, done func(int, error)) {
	for i, tp := range tps {
		fmt.Printf("%s, offset %d: marker of producer %d, commit %t\n", tp.Topic, p.end, m.PID, m.Commit)
		p.end++
		done(i, nil)
	}
}

func (*partition) Expect()  {}
func (*partition) Arrived() {}

// journal only counts its records. A real one makes them durable, and replays them at the next start.
type journal struct{ end int64 }

func (j *journal) Append(records []coord.Record, _ bool, written func(int64, error), done func(error)) {
	base := j.end
	j.end += int64(len(records))
	written(base, nil)
	done(nil)
}

func (*journal) Replay(int64, func(int64, coord.Record) error) error { return nil }

func (j *journal) End() int64           { return j.end }
func (*journal) Start() int64           { return 0 }
func (*journal) Flush()                 {}
func (*journal) DropBefore(int64) error { return nil }
func (*journal) Aged() bool             { return false }
func (*journal) Cramped() bool          { return false }

// counter reserves producer ids. A real one makes each reservation durable.
type counter struct{ next int64 }

func (c *counter) Reserve(n int64) (first int64, err error) {
	first = c.next
	c.next += n
	return first, nil
}
