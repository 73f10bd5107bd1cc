package fetchsession

import (
	"slices"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

// reader has a session of the partitions 0 to 2 of topic t, and reads each to its end.
type reader struct {
	t         *testing.T
	home      *storetest.Home
	clk       *clock.Sim
	cache     *Cache
	now       Conditions
	id, epoch int32
	cx        Context
}

// newReader returns with all partitions idle and a request under way.
func newReader(t *testing.T) *reader {
	t.Parallel()
	r := &reader{t: t, home: storetest.MustOpenHome(t, vfs.NewMem()), clk: clock.NewSim(0), now: Conditions{Rights: 1}}
	t.Cleanup(func() { r.home.MustClose(t) })
	r.must(r.home.Create("t", 3, nil))
	r.cache = New(r.clk)
	r.id = full(t, r.cache, 12, 0, 1, 2)
	r.request()
	r.rests(0, 1, 2)
	return r
}

func (r *reader) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *reader) request() {
	r.epoch++
	r.cx, _, _ = r.cache.Begin("", fetchReq(12, r.id, r.epoch), nil)
}

func (r *reader) reads(want ...int32) (answers []Answered) {
	r.t.Helper()
	ws, ok := r.cx.Active(r.now, nil)
	if !ok || !slices.Equal(numbers(ws), want) {
		r.t.Fatalf("reads %v (%v), want %v", numbers(ws), ok, want)
	}
	for _, w := range ws {
		log, err := r.home.Log("t", w.Partition)
		r.must(err)
		at := log.Offsets()
		answers = append(answers, Answered{Key: w.PartKey, AtEnd: plog.Seen{Log: log, Stable: at.Stable, High: at.High}})
	}
	return answers
}

// respond ends a request and begins the next.
func (r *reader) respond(answers []Answered) {
	r.cx.Changed(answers, func(int) {})
	r.request()
}

func (r *reader) put(partition int32) {
	_, err := r.home.Put("t", partition, -1, -1, 0, "x")
	r.must(err)
}

func (r *reader) waits() <-chan bool {
	woken := make(chan bool, 1)
	r.cx.Notify(func() { woken <- true })
	return woken
}

// rests reads these partitions until they are idle, which they do not become while a commit round has their logs.
func (r *reader) rests(partitions ...int32) {
	r.t.Helper()
	for range 10_000 {
		r.respond(r.reads(partitions...))
		left, _ := r.cx.Active(r.now, nil)
		if partitions = numbers(left); partitions == nil {
			return
		}
		time.Sleep(time.Millisecond)
	}
	r.t.Fatalf("partitions %v stay active", partitions)
}

func TestOnlyWhatChangedIsRead(t *testing.T) {
	r := newReader(t)
	r.put(2)
	<-r.waits() // although the write came before the wait
	answers := r.reads(2)
	r.put(2) // between the read and the response
	r.respond(answers)
	r.rests(2)
	r.now.Who.Host = "another"
	r.reads(0, 1, 2)
}

func TestEvictedSessionLetsGoOfLogs(t *testing.T) {
	r := newReader(t)
	woken := r.waits()
	r.cache.max = 3
	r.clk.Advance(sessionEvict + time.Second)
	if len(woken) > 0 || full(t, r.cache, 12, 0) == 0 || len(woken) == 0 {
		t.Fatal("the eviction, and nothing before it, must wake the request")
	}
	r.cx.Changed(r.reads(0, 1, 2), func(int) {})
	r.reads(0, 1, 2)
}

func TestUnusedSessionLetsGoOfLogs(t *testing.T) {
	r := newReader(t)
	r.cache.Sweep()
	r.reads()
	r.clk.Advance(sessionEvict + time.Second)
	r.cache.Sweep()
	r.rests(0, 1, 2)
}
