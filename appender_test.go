package sekali_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"sekali"
	"sekali/internal/vfs"
	"sekali/sekalitest"
)

// smallBatches makes an Appender keep several batches under way.
var smallBatches = map[string]string{"max.message.bytes": "600"}

func TestAnAppenderTellsEachRecordItsPlace(t *testing.T) {
	const partitions = 5
	settings := map[string]string{"max.message.bytes": "4000", "sekali.dedup.window.ms": "3600000"}
	for name, b := range map[string]*bed{"in process": open(t), "connected": reach(t, sekalitest.Start(t))} {
		b.topic("t", partitions, settings)
		a, rng := b.Appender(b.ctx, "t", sekali.AppenderOptions{}), rand.New(rand.NewPCG(1, 2))
		calls := map[*sekali.Pending][]sekali.Record{}
		for range 500 {
			records := make([]sekali.Record, rng.IntN(5))
			for i := range records {
				records[i] = named(strconv.Itoa(rng.IntN(700)))
			}
			p, err := a.Append(b.ctx, records...)
			b.is(name, err, nil)
			calls[p] = records
		}
		b.is(name, a.Flush(b.ctx), nil)

		stored, originals := map[sekali.Position]string{}, 0
		for _, r := range b.all("t") {
			stored[r.At] = r.ID
		}
		for p, records := range calls {
			results, err := p.Wait(b.ctx)
			if err != nil || len(results) != len(records) {
				t.Fatalf("%s: %d results for %d records, %v", name, len(results), len(records), err)
			}
			for i, r := range results {
				if stored[r.Position] != records[i].ID {
					t.Errorf("%s: id %s has the result %+v, where id %q is", name, records[i].ID, r, stored[r.Position])
				}
				if !r.Duplicate {
					originals++
				}
			}
		}
		if originals != len(stored) {
			t.Errorf("%s: %d results are no duplicates, and %d records are stored", name, originals, len(stored))
		}
	}
}

func TestBatchesUnderWayOutlastAFailedFlush(t *testing.T) {
	const records = 3000
	for nth := 1; nth <= 6; nth++ {
		synctest.Test(t, func(t *testing.T) {
			disk := vfs.NewMem()
			b := simulated(t, disk)
			defer func() { b.is("close", b.Close(), nil) }()
			b.topic("t", 1, smallBatches)
			b.put("t", value("0"))

			began := time.Now()
			disk.FailSync("", nth, syscall.EIO)
			disk.FailSync("*.log", 1, syscall.EIO) // after a failure of the write-ahead log, the segment is flushed
			a := b.Appender(b.ctx, "t", sekali.AppenderOptions{})
			var calls []*sekali.Pending
			for n := 1; n < records; n++ {
				p, err := a.Append(b.ctx, value(strconv.Itoa(n)))
				b.is("append", err, nil)
				calls = append(calls, p)
			}
			b.is("flush", a.Flush(b.ctx), nil)

			if time.Since(began) < time.Second {
				t.Fatalf("flush %d fails: the log has not been offline", nth)
			}

			all := b.all("t")
			if len(all) != records {
				t.Fatalf("flush %d fails: %d records, want %d", nth, len(all), records)
			}
			for i, p := range calls {
				got, _ := p.Wait(b.ctx)
				if want := all[i+1]; string(want.Value) != strconv.Itoa(i+1) || got[0].Position != want.At {
					t.Fatalf("flush %d fails: call %d has %+v, and that record is %q at %v", nth, i+1, got, want.Value, want.At)
				}
			}
		})
	}
}

func TestARejectedCallEndsTheBatchesBehindIt(t *testing.T) {
	const bad = 150
	b := open(t)
	b.topic("t", 1, map[string]string{"max.message.bytes": "600", "cleanup.policy": "compact"})
	b.put("t", sekali.Record{Key: []byte("first")})

	a := b.Appender(b.ctx, "t", sekali.AppenderOptions{})
	var calls []*sekali.Pending
	for n := range 400 {
		r := sekali.Record{Key: fmt.Append(nil, n)}
		if n == bad {
			r.Key = nil
		}
		if p, err := a.Append(b.ctx, r); err == nil {
			calls = append(calls, p)
		}
	}
	b.is("flush", a.Flush(b.ctx), sekali.ErrRejected)

	for n, p := range calls {
		if got, err := p.Wait(b.ctx); (err == nil) != (n < bad) || errors.Is(err, sekali.ErrUnknownOutcome) {
			t.Errorf("call %d: %+v, %v", n, got, err)
		}
	}
	if got := len(b.all("t")); got != 1+bad {
		t.Errorf("%d records, want %d", got, 1+bad)
	}
	b.put("t", sekali.Record{Key: []byte("its producer goes on")})
}

func TestAnAppenderTakesNothingAfterItsContext(t *testing.T) {
	b := open(t)
	b.topic("t", 1, nil)
	ctx, cancel := context.WithCancel(b.ctx)
	a := b.Appender(ctx, "t", sekali.AppenderOptions{})
	cancel()

	_, err := a.Append(b.ctx, value("late"))
	b.is("append", err, sekali.ErrRejected)
	b.is("append", err, context.Canceled)
	b.has("t", "")
}

func TestCloseReportsQueuedRecords(t *testing.T) {
	s := sekalitest.Start(t, sekalitest.Topic("t", 1))
	db, err := sekali.Connect(t.Context(), s.Addrs(), sekali.ConnectOptions{})
	if err != nil {
		t.Fatal(err)
	}
	b := &bed{DB: db, t: t, ctx: t.Context()}
	b.put("t", value("a"))
	s.Kill()

	p, err := b.Appender(b.ctx, "t", sekali.AppenderOptions{}).Append(b.ctx, value("b"), value("c"))
	b.is("append", err, nil)
	b.is("close", b.Close(), sekali.ErrDropped)

	select {
	case <-p.Done():
		_, err = p.Wait(b.ctx)
		b.is("the call", err, sekali.ErrClosed)
	default:
		t.Error("the call has no outcome after Close")
	}
}

func TestCloseReportsWhatACancelHasDroppedUnlessFlushHas(t *testing.T) {
	for flushes, want := range map[bool]error{false: sekali.ErrDropped, true: nil} {
		s := sekalitest.Start(t, sekalitest.Topic("t", 1))
		db, err := sekali.Connect(t.Context(), s.Addrs(), sekali.ConnectOptions{})
		if err != nil {
			t.Fatal(err)
		}
		b := &bed{DB: db, t: t, ctx: t.Context()}
		b.put("t", value("a"))
		s.Kill()

		ctx, cancel := context.WithCancel(b.ctx)
		a := b.Appender(ctx, "t", sekali.AppenderOptions{})
		p, err := a.Append(b.ctx, value("b"))
		b.is("append", err, nil)
		cancel()
		<-p.Done()

		if flushes {
			b.is("flush", a.Flush(b.ctx), context.Canceled)
		}
		b.is("close", b.Close(), want)
	}
}
