package sekali_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/internal/broker"
	"sekali/internal/vfs"
	"sekali/sekalitest"
)

// crowd appends numbered records from several writers, each to one of two partitions, until it is stopped or fails.
// Writers with an even number use Append, the others an Appender.
type crowd struct {
	acked [12][]sekali.Position
	errs  [12]error
	count atomic.Int64
	stop  atomic.Bool
	wg    sync.WaitGroup
}

func startCrowd(ctx context.Context, db *sekali.DB) *crowd {
	c := new(crowd)
	for w := range len(c.acked) {
		record := func(n int) sekali.Record {
			return sekali.Record{Key: []byte{byte(w)}, Value: []byte(strconv.Itoa(n)), Partition: new(int32(w / 2 % 2))}
		}
		note := func(results []sekali.Result, err error) {
			for _, r := range results {
				if r.Err == nil {
					c.acked[w] = append(c.acked[w], r.Position)
				}
			}
			c.errs[w] = errors.Join(c.errs[w], err)
			c.count.Add(1)
		}
		c.wg.Go(func() {
			appender := db.Appender(ctx, "t", sekali.AppenderOptions{MaxBytes: 8 << 10})
			var pending []*sekali.Pending
			for n := 0; !c.stop.Load() && c.errs[w] == nil; n += 2 {
				if w%2 == 0 {
					note(db.Append(ctx, "t", record(n), record(n+1)))
				} else if p, err := appender.Append(ctx, record(n), record(n+1)); err != nil {
					c.errs[w] = err
				} else if pending = append(pending, p); len(pending) > 20 {
					note(pending[0].Wait(context.WithoutCancel(ctx))) // or a call that goes on would count as failed
					pending = pending[1:]
				}
			}
			for _, p := range pending {
				note(p.Wait(context.WithoutCancel(ctx)))
			}
		})
	}
	return c
}

// progress waits for further calls to end.
func (c *crowd) progress(t *testing.T) {
	for goal, end := c.count.Load()+100, time.Now().Add(time.Minute); c.count.Load() < goal; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the writers make no progress")
		}
	}
}

// check wants each writer's records once, in order, in whole calls, and where they were acknowledged.
func (c *crowd) check(t *testing.T, stored []sekali.Stored, failures bool) {
	t.Helper()
	var found [len(c.acked)][]sekali.Position
	for _, r := range stored {
		w := r.Key[0]
		if string(r.Value) != strconv.Itoa(len(found[w])) {
			t.Fatalf("writer %d has record %s in place of %d", w, r.Value, len(found[w]))
		}
		found[w] = append(found[w], r.At)
	}
	for w, acked := range c.acked {
		if len(found[w]) < len(acked) || !slices.Equal(found[w][:len(acked)], acked) || len(found[w])%2 != 0 {
			t.Errorf("writer %d: %d records are acknowledged, and %d others stored", w, len(acked), len(found[w]))
		}
		if len(found[w]) > len(acked) && !errors.Is(c.errs[w], sekali.ErrUnknownOutcome) || !failures && c.errs[w] != nil {
			t.Errorf("writer %d: %d records are acknowledged and %d stored: %v", w, len(acked), len(found[w]), c.errs[w])
		}
	}
}

func TestAppendsStayOnceAndInOrderThroughFaults(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			b := sekalitest.Start(t, sekalitest.Nodes(nodes), sekalitest.Topic("t", 2))
			c := startCrowd(t.Context(), b.DB())
			for _, do := range []sekalitest.Action{sekalitest.LoseAnswer, sekalitest.LoseRequest,
				sekalitest.Refuse(kerr.NotEnoughReplicas.Code), sekalitest.Refuse(kerr.NotLeaderForPartition.Code)} {
				b.Inject(sekalitest.Rule{Times: 8, Do: do}).Wait()
				c.progress(t)
			}
			b.Inject(sekalitest.Rule{Do: sekalitest.KillAfter}).Wait()
			b.Restart()
			for node := range nodes + 1 {
				c.progress(t)
				b.PowerCut([][]int{nil, {1}, {2}, {3}}[node]...)
				b.Restart()
			}
			c.progress(t)
			c.stop.Store(true)
			c.wg.Wait()
			c.check(t, b.Records("t"), false)
		})
	}
}

