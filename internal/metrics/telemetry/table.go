// Package telemetry keeps, for each producer, the metrics that it pushes (KIP-714) beside what the broker counted of
// its records, and for every client the latest rejections. All of it is in memory and bounded.
package telemetry

import (
	"container/list"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"sekali/internal/clock"
)

const (
	// Step is the resolution of a history.
	Step = 5 * time.Second
	// Steps is its length.
	Steps = 180

	// Window is the time that rates and verdicts cover. A Java client's rate trails its retries by up to 90 s.
	Window = 2 * time.Minute

	// IntervalDefault is how often clients push unless the broker is set otherwise.
	IntervalDefault = 30 * time.Second

	clientsMax      = 10_000
	perPrincipalMax = 1_000
	instancesMax    = 32  // of one client
	nameMax         = 256 // bytes kept of a client id or principal
)

// Client is what a Produce request and a push have in common: a Produce names no client instance.
type Client struct{ Principal, ID, Host string }

// Key names a Client on every node without showing its names.
type Key string

// Key returns the key of c.
func (c Client) Key() Key {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %d %s%s%s", len(c.Principal), len(c.ID), c.Principal, c.ID, c.Host))
	return Key(hex.EncodeToString(sum[:12]))
}

// Table is the clients of one node. Any goroutine may call its methods.
type Table struct {
	clk      clock.Clock
	interval time.Duration
	began    time.Duration

	mu         sync.Mutex
	meters     map[*Meter]struct{}
	rows       map[Key]*row
	idle       list.List             // of *row, the idlest first
	principals map[string]*list.List // the same for each principal
}

// row is one client.
type row struct {
	key          Key
	client       Client
	inAll, inOwn *list.Element
	first, last  time.Duration
	producer     bool // it produced, or pushed a producer's metrics
	total        Counts
	samples      []sample    // of the last Steps, oldest first; only steps in which something happened
	rejections   []rejection // in no order
	sought       []string    // groups, the latest last
	instances    []instance  // the idlest first
}

// sample is one Step of a client.
type sample struct {
	step                                         int32
	stored, unprotected, bySequence, byID, fails uint32
	conflicts                                    uint32
	retries, errors                              float32 // the rates of the last push
	pushed                                       bool
}

// New returns an empty table whose clients are asked to push every interval.
func New(clk clock.Clock, interval time.Duration) *Table {
	return &Table{
		clk: clk, interval: interval, began: clk.Mono(),
		meters: map[*Meter]struct{}{}, rows: map[Key]*row{}, principals: map[string]*list.List{},
	}
}

// Open returns a new meter, which must be closed.
func (t *Table) Open(c Client) *Meter {
	m := &Meter{client: c, key: c.Key()}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.meters[m] = struct{}{}
	return m
}

// Close gathers m for the last time. m may be nil.
func (t *Table) Close(m *Meter) {
	if m == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.gather(m, t.clk.Mono())
	delete(t.meters, m)
}

// Gather moves the counts of all meters into the history, and removes clients whose history has run out. It is to be
// called once a second.
func (t *Table) Gather() {
	t.mu.Lock()
	defer t.mu.Unlock()

	now := t.clk.Mono()
	for m := range t.meters {
		t.gather(m, now)
	}
	for e := t.idle.Front(); e != nil && now-e.Value.(*row).last > Steps*Step; e = t.idle.Front() {
		t.remove(e.Value.(*row))
	}
}

func (t *Table) gather(m *Meter, now time.Duration) {
	c := m.take()
	if c == (Counts{}) {
		return
	}

	r := t.touch(m.key, m.client, now)
	r.producer = true
	r.total.add(c)

	s := r.sampleAt(now)
	add := func(to *uint32, n int64) { *to = uint32(min(int64(*to)+n, math.MaxUint32)) }
	add(&s.stored, c.Stored)
	add(&s.unprotected, c.Unprotected)
	add(&s.bySequence, c.BySequence)
	add(&s.byID, c.ByID)
	add(&s.conflicts, c.Conflicts)
	add(&s.fails, c.Rejected)
}

// touch returns the row of a client, now the least idle. A new row takes the place of the idlest one if its principal
// or the table is at its limit.
func (t *Table) touch(key Key, c Client, now time.Duration) *row {
	if r := t.rows[key]; r != nil {
		r.last = now
		t.idle.MoveToBack(r.inAll)
		t.principals[r.client.Principal].MoveToBack(r.inOwn)
		return r
	}

	c.Principal, c.ID = shorten(c.Principal), shorten(c.ID)
	if own := t.principals[c.Principal]; own != nil && own.Len() >= perPrincipalMax {
		t.remove(own.Front().Value.(*row))
	} else if len(t.rows) >= clientsMax {
		t.remove(t.idle.Front().Value.(*row))
	}

	if t.principals[c.Principal] == nil {
		t.principals[c.Principal] = list.New()
	}
	r := &row{key: key, client: c, first: now, last: now}
	t.rows[key] = r
	r.inAll = t.idle.PushBack(r)
	r.inOwn = t.principals[c.Principal].PushBack(r)
	return r
}

func (t *Table) remove(r *row) {
	delete(t.rows, r.key)
	t.idle.Remove(r.inAll)
	own := t.principals[r.client.Principal]
	own.Remove(r.inOwn)
	if own.Len() == 0 {
		delete(t.principals, r.client.Principal)
	}
}

// shorten copies at most nameMax bytes of a name.
func shorten(name string) string {
	if len(name) > nameMax {
		return strings.ToValidUTF8(name[:nameMax], "") + "…"
	}
	return strings.Clone(name)
}

func stepOf(now time.Duration) int32 { return int32(now / Step) }

// windowStart is the first step of the Window that ends now.
func windowStart(now time.Duration) int32 { return stepOf(now) - int32(Window/Step) + 1 }

// sampleAt returns the sample of the current step.
func (r *row) sampleAt(now time.Duration) *sample {
	step := stepOf(now)
	if n := len(r.samples); n == 0 || r.samples[n-1].step != step {
		old := 0
		for old < n && r.samples[old].step < step-Steps {
			old++
		}
		r.samples = append(slices.Delete(r.samples, 0, old), sample{step: step})
	}
	return &r.samples[len(r.samples)-1]
}
