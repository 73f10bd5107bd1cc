package tierread

import (
	"container/list"
	"context"
	"fmt"
	"time"

	"sekali/internal/tier/whole"
)

const (
	// chunkLease is how long a chunk that was not read to its end keeps its room from other readers' chunks.
	chunkLease = time.Second
	// idleLease is how long it keeps its room from read-ahead. A manifest or an index stays as long after each use.
	idleLease = 10 * time.Second
	// failureLease is how long readers get the error of a download, before one of them starts the next.
	failureLease = 500 * time.Millisecond
	// entryBytes is about what an entry costs besides its value.
	entryBytes = 512
)

// item is something to download.
type item struct {
	name  string
	chunk int64 // the size of a chunk; 0 for a manifest or an index
	load  func(context.Context) (value any, size int64, err error)
}

// entry is an item from its request on. Once done has ended, value and err are fixed. The rest is under Reader.mu.
type entry struct {
	item
	done   context.Context
	finish context.CancelFunc
	value  any
	err    error

	cost    int64
	since   time.Duration // when it entered its queue
	reached bool          // it was read ahead, or has been read from
	in      *queue
	at      *list.Element
}

func (e *entry) ready() bool { return e.done.Err() != nil }

// notify is a whole.Download.
func (e *entry) notify(wake func()) (cancel func()) {
	stop := context.AfterFunc(e.done, wake)
	return func() { stop() }
}

// queue is the entries in one state, oldest first.
type queue struct {
	list.List
	bytes int64
}

func (q *queue) oldest() *entry {
	if q.Len() == 0 {
		return nil
	}
	e, _ := q.Front().Value.(*entry)
	return e
}

// move puts an entry at the end of a queue, or forgets it if that is nil.
func (r *Reader) move(e *entry, to *queue) {
	if e.in != nil {
		e.in.Remove(e.at)
		e.in.bytes -= e.cost
	}
	if e.in = to; to == nil {
		delete(r.entries, e.name)
		return
	}
	r.entries[e.name] = e
	e.at, e.since = to.PushBack(e), r.c.Clock.Mono()
	to.bytes += e.cost
}

// evict passes on the oldest entry of a queue if its lease has ended. Responses may still hold the value.
func (r *Reader) evict(q *queue, lease time.Duration) bool {
	e := q.oldest()
	if e == nil || r.c.Clock.Mono()-e.since < lease {
		return false
	}
	if r.move(e, nil); e.err == nil {
		r.popular.Set(e.name, e, e.cost)
	}
	return true
}

// request returns the entry of an item, and has it downloaded if need be. Ahead of a reader it uses only spare memory,
// and returns nil if there is none.
func (r *Reader) request(it item, ahead bool) *entry {
	r.mu.Lock()
	defer r.unlock()
	for r.evict(&r.failed, failureLease) {
		continue
	}
	e := r.entries[it.name]
	if e == nil {
		if e, ok := r.popular.Get(it.name); ok && e.name == it.name {
			return e
		}
		e = &entry{item: it, cost: it.chunk + entryBytes, reached: ahead}
		if ahead && it.chunk > 0 && !r.spare(e.cost) {
			return nil
		}
		if e.done, e.finish = context.WithCancel(context.Background()); it.chunk > 0 {
			r.move(e, &r.queuedChunks)
		} else {
			r.move(e, &r.queuedTables)
		}
	}
	if e.in == &r.tables {
		r.move(e, &r.tables)
	}
	return e
}

// spare reports whether read-ahead leaves a quarter of the chunks' memory to readers that wait.
func (r *Reader) spare(cost int64) bool {
	for r.queuedChunks.bytes+r.loading.bytes+r.unread.bytes+cost > r.chunkBytes/4*3 {
		if !r.evict(&r.unread, idleLease) {
			return false
		}
	}
	return true
}

// makeRoom reports whether a chunk may be downloaded now. One that is larger than all memory goes alone.
func (r *Reader) makeRoom(cost int64) bool {
	lease := chunkLease
	if r.c.Go == nil {
		lease = 0
	}
	for r.loading.bytes+r.unread.bytes+r.spent.bytes > max(r.chunkBytes-cost, 0) {
		if !r.evict(&r.spent, 0) && !r.evict(&r.unread, lease) {
			return false
		}
	}
	return true
}

// next returns the entry whose download may start. Chunks take turns, so that no partition starves.
func (r *Reader) next() *entry {
	if r.loading.Len() >= r.c.Readers {
		return nil
	}
	if e := r.queuedTables.oldest(); e != nil {
		return e
	}
	if e := r.queuedChunks.oldest(); e == nil || r.c.Context.Err() != nil || r.makeRoom(e.cost) {
		return e
	}
	if e := r.unread.oldest(); e != nil && !r.alarmed {
		r.alarmed = true
		r.c.Clock.AfterFunc(e.since+chunkLease-r.c.Clock.Mono(), func() {
			r.mu.Lock()
			defer r.unlock()
			r.alarmed = false
		})
	}
	return nil
}

// unlock releases mu, and starts the downloads that have become possible.
func (r *Reader) unlock() {
	var start []*entry
	for e := r.next(); e != nil; e = r.next() {
		r.move(e, &r.loading)
		start = append(start, e)
	}
	r.mu.Unlock()
	for _, e := range start {
		if r.c.Go == nil || r.c.Context.Err() != nil {
			r.download(e)
		} else {
			r.c.Go(func() { r.download(e) })
		}
	}
}

func (r *Reader) download(e *entry) {
	var size int64
	if e.err = r.c.Context.Err(); e.err == nil {
		e.value, size, e.err = e.load(r.c.Context)
	}
	if e.err != nil {
		if r.c.Failed != nil && r.c.Context.Err() == nil {
			r.c.Failed(e.err)
		}
		kind := whole.ErrUnreachable
		if r.c.IsLoss != nil && r.c.IsLoss(e.err) {
			kind = fmt.Errorf("%w: %w", kind, whole.ErrDamaged)
		}
		// The cause stays text, so that nobody takes it for a fault of the local log (B11).
		e.value, e.err = nil, fmt.Errorf("%w: %s", kind, e.err.Error())
	}
	r.mu.Lock()
	defer r.unlock()
	r.move(e, nil)
	switch e.cost, e.load = size+entryBytes, nil; {
	case e.err != nil:
		r.move(e, &r.failed)
	case e.chunk > 0:
		r.move(e, &r.unread)
	default:
		for r.tables.bytes+e.cost > r.tableBytes && r.evict(&r.tables, idleLease) {
			continue
		}
		r.move(e, &r.tables)
	}
	e.finish()
}

// used notes a read from a chunk, and reports whether the reader seems to go through the partition in order.
func (r *Reader) used(e *entry, toEnd bool) (sequential bool) {
	r.mu.Lock()
	defer r.unlock()
	if e.in == &r.spent || e.in == &r.unread && toEnd {
		r.move(e, &r.spent)
	}
	sequential, e.reached = e.reached || toEnd, true
	return sequential
}
