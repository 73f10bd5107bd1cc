package tierread

import (
	"container/list"
	"context"
	"fmt"
	"sync"
	"time"

	"sekali/internal/tier/whole"
)

const (
	// chunkLease is how long a chunk that was not read to its end keeps its room from a reader that waits.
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

	partial bool   // it is some pieces of a split chunk
	ends    string // the name of the chunk whose end it has, if any
}

// entry is an item from its request on. Once done has ended, value and err are fixed. The rest is under Reader.mu.
type entry struct {
	item
	r      *Reader
	done   context.Context
	finish context.CancelFunc
	value  any
	err    error

	cost    int64
	since   time.Duration    // when it entered its queue
	reached bool             // it was read ahead, or has been read from
	drained bool             // it has been read to its end
	born    time.Duration    // when it was first requested
	asked   time.Duration    // when a read last wanted it
	rounds  [3]time.Duration // the last such times that are chunkLease apart, oldest first
	waiters int
	in      *queue
	at      *list.Element
}

func (e *entry) ready() bool { return e.done.Err() != nil }

// notify is a whole.Download.
func (e *entry) notify(wake func()) (cancel func()) {
	stop := context.AfterFunc(e.done, wake)
	e.countWaiter(1)
	return sync.OnceFunc(func() {
		stop()
		e.countWaiter(-1)
	})
}

