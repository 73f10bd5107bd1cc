package duecount

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/dates"
	"sekali/internal/share"
)

type job struct {
	key    []byte
	due    time.Time
	marker bool
}

// log lends its jobs in pages of 100 offsets. The time of a record is when it is due.
type log struct {
	jobs     []job
	pageTime time.Duration
	damaged  int64 // no page can be read from this offset on; 0: all can

	mu   sync.Mutex
	read int // offsets
}

func (l *log) Lend(_ context.Context, from front.Position, _ front.ReadOptions, to front.Borrower) (front.Page, error) {
	time.Sleep(l.pageTime)
	l.mu.Lock()
	defer l.mu.Unlock()

	page := front.Page{Next: from}
	if l.damaged > 0 && from.Offset >= l.damaged {
		return page, errors.New("the batch is damaged")
	}

	for at := &page.Next.Offset; *at < min(from.Offset+100, to.Until); *at++ {
		if j := l.jobs[*at]; !j.marker {
			to.Take(&front.Lent{Record: &batch.Record{Key: j.key}, Offset: *at, Time: j.due})
		}
		l.read++
	}
	return page, nil
}

func (l *log) counter() *Counter {
	return New(l, clock.Real(), func(r *front.Lent) int64 { return r.Time.UnixMilli() })
}

// ask is for a queue that has seen the jobs below an offset.
func (l *log) ask(offset int, ordered bool) Queue {
	tail := dates.Ask{Place: dates.Place{Offset: int64(offset)}, End: int64(len(l.jobs))}
	return Queue{Group: "q", Ordered: ordered, Tails: []Tail{{Ask: tail, Room: share.LookAhead}}}
}

func wantCount(t *testing.T, c *Counter, ask Queue, want int64) {
	t.Helper()
	if got := c.Count(t.Context(), []Queue{ask})[0]; got != want {
		t.Fatalf("the count is %d, want %d", got, want)
	}
}

func randomJob(r *rand.Rand) job {
	j := job{marker: r.IntN(10) == 0}
	if r.IntN(5) > 0 {
		j.key = fmt.Append(nil, r.IntN(200))
	}
	if r.IntN(3) == 0 {
		j.due = time.Now().Add(time.Duration(r.IntN(60)) * time.Second)
	}
	return j
}

// dueIn is the rule, without a window.
func dueIn(jobs []job, ordered bool, held string) (records int64) {
	taken := map[string]bool{held: true}
	for _, j := range jobs {
		if j.marker || j.due.After(time.Now()) {
			continue
		}
		if !ordered || j.key == nil || !taken[string(j.key)] {
			records++
		}
		taken[string(j.key)] = true
	}
	return records
}

func TestCountsFollowAMovingQueue(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			r, l := rand.New(rand.NewPCG(seed, 0)), &log{}
			c, ordered, offset := l.counter(), seed%2 == 0, 0
			resets := seed >= 10

			for range 50 {
				for range 1 + r.IntN(300) {
					l.jobs = append(l.jobs, randomJob(r))
				}
				offset = min(offset+r.IntN(200), len(l.jobs)-1)
				if resets && r.IntN(10) == 0 {
					offset, ordered = r.IntN(len(l.jobs)), r.IntN(2) == 0
				}
				time.Sleep(time.Duration(r.IntN(10)) * time.Second)

				ask, held := l.ask(offset, ordered), fmt.Sprint(r.IntN(200))
				ask.Seen, ask.Tails[0].HeldKeys = 7, []share.KeyHash{share.HashOf([]byte(held))}
				wantCount(t, c, ask, 7+dueIn(l.jobs[offset:], ordered, held))
			}

			if !resets && l.read > len(l.jobs) {
				t.Errorf("seed %d: %d offsets were read, of %d", seed, l.read, len(l.jobs))
			}
		})
	}
}

func TestACountStopsAtItsLimits(t *testing.T) {
	l := &log{jobs: slices.Repeat([]job{{key: []byte("a")}}, 3*Max)}
	wantCount(t, l.counter(), l.ask(0, false), Max)
	if l.read > Max {
		t.Errorf("%d offsets were read", l.read)
	}

	l.jobs = append(l.jobs, job{key: []byte("beyond the look-ahead")})
	wantCount(t, l.counter(), l.ask(0, true), 1)
}

func TestASlowCountIsUnknownAndThenStandsIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &log{jobs: make([]job, 1000), pageTime: time.Second / 2}
		c := l.counter()
		grow := func() {
			time.Sleep(10 * time.Second)
			l.mu.Lock()
			defer l.mu.Unlock()
			l.jobs = append(l.jobs, make([]job, 1000)...)
		}

		wantCount(t, c, l.ask(0, false), Unknown)
		grow()
		wantCount(t, c, l.ask(0, false), 1000)

		grow()
		time.Sleep(validFor)
		wantCount(t, c, l.ask(0, false), Unknown)
		time.Sleep(10 * time.Second)
		wantCount(t, c, l.ask(0, false), 3000)
	})
}

func TestACountIsExactWithoutRoomForItsWindow(t *testing.T) {
	r, l := rand.New(rand.NewPCG(1, 0)), &log{}
	for range 1000 {
		l.jobs = append(l.jobs, job{key: fmt.Append(nil, r.IntN(2000))})
	}

	c, q := l.counter(), &queue{}
	for range 2 {
		q.counting = make(chan struct{})
		c.count(q, l.ask(0, true), 250)
		if want, kept := dueIn(l.jobs, true, ""), q.windows.stretches(); q.records != want || kept > 250 {
			t.Errorf("the count is %d with %d stretches, want %d", q.records, kept, want)
		}
	}
}

func TestWhatCannotBeSeen(t *testing.T) {
	l := &log{jobs: slices.Repeat([]job{{due: time.Now().Add(time.Hour)}}, 500), damaged: 200}
	wantCount(t, l.counter(), l.ask(0, false), 300)

	wantCount(t, l.counter(), Queue{Seen: 1, Unknown: true}, Unknown)
}

func TestACountFollowsCompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &log{jobs: make([]job, 500)}
		c, ask := l.counter(), l.ask(0, false)
		ask.Tails[0].Compacted = true
		wantCount(t, c, ask, 500)

		l.jobs[7].marker = true
		wantCount(t, c, ask, 499)
	})
}