// simulated runs a node in this process on a disk in memory.
func simulated(t *testing.T, disk vfs.FS) *bed {
	b := &bed{t: t, ctx: t.Context()}
	b.serve(configOn(disk))
	return b
}

// configOn is the configuration of a silent broker without listeners.
func configOn(disk vfs.FS) broker.Config {
	config := broker.Defaults()
	config.Listeners, config.Admin, config.Log = nil, "", slog.New(slog.DiscardHandler)
	config.Store.FS, config.Store.Dir = disk, "/data"
	return config
}

// serve starts a broker and makes it the bed's database.
func (b *bed) serve(config broker.Config) *broker.Server {
	b.t.Helper()
	server, err := broker.Open(b.ctx, config)
	b.is("open", err, nil)

	served := server.Start()
	b.DB = sekali.Serve(server, config.Log, func() error {
		return errors.Join(server.Shutdown(context.Background()), <-served)
	})
	return server
}

func TestAppendsInProcessSurviveAPowerCut(t *testing.T) {
	for range 5 {
		disk := vfs.NewMem()
		b := simulated(t, disk)
		b.topic("t", 2, nil)
		ctx, cancel := context.WithCancel(t.Context())
		c := startCrowd(ctx, b.DB)
		c.progress(t)
		disk = disk.Crash(vfs.CrashPlan{})
		cancel()
		c.wg.Wait()
		_ = b.Close() // its disk is gone
		b = simulated(t, disk)
		c.check(t, b.all("t"), true)
		b.is("close", b.Close(), nil)
	}
}

func TestAppendsWithoutADeadlineSurviveAPowerCut(t *testing.T) {
	disk := vfs.NewMem()
	b := simulated(t, disk)
	b.topic("t", 1, nil)

	const calls = 50
	for n := range calls {
		_, err := b.Append(context.WithoutCancel(b.ctx), "t", sekali.Record{Value: []byte(strconv.Itoa(n))})
		b.is("append", err, nil)
	}
	disk = disk.Crash(vfs.CrashPlan{})
	_ = b.Close() // its disk is gone

	b = simulated(t, disk)
	stored := b.all("t")
	if len(stored) != calls {
		t.Fatalf("%d of %d records are stored", len(stored), calls)
	}
	for n, r := range stored {
		if string(r.Value) != strconv.Itoa(n) {
			t.Fatalf("record %d is %s", n, r.Value)
		}
	}
	b.is("close", b.Close(), nil)
}

func (b *bed) all(topic string) (all []sekali.Stored) {
	b.t.Helper()
	for r, err := range b.ReadTopic(b.ctx, topic) {
		b.is("read", err, nil)
		all = append(all, r)
	}
	return all
}

type batchCounter struct{ atomic.Int64 }

func (c *batchCounter) OnFetchBatchRead(kgo.BrokerMetadata, string, int32, kgo.FetchBatchMetrics) {
	c.Add(1)
}

func TestCombinedCallsKeepTheirOwnOutcome(t *testing.T) {
	const writers, calls = 32, 20
	b := open(t)
	b.topic("t", 1, window)
	b.put("t", named("taken"))
	var wg sync.WaitGroup
	var firsts atomic.Int64
	for w := range writers {
		wg.Go(func() {
			for n := range calls {
				mine, want := named(fmt.Sprint(w, "/", n)), error(nil)
				other := named(fmt.Sprint("shared ", n))
				if w == 0 && n%5 == 0 {
					other, want = sekali.Record{ID: "taken", Value: []byte("other")}, sekali.ErrConflict
				}
				got, err := b.Append(b.ctx, "t", mine, other)
				if !errors.Is(err, want) || got[0].Duplicate {
					t.Errorf("%s: %+v, %v; want %v", mine.ID, got, err, want)
				} else if err == nil && !got[1].Duplicate {
					firsts.Add(1)
				}
			}
		})
	}
	wg.Wait()
	want := 1 + writers*calls - calls/5 + calls
	if got := len(b.all("t")); got != want || firsts.Load() != calls {
		t.Fatalf("%d records, want %d; %d of %d shared ids were new", got, want, firsts.Load(), calls)
	}
	var batches batchCounter
	client := b.client(kgo.ConsumeTopics("t"), kgo.WithHooks(&batches))
	for read := 0; read < want; read += client.PollFetches(b.ctx).NumRecords() {
		b.is("poll", b.ctx.Err(), nil)
	}
	if batches.Load() >= writers*calls-calls/5 {
		t.Errorf("%d calls have made %d batches", writers*calls, batches.Load())
	}
}

