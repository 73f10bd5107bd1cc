package sekali_test

import (
	"context"
	"iter"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sekali"
)

func TestAnIteratorEndsWithItsContext(t *testing.T) {
	b := open(t)
	b.topic("t", 1, nil)
	b.put("t", slices.Repeat([]sekali.Record{value("0123456789")}, 1000)...)

	for name, records := range map[string]func(context.Context) iter.Seq2[sekali.Stored, error]{
		"Follow":    func(ctx context.Context) iter.Seq2[sekali.Stored, error] { return b.Follow(ctx, at("t", 0)) },
		"ReadTopic": func(ctx context.Context) iter.Seq2[sekali.Stored, error] { return b.ReadTopic(ctx, "t") },
	} {
		ctx, cancel := context.WithCancel(b.ctx)
		var errs []error
		for _, err := range records(ctx) {
			errs = append(errs, err)
			cancel()
		}
		cancel()

		if !slices.Equal(errs, []error{nil, context.Canceled}) {
			t.Errorf("%s yielded %d pairs, the last with %v", name, len(errs), errs[len(errs)-1])
		}
	}
}

// follow counts the records of the topic "t" until ctx or the DB ends, and returns why.
func (b *bed) follow(ctx context.Context, from int64, count func(offset int64)) error {
	for record, err := range b.Follow(ctx, at("t", from)) {
		if err != nil {
			return err
		}
		count(record.At.Offset)
	}
	return nil
}

func TestFollowersShareTheirWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const followers = 300
		b := openAt(t, t.TempDir(), silent)
		before := runtime.NumGoroutine()

		var got [followers][]int64
		var errs [followers]error
		var cancels [followers]context.CancelFunc
		var following sync.WaitGroup
		for i := range followers {
			var ctx context.Context
			ctx, cancels[i] = context.WithCancel(b.ctx)
			following.Go(func() {
				errs[i] = b.follow(ctx, 0, func(offset int64) { got[i] = append(got[i], offset) })
			})
			synctest.Wait() // so the first is the one that waits at the broker
		}
		if extra := runtime.NumGoroutine() - before - followers; extra > followers/10 {
			t.Errorf("%d followers need %d more goroutines", followers, extra)
		}

		cancels[0]()
		synctest.Wait()
		b.put("t", value("a"))
		time.Sleep(90 * time.Second) // beyond the wait of one read
		b.put("t", value("b"))
		synctest.Wait()

		b.is("close", b.Close(), nil)
		following.Wait()
		b.is("the cancelled follower", errs[0], context.Canceled)
		for i := 1; i < followers; i++ {
			b.is("a follower", errs[i], sekali.ErrClosed)
			if !slices.Equal(got[i], []int64{0, 1}) {
				t.Fatalf("follower %d got the offsets %v", i, got[i])
			}
		}
	})
}

func TestASlowFollowerHoldsUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const followers = 50
		b := openAt(t, t.TempDir(), silent)

		var served atomic.Int32
		var following sync.WaitGroup
		goOn := make(chan struct{})
		for range followers {
			following.Go(func() {
				_ = b.follow(b.ctx, 0, func(int64) { served.Add(1); <-goOn }) // ends with the DB
			})
		}
		synctest.Wait()

		b.put("t", value("a"))
		synctest.Wait()
		if served.Load() != followers {
			t.Errorf("%d of %d followers have the record", served.Load(), followers)
		}

		close(goOn)
		b.is("close", b.Close(), nil)
		following.Wait()
	})
}

func TestReadsAtOnePositionKeepTheirOwnWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := openAt(t, t.TempDir(), silent)

		var reading sync.WaitGroup
		for _, wait := range []time.Duration{4 * time.Second, 2 * time.Second, 9 * time.Second} {
			reading.Go(func() {
				began := time.Now()
				page, err := b.Read(b.ctx, at("t", 0), sekali.ReadOptions{Wait: wait})

				took := time.Since(began).Round(time.Second)
				if err != nil || len(page.Records) > 0 || took != wait {
					t.Errorf("a wait of %v took %v: %v, %v", wait, took, page, err)
				}
			})
			synctest.Wait()
		}
		reading.Wait()
	})
}

// BenchmarkFollowers measures the memory of 10,000 calls that wait at the end of one partition: at first, and after
// each has had a record.
func BenchmarkFollowers(b *testing.B) {
	const followers = 10_000
	report := func(unit string) {
		time.Sleep(time.Second) // for the last ones to begin their wait
		runtime.GC()

		var memory runtime.MemStats
		runtime.ReadMemStats(&memory)
		b.ReportMetric(float64(memory.HeapInuse+memory.StackInuse)/1e6, unit)
		b.ReportMetric(float64(memory.Sys)/1e6, "peak-MB")
		b.ReportMetric(float64(runtime.NumGoroutine()), "goroutines")
	}

	for b.Loop() {
		db := openAt(b, b.TempDir(), silent)
		var following, served sync.WaitGroup
		served.Add(followers)
		for range followers {
			following.Go(func() {
				_ = db.follow(db.ctx, 0, func(int64) { served.Done() }) // ends with the DB
			})
		}
		report("waiting-MB")

		db.put("t", value("a"))
		served.Wait()
		report("served-MB")

		check(db.Close())
		following.Wait()
	}
}
