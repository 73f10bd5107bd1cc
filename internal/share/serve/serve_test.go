package serve

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/share"
	"sekali/internal/storage/plog"
	"sekali/internal/testkit/rawclient"
)

// world is a log and a coordinator that a test scripts, in simulated time. It produces the races that a real node has
// too rarely. Package shareapi has the tests with real ones.
type world struct {
	Log        // the coordinator asks no questions
	t          *testing.T
	leader     *Leader
	downloaded time.Time // until then, reads wait for the bucket

	mu          sync.Mutex
	batches     []batch.View
	start, high int64
	damaged     int64 // a read from this offset fails
	deposed     bool
	onRead      func()
	watchers    []*plog.Waiter

	grants   []share.Span // one for each call that fetches
	starved  bool         // it wants an outline from next on
	next     int64
	code     int16
	delay    time.Duration
	calls    int
	acks     []string
	outlines []share.Outline
}

func scripted(t *testing.T, script func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, damaged: -1, onRead: func() {}}
		w.leader = New(Config{Clock: clock.Real(), SessionsMax: 9, Call: w.call,
			CodeOf: func(error) int16 { return kerr.KafkaStorageError.Code },
			Lead: func(Key) (Led, int16) {
				if !w.Leads() {
					return Led{}, kerr.NotLeaderForPartition.Code
				}
				return Led{Log: w, Settled: true}, 0
			}})
		defer w.leader.Close()
		script(w)
	})
}

func (w *world) locked() func() {
	w.mu.Lock()
	return w.mu.Unlock
}

func (w *world) Leads() bool {
	defer w.locked()()
	return !w.deposed
}

func (w *world) Offsets() plog.Offsets {
	defer w.locked()()
	return plog.Offsets{Start: w.start, Stable: w.high, High: w.high}
}

func (w *world) Read(ctx context.Context, in plog.ReadIn, out *plog.Fetch) error {
	if time.Now().Before(w.downloaded) {
		<-ctx.Done()
		return ctx.Err()
	}
	defer w.locked()()
	if w.onRead(); in.From == w.damaged {
		return errors.New("damaged")
	}
	if in.From < w.start {
		return plog.ErrRange
	}
	out.High = w.high
	if i := slices.IndexFunc(w.batches, func(v batch.View) bool { return v.LastOffset() >= in.From }); i >= 0 {
		out.Parts, out.Size = [][]byte{w.batches[i]}, len(w.batches[i])
	}
	return nil
}

func (w *world) AfterReadable(_ int64, _ bool, waiter *plog.Waiter) func() {
	defer w.locked()()
	w.watchers = append(w.watchers, waiter)
	return func() {}
}

// moved tells the log's watchers.
func (w *world) moved() {
	unlock := w.locked()
	all := w.watchers
	w.watchers = nil
	unlock()
	for _, waiter := range all {
		waiter.Fn(nil)
	}
}

// put appends a batch of two records at each offset.
func (w *world) put(bases ...int64) {
	for _, base := range bases {
		v := rawclient.Batch(0, -1, -1, -1, 2, 1)
		v.Stamp(base, 0)
		w.batches, w.high = append(w.batches, v), base+2
	}
}

func (w *world) grant(first, last int64) {
	defer w.locked()()
	w.grants = append(w.grants, share.Span{First: first, Last: last, Count: 1})
}

func (w *world) call(c share.Call, done func(share.Reply)) {
	defer w.locked()()
	if w.calls++; w.code != 0 {
		go done(share.Reply{Code: w.code})
		return
	}
	in := c.Parts[0]
	for _, a := range in.Acks {
		kind := strings.Fields("gap accept release reject renew return unsent")[a.Type]
		w.acks = append(w.acks, fmt.Sprintf("%s %d-%d", kind, a.First, a.Last))
	}
	if in.Outline.To > 0 {
		w.outlines, w.next = append(w.outlines, in.Outline), in.Outline.To
	}
	out := share.PartReply{Incarnation: 1, Next: -1, Starved: w.starved, Ready: c.Dry && len(w.grants) > 0}
	if w.starved {
		out.Next = w.next
	}
	if in.Fetch && !c.Dry && len(w.grants) > 0 {
		out.Grants, w.grants = []share.Span{w.grants[0]}, w.grants[1:]
	}
	time.AfterFunc(w.delay, func() { done(share.Reply{LockMs: 30_000, Parts: []share.PartReply{out}}) })
	w.delay = 0
}

func fetch(member string, wait time.Duration) *Request {
	return &Request{Group: "g", Session: member != "", Member: member, Parts: []Asked{{}}, Fetch: true, MaxRecords: 100,
		MaxBytes: 1 << 20, Wait: wait, MayRead: func([16]byte) bool { return true },
		Reserve: func(context.Context) (func(), error) { return func() {}, nil }}
}

func (w *world) serve(req *Request) string {
	resp := w.leader.Serve(w.t.Context(), req)
	switch {
	case resp.Err != nil:
		return resp.Err.Message
	case resp.Ready:
		return "ready"
	}
	p := resp.Parts[0]
	return fmt.Sprint(p.Code, p.AckCode, p.Acquired)
}