func (e *entry) countWaiter(n int) {
	e.r.mu.Lock()
	defer e.r.unlock()
	e.waiters += n
	e.r.waiters += n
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

// all yields the entries, each of which may be moved to another queue meanwhile.
func (q *queue) all(yield func(*entry) bool) {
	for at := q.Front(); at != nil; {
		e, _ := at.Value.(*entry)
		at = at.Next()
		if !yield(e) {
			return
		}
	}
}

// move puts an entry at the end of a queue, or forgets it if that is nil.
func (r *Reader) move(e *entry, to *queue) {
	if e.in != nil {
		e.in.Remove(e.at)
		e.in.bytes -= e.cost
	}

	e.in = to
	if to == nil {
		delete(r.entries, e.name)
		return
	}

	r.entries[e.name] = e
	e.at = to.PushBack(e)
	e.since = r.c.Clock.Mono()
	to.bytes += e.cost
}

// evict passes the oldest entry of a queue on to the popular ones, if its lease has ended, and reports whether it has.
// Responses may still hold the value.
func (r *Reader) evict(q *queue, lease time.Duration) bool {
	e := q.oldest()
	if e == nil || r.c.Clock.Mono()-e.since < lease {
		return false
	}

	r.move(e, nil)
	if e.err == nil {
		r.popular.Set(e.name, e, e.cost)
		if e.chunk > 0 && !e.partial && !e.drained {
			r.keepSplit(e)
		}
	}
	return true
}

// keepTable adds a manifest, an index or a split.
func (r *Reader) keepTable(e *entry) {
	for r.tables.bytes+e.cost > r.tableBytes && r.evict(&r.tables, idleLease) {
		continue
	}
	r.move(e, &r.tables)
}

// find returns the entry of that name, or nil.
func (r *Reader) find(name string) *entry {
	if e := r.entries[name]; e != nil {
		return e
	}
	if e, ok := r.popular.Get(name); ok && e.name == name {
		return e
	}
	return nil
}

// request returns the entry of an item, and has it downloaded if need be.
func (r *Reader) request(it item) *entry {
	r.mu.Lock()
	defer r.unlock()
	for r.evict(&r.failed, failureLease) {
		continue
	}

	e := r.find(it.name)
	if e == nil {
		return r.enqueue(it)
	}

	if e.in == &r.tables {
		r.move(e, &r.tables)
	}
	e.asked = r.c.Clock.Mono()
	// A reader that asks again and again for a chunk without room frees those that nobody has wanted in its last rounds.
	if e.asked-e.rounds[2] >= chunkLease {
		if e.in == &r.queuedChunks {
			r.abandon(e.rounds[0] - chunkLease)
		}
		e.rounds = [...]time.Duration{e.rounds[1], e.rounds[2], e.asked}
	}
	return e
}

// requestAhead has a chunk downloaded for the reader of another, if that leaves a quarter of the chunks' memory to
// readers that wait. A chunk that has lost its room once is not risked again.
func (r *Reader) requestAhead(it item, current *entry) bool {
	r.mu.Lock()
	defer r.unlock()
	if e := r.find(it.name); e != nil {
		e.asked = r.c.Clock.Mono()
		return true
	}

	hasRoom := func() bool {
		return r.queuedChunks.bytes+r.loading.bytes+r.unread.bytes+it.chunk+entryBytes <= r.chunkBytes/4*3
	}
	if !hasRoom() {
		r.abandon(current.born - idleLease)
	}
	if !hasRoom() || r.entries[it.name+splitSuffix] != nil {
		return false
	}
	r.enqueue(it).reached = true
	return true
}

func (r *Reader) enqueue(it item) *entry {
	now := r.c.Clock.Mono()
	e := &entry{item: it, r: r, cost: it.chunk + entryBytes, born: now, asked: now}
	e.done, e.finish = context.WithCancel(context.Background())
	if it.chunk > 0 {
		r.move(e, &r.queuedChunks)
	} else {
		r.move(e, &r.queuedTables)
	}
	return e
}

// abandon frees the room of the chunks that no read has wanted since a time. Callers count back from an earlier read
// of theirs and not from now: a consumer asks for each of its partitions within a few fetches, so its own chunks stay
// however long it pauses.
func (r *Reader) abandon(since time.Duration) {
	for e := range r.unread.all {
		if e.asked < since {
			r.move(e, &r.spent)
		}
	}
}

// makeRoom reports whether a chunk may be downloaded now. One that is larger than all memory goes alone. Only a reader
// that waits displaces unread chunks. One that does not has other records to go on with, most likely those very chunks.
func (r *Reader) makeRoom(e *entry) bool {
	now := r.c.Clock.Mono()
	lease := chunkLease
	displaces := e.waiters > 0 && now >= r.displaceFrom
	if r.c.Go == nil {
		lease, displaces = 0, true
	}

	for r.loading.bytes+r.unread.bytes+r.spent.bytes > max(r.chunkBytes-e.cost, 0) {
		if r.evict(&r.spent, 0) {
			continue
		}
		if !displaces || !r.evict(&r.unread, lease) {
			return false
		}
		// A Fetch waits for all its partitions and returns with the first, so it must not empty the cache at once.
		r.displaceFrom = now + chunkLease/time.Duration(r.unread.Len()+1)
	}
	return true
}

// awaited returns the oldest queued chunk for which a reader waits, or nil.
func (r *Reader) awaited() *entry {
	if r.waiters == 0 {
		return nil
	}
	for e := range r.queuedChunks.all {
		if e.waiters > 0 {
			return e
		}
	}
	return nil
}

// next returns the entry whose download may start. Chunks take turns for free room, so that no partition starves.
func (r *Reader) next() *entry {
	if r.loading.Len() >= r.c.Readers {
		return nil
	}
	if e := r.queuedTables.oldest(); e != nil {
		return e
	}

	if e := r.queuedChunks.oldest(); e == nil || r.c.Context.Err() != nil || r.makeRoom(e) {
		return e
	}
	if e := r.awaited(); e == nil || r.makeRoom(e) {
		return e
	}

	// There is no room until a lease ends. The timer does nothing but unlock, which starts what is possible then.
	if e := r.unread.oldest(); e != nil && !r.alarmed {
		r.alarmed = true
		r.c.Clock.AfterFunc(max(e.since+chunkLease, r.displaceFrom)-r.c.Clock.Mono(), func() {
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
	e.err = r.c.Context.Err()
	if e.err == nil {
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

	// The cost may change only while the entry is in no queue, since a queue adds up those of its entries.
	r.move(e, nil)
	e.cost = size + entryBytes
	e.load = nil
	switch {
	case e.err != nil:
		r.move(e, &r.failed)
	case e.chunk > 0:
		r.move(e, &r.unread)
	default:
		r.keepTable(e)
	}
	e.finish()
}

// used notes a read from a chunk, and reports whether the reader seems to go through the partition in order.
func (r *Reader) used(e *entry, toEnd bool) (sequential bool) {
	r.mu.Lock()
	defer r.unlock()

	finished := e.in == &r.unread && toEnd
	if e.in == &r.spent || finished {
		r.move(e, &r.spent)
	}
	if toEnd {
		e.drained = true
		if s := r.entries[e.ends+splitSuffix]; s != nil { // the next reader may be a fast one
			r.move(s, nil)
		}
	}

	sequential = e.reached || toEnd
	e.reached = true
	return sequential
}
