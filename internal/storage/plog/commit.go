package plog

import (
	"math"
	"sort"
)

// backlogBytes is how much of a replicated log may be uncommitted before NoAck appends are rejected.
const backlogBytes = 64 << 20

// queueKept is the capacity, in batches, that an empty batchQueue keeps.
const queueKept = 1024

// unknownTime stands for a largest timestamp that has to be read from the batches.
const unknownTime = math.MinInt64

// queuedBatch is what the high watermark needs to pass a batch without reading it.
type queuedBatch struct {
	next  int64 // offset behind it
	peak  int64 // largest timestamp of its segment up to and including it, or unknownTime
	bytes int64
}

// batchQueue is the batches between the high watermark and the end, in order.
type batchQueue struct {
	list  []queuedBatch // from head on
	head  int
	bytes int64
}

func (q *batchQueue) push(b queuedBatch) {
	// The space of popped batches is reused once it is over half of a full list.
	if len(q.list) == cap(q.list) && q.head > len(q.list)/2 {
		q.list, q.head = q.list[:copy(q.list, q.list[q.head:])], 0
	}
	q.list = append(q.list, b)
	q.bytes += b.bytes
}

// below returns the batches that lie wholly below an offset.
func (q *batchQueue) below(offset int64) []queuedBatch {
	list := q.list[q.head:]
	return list[:sort.Search(len(list), func(i int) bool { return list[i].next > offset })]
}

// pop removes the first n batches.
func (q *batchQueue) pop(n int) {
	for _, b := range q.list[q.head : q.head+n] {
		q.bytes -= b.bytes
	}
	q.head += n
	if q.head < len(q.list) {
		return
	}

	q.list, q.head = q.list[:0], 0
	if cap(q.list) > queueKept {
		q.list = nil
	}
}

// keep removes all but the first n batches, and returns the bytes of those it removed.
func (q *batchQueue) keep(n int) (removed int64) {
	for _, b := range q.list[q.head+n:] {
		removed += b.bytes
	}
	q.list = q.list[:q.head+n]
	q.bytes -= removed
	return removed
}

// Commit reports that everything below high is committed, as the leader or a follower of an epoch knows it; under any
// other epoch it is ignored. The high watermark rises to the last batch border at or below both high and the durable
// end, and the waiters up to there are fired before Commit returns.
//
// A follower reaches the rest with its later flushes. A leader does not, and must call again: a replica that has joined
// the in-sync set by then must be counted too (R2).
func (l *Log) Commit(epoch int32, high int64) {
	if l.rep == nil {
		return
	}

	l.mu.Lock()
	defer l.unlock()
	switch role := l.rep.role.Load(); {
	case l.down.Load() != nil:
	case role.leads(epoch):
		l.advance(high)
	case role.follows(epoch):
		l.rep.leaderHigh = max(l.rep.leaderHigh, min(high, l.end.Load()))
		l.advance(l.rep.leaderHigh)
	}
}

// advance moves the high watermark over the durable batches below an offset; under mu. Between two segments it always
// lies at the beginning of the second: the first may be compacted or removed from then on.
func (l *Log) advance(offset int64) {
	old, _, _ := l.lim.get()
	passed := l.rep.uncommitted.below(min(offset, l.durable))
	high, top := old, l.top
	for _, b := range passed {
		high.offset = b.next
		high.pos += b.bytes
		top.time = b.peak
	}

	// If the watermark has entered another segment, only the passed batches of that segment count towards its position.
	if base := l.segs[l.view.Load().floor(high.offset)].ID().Base; base != high.base {
		high.base, high.pos = base, 0
		for i := len(passed) - 1; i >= 0 && passed[i].next > base; i-- {
			high.pos += passed[i].bytes
		}
		if high.pos == 0 {
			top.time = -1
		}
	}

	if high != old {
		l.rep.uncommitted.pop(len(passed))
		l.top = top
		l.raise(high)
	}
}

// enqueue notes a batch of n bytes that was written at the end and is not published yet; under mu.
func (l *Log) enqueue(n, last int64) {
	if role := l.rep.role.Load(); role.Leader && role.Start == l.end.Load() {
		l.follow(role.Epoch, role.Start)
	}
	l.rep.uncommitted.push(queuedBatch{next: last + 1, peak: l.tail.time, bytes: n})
}