// begin serves a request until it waits. The result returns its response, or "waits", without letting time pass.
func (w *world) begin(req *Request) func() string {
	response := make(chan string, 1)
	go func() { response <- w.serve(req) }()
	synctest.Wait()
	return func() string {
		if synctest.Wait(); len(response) == 0 {
			return "waits"
		}
		return <-response
	}
}

func (w *world) expect(got any, want string) {
	if w.t.Helper(); fmt.Sprint(got) != want {
		w.t.Errorf("got %v, want %s", got, want)
	}
}

// KAFKA-17351.
func TestRemovedBatchesAreReportedAsGaps(t *testing.T) {
	scripted(t, func(w *world) {
		w.put(4, 8)
		w.batches = slices.Insert(w.batches, 1, batch.AppendEmpty(nil, 6, 7, 0))
		w.grant(0, 1)
		w.grant(2, 8)
		w.expect(w.serve(fetch("a", 0)), "0 0 [{4 5 1} {8 8 1}]")
		w.expect(w.acks, "[gap 0-1 gap 2-3 gap 6-7]")
	})
}

// Q7.
func TestDamageIsNoGap(t *testing.T) {
	scripted(t, func(w *world) {
		w.put(0, 2, 4)
		w.damaged, w.starved = 2, true
		w.expect(w.serve(fetch("a", time.Minute)), "56 0 []")
		w.expect(w.next, "2")
		w.grant(0, 5)
		w.expect(w.serve(fetch("a", 0)), "0 0 [{0 1 1}]")
		w.grant(2, 5)
		w.expect(w.serve(fetch("a", 0)), "56 0 []")
		w.expect(w.acks, "[unsent 2-5 unsent 2-5]")
	})
}

func TestAPartitionRestsAfterASlowFailure(t *testing.T) {
	scripted(t, func(w *world) {
		w.put(0)
		w.grant(0, 1)
		w.damaged, w.onRead = 0, func() { time.Sleep(slowRead) }
		w.expect(w.serve(fetch("a", 0)), "56 0 []")
		began := time.Now()
		w.expect(w.serve(fetch("a", time.Minute)), "56 0 []")
		w.expect(time.Since(began), failurePause.String())
		time.Sleep(restFor)
		w.damaged = -1
		w.grant(0, 1)
		w.expect(w.serve(fetch("a", 0)), "0 0 [{0 1 1}]")
	})
}

func TestATrimDuringASlowReadIsNoFailure(t *testing.T) {
	scripted(t, func(w *world) {
		w.put(0, 2)
		w.grant(0, 1)
		w.onRead = func() {
			time.Sleep(slowRead)
			w.start = 2
		}
		w.expect(w.serve(fetch("a", 0)), "0 0 []")

		w.grant(2, 3)
		w.expect(w.serve(fetch("a", 0)), "0 0 [{2 3 1}]")
	})
}

func TestOnlyAnEmptyFetchWaitsForTheBucket(t *testing.T) {
	scripted(t, func(w *world) {
		w.put(0)
		w.starved, w.downloaded = true, time.Now().Add(downloadSteps*downloadStep+time.Second)
		w.expect(w.serve(fetch("b", 0)), "56 0 []")
		ack := fetch("", 0)
		ack.Parts[0].Acks = []Acks{{Span: share.Span{Count: 1}, Incarnation: 1, Types: []int8{1}}}
		response := w.begin(ack)
		w.expect(response(), "waits")
		unlock := w.locked() // the request goes on when its timer fires
		seen := fmt.Sprint(w.acks, w.next)
		unlock()
		w.expect(seen, "[accept 0-0] 0")
		time.Sleep(2 * time.Second)
		w.expect(response(), "0 0 []")
		w.expect(w.next, "2")
	})
}

func TestNothingIsReadWithoutMemory(t *testing.T) {
	scripted(t, func(w *world) {
		w.put(0)
		w.grant(0, 1)
		w.onRead = func() { w.t.Error("a read") }
		req := fetch("a", 0)
		req.Reserve = func(ctx context.Context) (func(), error) {
			<-ctx.Done()
			return func() {}, ctx.Err()
		}
		w.expect(w.serve(req), "0 0 []")
		w.expect(w.acks, "[unsent 0-1]")
	})
}

// Q6.
func TestAReadAcrossTheEndOfAnEpochProvesNothing(t *testing.T) {
	scripted(t, func(w *world) {
		w.put(4)
		w.starved, w.onRead = true, func() { w.deposed = true }
		w.expect(w.begin(fetch("a", time.Minute))(), "6 0 []")
		w.expect(w.outlines, "[]")
	})
}

