package store

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/wal"
	"sekali/internal/vfs"
)

func inRealTimeWithRing(c *Config) {
	withRing(64)(c)
	c.Clock = clock.Real()
}

// putPatiently appends value i to a partition of "t" as a caller without a deadline does, and returns where its
// outcome arrives.
func putPatiently(t *testing.T, n *node, partition int32, i int) <-chan error {
	l, v := log(t, n, "t", partition), oneBatch(-1, 0, fmt.Sprint("v", i))
	durable := make(chan error, 1)

	out, err := l.Append(plog.AppendIn{Batch: v, Checked: batch.Checked{MaxTime: v.MaxTime()}, Version: 9, Lazy: true})
	if err != nil {
		durable <- err
		return durable
	}

	l.AfterDurable(out.Until, &plog.Waiter{Fn: func(err error) { durable <- err }})
	FlushLazy(n.s, n.s.Catalog().ByName["t"], partition)
	return durable
}

func TestALoneWriterRunsItsOwnRounds(t *testing.T) {
	m := vfs.NewMem()
	n := mustStart(t, m, inRealTimeWithRing)
	n.create(t, "t", 1, nil)

	// The syncer takes its turn now and then to seal the ring, and a write that meets it there is left to it.
	writes, own := 0, 0
	waitFor(t, func() bool {
		durable := putPatiently(t, n, 0, writes)
		own += len(durable) // durable already when FlushLazy returned
		ok(t, <-durable)
		writes++
		return own >= 20
	})

	n = mustStart(t, cutPower(m, n), nil)
	defer mustClose(t, n)
	hasValues(t, n, 0, writes)
}

func TestTheRingIsSealedBehindAWritersOwnRound(t *testing.T) {
	fs := vfs.Inject(vfs.NewMem())
	n := mustStart(t, fs, inRealTimeWithRing)
	defer mustClose(t, n)
	n.create(t, "t", 1, nil)
	appendValues(t, n, 0, 0, 1)

	for i := 1; i < 4; i++ {
		waitFor(t, func() bool { return !n.s.sync.sealDue.Load() })
		writes := fs.Add(vfs.Rule{Op: "writeat", Match: wal.RingFile})
		ok(t, <-putPatiently(t, n, 0, i))
		waitFor(t, func() bool { return writes.Hits() >= 2 }) // the round and its seal
	}
}

func TestOwnRoundsLoseNoWakeUp(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), inRealTimeWithRing)
	defer mustClose(t, n)
	const partitions, each = 3, 100
	n.create(t, "t", partitions, nil)

	var writers sync.WaitGroup
	for p := range int32(partitions) {
		writers.Go(func() {
			for i := range each {
				if err := <-putPatiently(t, n, p, i); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()

	for p := range int32(partitions) {
		hasValues(t, n, p, each)
	}
}

func TestAFailedOwnRoundIsNotAcknowledged(t *testing.T) {
	fs := vfs.Inject(vfs.NewMem())
	n := mustStart(t, fs, func(c *Config) { c.Clock = clock.Real() })
	defer func() { _ = n.close() }() // with a log that is offline
	n.create(t, "t", 1, nil)
	ok(t, <-putPatiently(t, n, 0, 0))

	fs.Add(vfs.Rule{Op: "datasync", Match: "*.log", Err: errors.New("the disk fails")})
	if err := <-putPatiently(t, n, 0, 1); !errors.Is(err, plog.ErrOffline) {
		t.Fatalf("got %v, want %v", err, plog.ErrOffline)
	}
}