func TestACallThatWaitsForAnIDHoldsUpNoOther(t *testing.T) {
	b := open(t)
	b.topic("t", 1, window)
	w, err := b.Writer(b.ctx, "w")
	b.is("writer", err, nil)
	var waiting sync.WaitGroup
	b.is("transact", w.Transact(b.ctx, func(tx *sekali.Tx) error {
		_, err := tx.Append(b.ctx, "t", named("held"))
		var others sync.WaitGroup
		for range 8 {
			waiting.Go(func() {
				if got, err := b.Append(b.ctx, "t", named("held")); err != nil || !got[0].Duplicate {
					t.Errorf("%+v, %v; want a duplicate", got, err)
				}
			})
			others.Go(func() {
				for range 10 {
					if _, err := b.Append(b.ctx, "t", value("free")); err != nil {
						t.Error(err)
					}
				}
			})
		}
		others.Wait()
		return err
	}), nil)
	waiting.Wait()
}

func TestACallThatLeavesIsStoredOnlyIfItsOutcomeIsUnknown(t *testing.T) {
	b := open(t)
	b.topic("t", 1, nil)
	var wg sync.WaitGroup
	var errs sync.Map
	for w := range 16 {
		wg.Go(func() {
			for n := range 50 {
				patience := time.Minute
				if w%2 == 0 {
					patience = time.Duration(n) * 20 * time.Microsecond
				}
				ctx, cancel := context.WithTimeout(b.ctx, patience)
				r := value(fmt.Sprint(w, "/", n))
				_, err := b.Append(ctx, "t", r)
				cancel()
				errs.Store(string(r.Value), err)
				if clear(r.Value); err != nil && (w%2 == 1 || !errors.Is(err, context.DeadlineExceeded)) {
					t.Errorf("writer %d: %v", w, err)
				}
			}
		})
	}
	wg.Wait()
	for _, r := range b.all("t") {
		got, sent := errs.LoadAndDelete(string(r.Value))
		if err, _ := got.(error); !sent || err != nil && !errors.Is(err, sekali.ErrUnknownOutcome) {
			t.Errorf("%q is stored, or stored again: %v", r.Value, err)
		}
	}
	for text, err := range errs.Range {
		if err == nil {
			t.Errorf("%s is acknowledged and missing", text)
		}
	}
}

func TestAnAppenderStopsAtItsFirstFailure(t *testing.T) {
	b := open(t)
	b.topic("t", 1, map[string]string{"cleanup.policy": "compact"})
	a := b.Appender(b.ctx, "t", sekali.AppenderOptions{})
	_, err := a.Append(b.ctx, named("no window"))
	b.is("a call that is not queued", err, sekali.ErrDedupOff)
	var pending []*sekali.Pending
	for _, key := range [][]byte{[]byte("a"), []byte("b"), []byte("c"), nil, []byte("d")} {
		if p, err := a.Append(b.ctx, sekali.Record{Key: key, Value: key}); err == nil {
			pending = append(pending, p)
		}
		clear(key)
	}
	b.is("flush", a.Flush(b.ctx), sekali.ErrRejected)
	for i, p := range pending {
		<-p.Done()
		if got, err := p.Wait(b.ctx); (err == nil) != (i < 3) || err == nil && got[0].Offset != int64(i) {
			t.Errorf("call %d: %+v, %v", i, got, err)
		}
	}
	_, err = a.Append(b.ctx, sekali.Record{Key: []byte("e")})
	b.is("a later call", err, sekali.ErrRejected)
	b.has("t", "a b c")
	b.is("a negative bound", b.Appender(b.ctx, "t", sekali.AppenderOptions{MaxBytes: -1}).Flush(b.ctx), sekali.ErrInvalid)
}