// AfterCommitted fires w once everything below end is committed while the log leads an epoch: the one in which the
// batch was appended, or recognised as a duplicate (AppendOut.Epoch). Under any other role it fires with ErrDeposed,
// whatever the high watermark is, for the offsets may hold other batches by now. On a log that is not replicated it is
// AfterDurable.
func (l *Log) AfterCommitted(epoch int32, end int64, w *Waiter) {
	if l.rep == nil {
		l.AfterDurable(end, w)
		return
	}

	l.mu.Lock()
	err := l.Err()
	if err == nil && !l.rep.role.Load().leads(epoch) {
		err = ErrDeposed
	}
	if err != nil || l.lim.high.Load() >= end {
		l.mu.Unlock()
		w.fire(err)
		return
	}

	l.arm(&l.waiting, end, w)
	l.o.Load.Waiting.Add(1)
	l.mu.Unlock()
}

// Position is where a log stands at one moment: Start <= High <= End, and on a replicated log High <= Durable <= End.
type Position struct {
	Start, High, Durable, End int64
	LastEpoch                 int32 // of the last batch; -1: there is none at or above Start
	Uncommitted               int64 // bytes between High and End of a replicated log
}

// Position returns where the log stands, once no truncation is under way.
func (l *Log) Position() Position {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := Position{LastEpoch: noEpoch}
	if r := l.rep; r != nil {
		for r.cutting {
			r.idle.Wait()
		}
		p.Uncommitted = r.uncommitted.bytes
	}

	p.Start, p.High = l.lim.start.Load(), l.lim.high.Load()
	p.Durable, p.End = l.durable, l.end.Load()
	if p.End > p.Start {
		p.LastEpoch = l.EpochAt(p.End - 1)
	}
	return p
}

// Durable returns the offset below which everything is flushed here.
func (l *Log) Durable() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.durable
}

// markLimit is the highest offset that a mark may name: the durable end, and on a replicated log no more than the high
// watermark (R9); under mu.
func (l *Log) markLimit() int64 {
	if l.rep != nil {
		return l.lim.high.Load()
	}
	return l.durable
}

// queueRecovered queues the batches that Open found above the marks, and returns the high watermark. That is moved to
// the end of its batch if a log start has put it inside one: batches are committed whole.
func (l *Log) queueRecovered(high spot) (spot, error) {
	from := high
	for _, s := range l.segs[l.view.Load().floor(from.base):] {
		pos := int64(0)
		if s.ID().Base == from.base {
			pos = from.pos
		}
		w := l.walk(s, s.Size())
		for pos < w.end {
			h, next, err := w.header(pos)
			if err != nil {
				w.close()
				return spot{}, err
			}
			if end := h.LastOffset() + 1; h.BaseOffset() < high.offset {
				high.offset, high.pos = end, next
			} else {
				l.rep.uncommitted.push(queuedBatch{next: end, peak: l.peakBelow(end), bytes: next - pos})
			}
			pos = next
		}
		w.close()
	}

	if base := l.segs[l.view.Load().floor(high.offset)].ID().Base; base != high.base {
		high.base, high.pos = base, 0
	}
	return high, nil
}

// peakBelow is the largest timestamp below a batch border in the segment that holds the border, if that can be told
// without reading batches, else unknownTime.
func (l *Log) peakBelow(offset int64) int64 {
	s := l.segs[l.view.Load().floor(offset)]
	if s.ID().Base == offset {
		return -1
	}
	if ms, holder := s.MaxTime(); holder < offset {
		return ms
	}
	return unknownTime
}

// committedSnapshot is the newest producer snapshot at or below both an offset and the high watermark, -1 if there is
// none; chore is held.
func (l *Log) committedSnapshot(offset int64) int64 {
	offset = min(offset, l.lim.high.Load())
	if n := sort.Search(len(l.ck.files), func(i int) bool { return l.ck.files[i] > offset }); n > 0 {
		return l.ck.files[n-1]
	}
	return -1
}

// finishUncommitted is the clean stop of a log whose tail is flushed but not committed. The marks stay at or below the
// high watermark, so that the next start finds the tail as a tail.
func (l *Log) finishUncommitted(high int64) error {
	if err := l.writeSnapshot(); err != nil {
		return err
	}
	if err := l.vouch(); err != nil {
		return err
	}
	return l.persist(MarkDurable, high)
}
