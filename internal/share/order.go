package share

import (
	"cmp"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// This file has the rules of an ordered queue (Q12).
//
// The records that *hold* a key form its line, by offset. It is a record's *turn* when it is the first of its line, and
// no other record of that line is with a worker. Grant delivers a record only in its turn, and sets the others aside.
//
//	holdsKey  which records are in a line
//	isTurn    which of them may be delivered
//	horizon   below which offset the lines are complete, and so can be trusted
//
// Keys are not stored. The leader outlines them, and after a load, a move of the queue or a change of leader the lines
// are rebuilt from the log. Until a record's key is known, no later record is delivered.

// LookAhead is how many records of a partition may wait behind their keys before the queue reads no further.
const LookAhead = 1 << 17

// tightLookAhead takes its place while the node is short of memory for keys or for groups. Otherwise a backlog with few
// keys, in some dozens of partitions, would take gigabytes.
const tightLookAhead = 1 << 10

// KeyHash stands for a record's key. Two keys with the same hash share a line, which only makes them wait longer.
type KeyHash uint64

const (
	// NoKey is the KeyHash of a record without a key, which is in no line.
	NoKey KeyHash = 0
	// lostKey is that of a record which was deleted while a worker had it, before its key was read. It may be any key.
	lostKey KeyHash = math.MaxUint64
)

// HashOf returns the KeyHash of a record's key, which is nil if it has none.
func HashOf(key []byte) KeyHash {
	if key == nil {
		return NoKey
	}
	return min(max(KeyHash(xxhash.Sum64(key)), NoKey+1), lostKey-1)
}

// RecordKey is the key of the record at an offset.
type RecordKey struct {
	Offset int64
	Key    KeyHash
}

// SplitKey is a record whose key an ordered queue has also met in another partition.
type SplitKey struct {
	Offset         int64
	OtherPartition int32
	OtherOffset    int64
}

// PartitionerAdvice is the remedy for a SplitKey.
const PartitionerAdvice = "all producers must hash keys with murmur2, as Java, franz-go and sekali do; librdkafka " +
	"(Python, .NET, kcat) needs partitioner=murmur2_random, and docs/queue-reference.md names what other clients need"

// LettersHold reports whether a record that was given up holds its key until it is redriven or dismissed.
func (s *Settings) LettersHold() bool { return s.Ordered && !s.PassLetters }

// order is the lines of a partition. Every record that holds a key is in places or in unread.
type order struct {
	lettersHold bool
	lines       map[KeyHash]*line
	places      map[int64]place // by offset
	unread      spanSet         // the offsets whose keys the leader has yet to tell
	ready       spanSet         // the held records whose turn may have come
	touched     []Span          // the records whose state has changed since the last review
	logStart    int64
	lookAhead   int
	starved     bool // the last grant has asked for more keys
	rebuilt     bool // it has had the keys of all unfinished records, or as many as the look-ahead allows
}

// line is the records that hold one key.
type line struct {
	offsets []int64 // ascending
	working int     // how many of them are with a worker
}

// place is what the order knows of a record in a line.
type place struct {
	key     KeyHash
	working bool
	batch   Batch // saves an outline when its turn comes; zero if the batch has a NotBeforeHeader
}

// working reports whether a worker has the run, or a transaction that may yet accept it.
func (r *run) working() bool {
	claimedReject := r.state == rejected && r.claims > 0
	return r.state == acquired || claimedReject
}

// scheduled reports whether an available run waits for the time in its NotBeforeHeader.
func (r *run) scheduled() bool { return r.Count == 0 && r.due != 0 }

// holdsKey reports whether later records with the same key wait for a run.
func (o *order) holdsKey(r *run) bool {
	switch {
	case r.state == done:
		return false
	case r.state != available: // locked, claimed or dead
		return true
	case r.due >= Parked:
		return o.lettersHold
	default:
		return !r.scheduled()
	}
}

// isTurn reports whether the available record at an offset below the horizon may be delivered.
//
// A later record can be with a worker if this one was scheduled or is redriven. Then this one waits for it, so that no
// two workers have the same key.
func (o *order) isTurn(offset int64) bool {
	at, lined := o.places[offset]
	if !lined {
		return true
	}

	l := o.lines[at.key]
	return l.offsets[0] == offset && l.working == 0
}

// horizon is the offset below which Grant may deliver.
func (p *Partition) horizon() int64 {
	if p.order == nil {
		return OffsetMax
	}

	// The unknown key of a record that a worker has may be any key, so nothing is delivered meanwhile.
	next, working := p.nextUnread()
	if working || p.order.lines[lostKey] != nil {
		return 0
	}
	return next
}

// nextUnread returns the offset whose key is needed first, and whether a worker has that record.
func (p *Partition) nextUnread() (offset int64, working bool) {
	lowest, found := p.order.unread.from(0)
	if !found {
		return OffsetMax, false
	}

	for i := p.runs.search(lowest.First); i < len(p.runs); i++ {
		if r := &p.runs[i]; r.working() {
			for w := range p.order.unread.within(r.Span) {
				return w.First, true
			}
		}
	}
	return lowest.First, false
}

// atHorizon is the outcome of a grant that has found nothing more below the horizon.
func (p *Partition) atHorizon(horizon int64) Outcome {
	o := p.order
	_, workerUnread := p.nextUnread()
	_, readyBeyond := o.ready.from(horizon)

	// A record that waits only for the horizon may be the one whose end makes room, so no limit applies to it.
	needed := workerUnread || readyBeyond || p.available(horizon).First < p.end
	hasRoom := p.end >= horizon && !p.blocked && !o.full()

	o.starved = o.lines[lostKey] == nil && (needed || hasRoom)
	if o.starved {
		return Starved
	}
	return Drained
}

// full reports whether the look-ahead is used up.
func (o *order) full() bool { return o.blocked() >= o.lookAhead }

// blocked counts the records that are not the first of their lines.
func (o *order) blocked() int { return len(o.places) - len(o.lines) }

// wantedKeys corrects the result of Wanted for an ordered queue.
func (p *Partition) wantedKeys(next, ahead int64) (int64, int64) {
	o := p.order
	if o == nil {
		return next, ahead
	}

	unread, working := p.nextUnread()
	switch {
	case next < unread && !working: // the outline is needed before the key is
	case o.full() && !o.starved:
		next = -1
	default:
		next = unread
	}
	return next, ahead + o.ready.records
}

// followOrder begins a grant. It starts, ends or rebuilds the lines as the settings say, and brings them up to date.
func (p *Partition) followOrder(set *Settings) {
	p.dropStaleOrder(set)
	if !set.Ordered {
		return
	}
	if p.order == nil {
		p.order = p.newOrder(set)
	}

	p.order.starved = false
	p.order.followMemory(set)
	p.review()
}

func (o *order) followMemory(set *Settings) {
	switch {
	case o == nil:
	case set.Tight:
		o.lookAhead = tightLookAhead
	default:
		o.lookAhead = LookAhead
	}
}

// dropStaleOrder forgets lines that were formed under other settings.
func (p *Partition) dropStaleOrder(set *Settings) {
	if p.order != nil && (!set.Ordered || p.order.lettersHold != set.LettersHold()) {
		p.order = nil
		p.effects.Freed = true
	}
}

// newOrder returns an order that knows no key.
func (p *Partition) newOrder(set *Settings) *order {
	o := &order{lettersHold: set.LettersHold()}
	for _, r := range p.runs.overlaid(p.shelf.runs(everything)).overlaid(p.held.runs(everything)) {
		if o.holdsKey(&r) {
			o.unread.addOffsets(r.Span)
		}
	}

	o.unread.addOffsets(Span{First: p.end, Last: OffsetMax - 1})
	return o
}

// inTurn returns the first offsets of an available span that are alike in whether it is their turn, and reports that.
// Of those in turn it returns at most so many.
func (o *order) inTurn(s Span, most int64) (_ Span, turn bool) {
	if o == nil {
		return s, true
	}

	turn = o.isTurn(s.First)
	if turn {
		s.Last = min(s.Last, s.First+most-1)
	}

	for offset := s.First + 1; offset <= s.Last; offset++ {
		if o.isTurn(offset) != turn {
			s.Last = offset - 1
		}
	}
	return s, turn
}

// callReady returns the next held records to the runs, if their turn has come and no available one lies before them.
// Taking them as they are needed keeps the runs few. room is that of the window, and the result is what they use of it.
func (p *Partition) callReady(from, room int64) (used int64) {
	ready := &p.held.spanSet // the queue is not ordered any more
	if p.order != nil {
		ready = &p.order.ready
	}

	next, found := ready.from(from)
	if !found || next.First > p.available(from).First {
		return 0
	}
	if room <= 0 {
		p.blocked = true
		return 0
	}

	w, _ := p.held.from(next.First)
	w.Last = min(w.Last, next.Last, w.First+min(room, readyMin)-1)
	p.unhold(w.Span)
	p.recallBatches(w.Span)
	return w.delivered()
}

// recallBatches gives the outline the batches that the order knows of a span.
func (p *Partition) recallBatches(s Span) {
	for offset := s.First; p.order != nil && offset <= s.Last; offset++ {
		if _, known := p.batchAt(offset); known {
			continue
		}
		if b := p.order.places[offset].batch; b.Bytes > 0 {
			p.Learn(Outline{From: b.First, To: b.Last + 1, Committed: p.committed, Batches: []Batch{b}})
		}
	}
}

// ripenInOrder takes every record that is due from the shelf, since a scheduled one holds its key from now on.
func (p *Partition) ripenInOrder(set *Settings) {
	for p.shelf.due() <= set.Wall {
		e := p.shelf.take(UnfinishedMax)
		p.held.put(ripeRunOf(e.Waiting))
		p.effects.Changed = true

		if e.Count == 0 {
			p.order.joins(e.Span)
		} else {
			p.order.ready.addOffsets(e.Span)
		}
	}
}

// joins notes that records which held no key begin to do so.
func (o *order) joins(s Span) {
	if o != nil {
		o.unread.addOffsets(s)
	}
}

// redriven notes that records which were given up are available again.
func (o *order) redriven(again runs) {
	for i := 0; o != nil && !o.lettersHold && i < len(again); i++ {
		o.joins(again[i].Span)
	}
}

// touch notes that the state of records among the runs has changed. They must stay there until the next review, unless
// they are done.
func (o *order) touch(s Span) {
	if o != nil {
		o.touched = append(o.touched, s)
	}
}

// trimOrder begins a Trim. The records below the log start hold no key, except while a worker has them.
func (p *Partition) trimOrder(logStart int64) {
	gone := Span{Last: logStart - 1}
	p.unhold(gone)
	if p.order == nil || logStart <= p.order.logStart {
		return
	}

	p.order.logStart = logStart
	p.lineUp(gone, nil)
	p.order.touch(gone)
}

// lineUp takes the keys of all records in a span, ascending, and puts those that were unread into their lines.
func (p *Partition) lineUp(span Span, keys []RecordKey) {
	o := p.order
	if o == nil {
		return
	}
	p.review()

	for s := range o.unread.within(span) {
		o.unread.remove(s.Span)
		for w := range p.held.within(s.Span) {
			o.ready.addOffsets(w.Span)
		}

		from, _ := searchKeys(keys, s.First)
		to, _ := searchKeys(keys, s.Last+1)
		for _, k := range keys[from:max(from, to)] {
			p.enter(k)
		}

		p.enterLost(s.Span, keys)
	}
}

func searchKeys(keys []RecordKey, offset int64) (index int, found bool) {
	byOffset := func(k RecordKey, offset int64) int { return cmp.Compare(k.Offset, offset) }
	return slices.BinarySearchFunc(keys, offset, byOffset)
}

// enterLost lines up the records of a span that are with a worker, and that the log does not have any more.
func (p *Partition) enterLost(s Span, keys []RecordKey) {
	found, _ := p.runs.overlapping(s)
	for _, r := range found {
		for offset := max(r.First, s.First); r.working() && offset <= min(r.Last, s.Last); offset++ {
			if _, exists := searchKeys(keys, offset); !exists {
				p.enter(RecordKey{offset, lostKey})
			}
		}
	}
}

// enter puts a record into its line. A scheduled one that Grant has not reached yet leaves it again when it does.
func (p *Partition) enter(k RecordKey) {
	o := p.order
	if _, lined := o.places[k.Offset]; lined || k.Key == NoKey {
		return
	}
	if o.places == nil {
		o.places, o.lines = map[int64]place{}, map[KeyHash]*line{}
	}

	l := o.lines[k.Key]
	if l == nil {
		l = &line{}
		o.lines[k.Key] = l
	}
	index, _ := slices.BinarySearch(l.offsets, k.Offset)
	l.offsets = slices.Insert(l.offsets, index, k.Offset)

	at := place{key: k.Key, batch: p.untimedBatch(k.Offset)}
	if r := p.runs.at(k.Offset); r != nil && r.working() {
		at.working = true
		l.working++
	}
	o.places[k.Offset] = at

	if index > 0 { // an earlier record has its key, so it is not its turn
		o.ready.remove(Span{First: k.Offset, Last: k.Offset})
	}
}

// untimedBatch returns the batch of an offset, unless one of its records has a time, which only an outline can tell.
func (p *Partition) untimedBatch(offset int64) Batch {
	b, _ := p.batchAt(offset)
	if i := p.timed(b.First); i < len(p.times) && p.times[i].First <= b.Last {
		return Batch{}
	}
	return b
}

// review applies the changes of the touched records to their lines.
func (p *Partition) review() {
	o := p.order
	if o == nil {
		return
	}

	for _, s := range o.touched {
		p.reviewUnread(s)
		for _, offset := range o.lined(s) {
			p.reviewPlace(offset)
		}
	}
	o.touched = o.touched[:0]

	if len(o.places) == 0 { // a map does not shrink
		o.places, o.lines = nil, nil
	}
}

// reviewUnread forgets the unread records of a touched span that hold no key now.
func (p *Partition) reviewUnread(s Span) {
	o := p.order
	for w := range o.unread.within(s) {
		o.unread.remove(w.Span)

		found, _ := p.runs.overlapping(w.Span)
		for _, r := range found {
			if o.holdsKey(&r) {
				o.unread.addOffsets(Span{First: max(r.First, w.First), Last: min(r.Last, w.Last)})
			}
		}
	}
}

// lined returns the offsets of a span that are in a line, ascending.
func (o *order) lined(s Span) (offsets []int64) {
	// Walk whichever is smaller, the span or the map.
	if s.Len() <= int64(len(o.places)) {
		for offset := s.First; offset <= s.Last; offset++ {
			if _, lined := o.places[offset]; lined {
				offsets = append(offsets, offset)
			}
		}
		return offsets
	}

	for offset := range o.places {
		if s.First <= offset && offset <= s.Last {
			offsets = append(offsets, offset)
		}
	}
	slices.Sort(offsets)
	return offsets
}

// reviewPlace applies the change of one record to its line, and calls the first of the line if its turn has come.
func (p *Partition) reviewPlace(offset int64) {
	o := p.order
	at, r := o.places[offset], p.runs.at(offset)
	l := o.lines[at.key]

	if at.working {
		l.working--
	}
	at.working = r != nil && r.working()
	if at.working {
		l.working++
	}

	// No load could read the key of a deleted record again, so it does not hold one before a load either.
	deleted := offset < o.logStart || at.key == lostKey
	holds := at.working || (r != nil && !deleted && o.holdsKey(r))
	if holds {
		o.places[offset] = at
	} else {
		o.leave(offset, at.key)
		p.effects.Freed = p.effects.Freed || len(l.offsets) > 0 || at.key == lostKey
	}

	if len(l.offsets) == 0 || l.working > 0 {
		return
	}
	if first := (Span{First: l.offsets[0], Last: l.offsets[0]}); p.held.has(first) {
		o.ready.addOffsets(first)
		p.effects.Freed = true
	}
}

// leave takes a record out of its line.
func (o *order) leave(offset int64, key KeyHash) {
	l := o.lines[key]
	if index, _ := slices.BinarySearch(l.offsets, offset); index == 0 {
		l.offsets = l.offsets[1:]
	} else {
		l.offsets = slices.Delete(l.offsets, index, index+1)
	}

	delete(o.places, offset)
	if len(l.offsets) == 0 {
		delete(o.lines, key)
	}
}

// weight is about how many bytes the order takes.
func (o *order) weight() int {
	if o == nil {
		return 0
	}
	return 96*len(o.places) + 80*len(o.lines) + o.unread.weight() + o.ready.weight()
}
