package dates

import (
	"context"
	"slices"
	"sync"

	"sekali/internal/clock"
	"sekali/internal/front"
)

const (
	// One count reads about tailBytesMax, in pages of tailPageBytes. The next one goes on from there.
	tailBytesMax  = 32 << 20
	tailPageBytes = 256 << 10

	// scheduledMax bounds the times that a node keeps.
	scheduledMax = 1 << 20
)

// tail is the records of a partition that no fetch has seen. A queue learns of scheduled records as it delivers, so
// without a worker only a read can tell how many are due.
type tail struct {
	next  int64   // the offsets from here on are not read yet, and count as due
	due   int64   // of the records before
	later []int64 // the times of the others, ascending
}

// tails are those of the last count. A queue that stands still thus has each record read once.
type tails struct {
	mu    sync.Mutex
	known map[Place]*tail
}

// CountDue returns for each ask how many records are due from its place to its end. It needs a Reader from NewDue, and
// reads for at most Wait.
func (r *Reader) CountDue(ctx context.Context, asks []Ask) []int64 {
	ctx, cancel := clock.WithTimeout(ctx, r.clk, Wait)
	defer cancel()

	ts := &r.tails
	ts.mu.Lock()
	defer ts.mu.Unlock()

	scheduled := ts.keepOnly(asks)
	counts, bytes := make([]int64, len(asks)), 0
	for i, a := range asks {
		t := ts.known[a.Place]
		for more := true; more && t.next < a.End && bytes < tailBytesMax && scheduled < scheduledMax; {
			before := *t
			bytes += t.read(ctx, r, a)
			scheduled += len(t.later) - len(before.later)
			more = t.next > before.next
		}

		t.ripen(r.clk.Wall())
		counts[i] = t.due + max(a.End-t.next, 0)
	}
	return counts
}

// keepOnly gives each ask a tail, forgets the others, and returns how many times are kept.
func (ts *tails) keepOnly(asks []Ask) (scheduled int) {
	kept := map[Place]*tail{}
	for _, a := range asks {
		t := ts.known[a.Place]
		if t == nil || t.next > a.End { // the second is a log that has lost records
			t = &tail{next: a.Offset}
		}
		kept[a.Place] = t
	}

	for _, t := range kept {
		scheduled += len(t.later)
	}
	ts.known = kept
	return scheduled
}

// read takes in the next page, and returns its bytes. A failed read leaves next as it is.
func (t *tail) read(ctx context.Context, r *Reader, a Ask) (bytes int) {
	take := func(record *front.Lent) bool {
		if due := r.dueOf(record); due > r.clk.Wall() {
			t.later = append(t.later, due)
		} else {
			t.due++
		}
		return true
	}

	from := front.Position{Topic: a.Topic, Partition: a.Partition, Offset: t.next}
	options := front.ReadOptions{MaxBytes: tailPageBytes, TopicID: a.TopicID}
	page, _ := r.source.Lend(ctx, from, options, front.Borrower{Take: take, Until: a.End})

	t.next = min(page.Next.Offset, a.End)
	return page.Bytes
}

// ripen counts the records whose time has come.
func (t *tail) ripen(wall int64) {
	slices.Sort(t.later)
	n, _ := slices.BinarySearch(t.later, wall+1)
	t.due += int64(n)
	t.later = t.later[n:]
}