func TestAFullAppenderWaitsAndDropsNothing(t *testing.T) {
	s := sekalitest.Start(t, sekalitest.Topic("t", 1))
	b := reach(t, s)
	b.put("t", value("a"))
	s.Kill()
	a := b.Appender(b.ctx, "t", sekali.AppenderOptions{MaxBytes: 1})
	p, err := a.Append(b.ctx, value("b"))
	b.is("the first call", err, nil)
	over, cancel := context.WithCancel(b.ctx)
	cancel()
	for full := 0; full < 3; b.is("the test's deadline", b.ctx.Err(), nil) { // the first failed attempt ends the route
		brief, cancel := context.WithTimeout(b.ctx, 10*time.Millisecond)
		if _, err = a.Append(brief, value("never")); errors.Is(err, sekali.ErrFull) {
			full++
		}
		cancel()
		b.is("a call without room", err, context.DeadlineExceeded)
	}
	_, err = p.Wait(over)
	b.is("wait", err, sekali.ErrUnknownOutcome)
	b.is("flush", a.Flush(over), sekali.ErrUnknownOutcome)
	s.Restart()
	_, err = a.Append(b.ctx, value("c"))
	b.is("with room", errors.Join(err, a.Flush(b.ctx)), nil)
	b.has("t", "a b c")
}

func reach(t *testing.T, s *sekalitest.Broker) *bed {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return &bed{DB: s.DB(), t: t, ctx: ctx}
}

func TestARepeatThatWaitsForAnIDHoldsUpNoOtherCall(t *testing.T) {
	s := sekalitest.Start(t, sekalitest.Topic("t", 1, "sekali.dedup.window.ms=3600000"))
	b := reach(t, s)
	w, err := b.Writer(b.ctx, "w")
	b.is("writer", err, nil)
	repeated := make(chan error, 1)
	b.is("transact", w.Transact(b.ctx, func(tx *sekali.Tx) error {
		_, err := tx.Append(b.ctx, "t", named("held"))
		lost := s.Inject(sekalitest.Rule{Do: sekalitest.LoseRequest})
		go func() {
			_, err := b.Append(b.ctx, "t", named("held"))
			repeated <- err
		}()
		lost.Wait()
		b.put("t", named("free"))
		return err
	}), nil)
	b.is("the repeat", <-repeated, nil)
	b.has("t", "held free")
}

func TestTheResultsOfAFailedAppenderSayWhatIsStored(t *testing.T) {
	s := sekalitest.Start(t, sekalitest.Topic("t", 2, "cleanup.policy=compact"))
	b := reach(t, s)
	s.Inject(sekalitest.Rule{Do: sekalitest.Delay(100 * time.Millisecond)}) // so that the later calls wait together
	a := b.Appender(b.ctx, "t", sekali.AppenderOptions{})
	var pending []*sekali.Pending
	for n := range int32(8) {
		r := sekali.Record{Key: []byte{byte(n)}, Partition: new(n % 2)}
		if n == 4 {
			r.Key = nil
		}
		p, err := a.Append(b.ctx, r)
		if n > 4 && errors.Is(err, sekali.ErrRejected) { // the failure has come first
			break
		}
		b.is("append", err, nil)
		pending = append(pending, p)
	}
	b.is("flush", a.Flush(b.ctx), sekali.ErrRejected)
	stored := s.Records("t")
	for n, p := range pending {
		got, err := p.Wait(b.ctx)
		found := slices.ContainsFunc(stored, func(r sekali.Stored) bool { return r.Key[0] == byte(n) })
		if found != (err == nil) || n < 4 && !found || n >= 4 && n%2 == 0 && found {
			t.Errorf("call %d: %+v, %v; stored: %t", n, got, err, found)
		}
	}
}