func TestTheOldestFetchWakesAtOnce(t *testing.T) {
	scripted(t, func(w *world) {
		w.put(0, 2)
		var parked []func() string
		for _, member := range strings.Fields("a b c d e f") {
			parked = append(parked, w.begin(fetch(member, time.Minute)))
		}
		w.grant(0, 0)
		w.moved()
		w.expect(parked[0](), "0 0 [{0 0 1}]")
		w.expect(w.calls, "8") // one more fetch has looked, and not all
		w.grant(1, 1)
		w.grant(2, 2)
		w.leader.Notice("g", share.TP{})
		w.expect(parked[1]()+parked[2]()+parked[3](), "0 0 [{1 1 1}]0 0 [{2 2 1}]waits")
		w.grant(3, 3) // its notice is lost
		time.Sleep(recallEvery)
		synctest.Wait()
		w.expect(w.grants, "[]")
		last := w.begin(fetch("g", time.Minute))
		w.deposed = true
		w.moved()
		w.expect(last(), "6 0 []")
	})
}

func TestAllThatOnlyWaitAreWoken(t *testing.T) {
	scripted(t, func(w *world) {
		dry := fetch("", time.Minute)
		dry.MaxRecords = 0
		a, b := w.begin(dry), w.begin(dry)
		w.grant(0, 0)
		w.moved()
		w.expect(a()+" "+b(), "ready ready")
	})
}

func TestANoticeMayOvertakeTheReply(t *testing.T) {
	scripted(t, func(w *world) {
		w.put(0)
		w.delay = time.Millisecond
		response := w.begin(fetch("a", time.Minute))
		w.grant(0, 1)
		w.leader.Notice("g", share.TP{})
		time.Sleep(time.Millisecond)
		w.expect(response(), "0 0 [{0 1 1}]")
	})
}

func TestGrantsThatComeTooLateGoBack(t *testing.T) {
	scripted(t, func(w *world) {
		w.put(0, 2)
		w.grant(0, 1)
		w.delay = callWait + time.Second
		w.expect(w.serve(fetch("a", 0)), "0 0 []")
		time.Sleep(callWait)
		synctest.Wait()
		w.grant(2, 3)
		w.delay = time.Second
		abandoned := w.begin(fetch("a", time.Minute))
		w.serve(fetch("a", 0))
		time.Sleep(time.Second)
		w.expect(abandoned(), "0 0 []")
		w.expect(w.acks, "[unsent 0-1 unsent 2-3]")
	})
}

// Java's client throws at a coordinator's error.
func TestWhileTheCoordinatorIsAway(t *testing.T) {
	scripted(t, func(w *world) {
		w.put(0)
		w.grant(0, 1)
		w.serve(fetch("a", 0))
		w.code = kerr.NotCoordinator.Code
		began := time.Now()
		w.expect(w.serve(fetch("b", time.Second)), "0 0 []")
		w.expect(time.Since(began), "1s")
		w.expect(w.serve(fetch("", time.Second)), "COORDINATOR_NOT_AVAILABLE")
		ack := fetch("a", 0)
		ack.Epoch, ack.Parts[0].Acks = 1, []Acks{{Types: []int8{1}}}
		w.expect(w.serve(ack), "0 6 []")
		ack.Epoch++
		response := w.begin(ack)
		unlock := w.locked()
		w.code = 0
		unlock()
		time.Sleep(awayPause)
		w.expect(response(), "0 0 []")
		w.expect(w.acks, "[accept 0-0]")
	})
}

func TestASessionForgetsOldReceipts(t *testing.T) {
	var r receipts
	for i := range int64(100) {
		r.add([]share.Span{{First: i, Last: i, Count: 1}}, time.Duration(i)*time.Second, time.Second)
		r.settle([]share.Ack{{Type: share.Renew}}, time.Duration(i)*time.Second, time.Second)
	}
	if len(r.runs) != receiptLocks+2 || r.runs[0].First != 0 {
		t.Errorf("%v, want the renewed one and the latest", r.runs)
	}
}

func TestReceiptsAgainstAModel(t *testing.T) {
	var (
		r      receipts
		counts [40]int16 // by offset; 0: not held
	)
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		s := share.Span{First: random.Int64N(32), Count: int16(1 + random.IntN(3))}
		s.Last = s.First + random.Int64N(8)
		model := counts[s.First : s.Last+1]
		if random.IntN(2) == 0 {
			r.add([]share.Span{s}, 0, 0)
			copy(model, slices.Repeat([]int16{s.Count}, len(model)))
			continue
		}
		var types []int8
		var got, want [][3]int64
		for i, count := range model {
			types = append(types, int8(3+random.IntN(2)))
			want = append(want, [3]int64{s.First + int64(i), int64(count), int64(types[i])})
		}
		acks, ok := r.translate([]Acks{{Span: s, Types: types}})
		if ok == slices.Contains(model, 0) {
			t.Fatalf("%v held: %t, with the counts %v", s, ok, model)
		}
		for _, a := range acks {
			for offset := a.First; offset <= a.Last; offset++ {
				if got = append(got, [3]int64{offset, int64(a.Count), int64(a.Type)}); a.Type != share.Renew {
					counts[offset] = 0
				}
			}
		}
		if r.settle(acks, 0, 0); ok && !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	}
}
