package front

import (
	"cmp"
	"context"
	"errors"

	"sekali/batch"
)

const (
	// bundleBytesMax ends a bundle over many partitions, so that the next can fill while it is stored.
	bundleBytesMax = 4 << 20
	// partMemory and pieceMemory are what a batch of a bundle, and a call's piece of it, take beyond their records.
	partMemory, pieceMemory = 1 << openShiftMin, 48
)

// bundle is calls of an Appender that are sent together, with one open batch for each partition.
type bundle struct {
	to          *route
	parts       []*part
	byPartition map[int32]int32 // the place in parts
	pieces      []piece         // in the order of the calls
	indexes     map[int][]int   // by piece, for calls that were planned: its records in the call
	bytes       int             // of its records
	memory      int

	expected, expecting int // the first batches, so many, begin with room for so many bytes

	alone map[int]*part // by piece, after its batch was rejected: what became of it
	done  chan struct{} // closed when every piece has its outcome
}

// piece is the records of one call in one batch. It has no pointer, since a bundle has thousands.
type piece struct {
	seat
	part  int32
	opens bool // it is the first of its call
	ids   bool
}

// Pending is a queued call.
type Pending struct {
	bundle   *bundle
	from, to int32 // its pieces
	records  int32
}

// newBundle begins a bundle behind one that is full, or nil. It expects as much as that has got, so that its batches
// are not copied as they grow.
func newBundle(to *route, full *bundle) *bundle {
	b := &bundle{to: to, byPartition: map[int32]int32{}, done: make(chan struct{})}
	if full != nil && len(full.parts) > 0 {
		b.pieces = make([]piece, 0, len(full.pieces))
		b.expected = min(full.bytes/len(full.parts), splitBytes-batch.HeaderLen)
		b.expecting = len(full.parts)
	}
	return b
}

// takes reports whether a call that was divided by a route has room in the bundle.
func (b *bundle) takes(to *route, portions []portion) bool {
	if b.memory >= bundleBytesMax {
		return false
	}
	if to != b.to && to.Dedup != b.to.Dedup {
		return false
	}

	for i := range portions {
		n, found := b.find(portions[i].partition)
		if found && !b.parts[n].open.takes(to, &portions[i]) {
			return false
		}
	}
	return true
}

func (b *bundle) find(partition int32) (n int32, found bool) {
	if len(b.parts) == 1 { // faster than the map
		return 0, b.parts[0].partition == partition
	}
	n, found = b.byPartition[partition]
	return n, found
}

func (b *bundle) add(records []Record, portions []portion, now int64) Pending {
	from := len(b.pieces)
	for i := range portions {
		s := &portions[i]
		n, found := b.find(s.partition)
		if !found {
			n = b.addPart(s.partition)
		}

		if s.indexes != nil {
			b.indexes = setIn(b.indexes, len(b.pieces), s.indexes)
		}

		p := b.parts[n]
		before := p.open.builder.Len()
		first := p.add(b.to, records, s, now)
		grown := p.open.builder.Len() - before
		b.bytes += grown
		b.memory += grown + pieceMemory + 8*len(s.indexes)
		b.pieces = append(b.pieces, piece{seat{first, s.count}, n, i == 0, s.ids})
	}
	return Pending{b, int32(from), int32(len(b.pieces)), int32(len(records))}
}

func (b *bundle) addPart(partition int32) (n int32) {
	p := &part{partition: partition}
	if len(b.parts) < b.expecting {
		p.open.reserve(b.expected)
	}

	n = int32(len(b.parts))
	b.byPartition[partition] = n
	b.parts = append(b.parts, p)
	b.memory += partMemory
	return n
}

func setIn[V any](m map[int]V, key int, value V) map[int]V {
	if m == nil {
		m = map[int]V{}
	}
	m[key] = value
	return m
}

// outcome returns the batch in which a piece was sent last, and its seat there.
func (b *bundle) outcome(i int) (*part, seat) {
	if p := b.alone[i]; p != nil {
		return p, seat{0, b.pieces[i].count}
	}
	return b.parts[b.pieces[i].part], b.pieces[i].seat
}

// separate gives each piece of a rejected batch a batch of its own.
func (b *bundle) separate(rejected int32) {
	var own []*part
	var ends []int32
	for i, piece := range b.pieces {
		if piece.part == rejected {
			p := &part{partition: b.parts[rejected].partition, indexes: b.indexes[i], ids: piece.ids}
			b.alone = setIn(b.alone, i, p)
			own = append(own, p)
			ends = append(ends, piece.first+piece.count)
		}
	}

	b.parts[rejected].open.deal(func(n int32) *openBatch {
		if n == ends[0] {
			own, ends = own[1:], ends[1:]
		}
		return &own[0].open
	})
}

// Done is closed when the call has its outcome.
func (p Pending) Done() <-chan struct{} { return p.bundle.done }

// Topic is where the call's records go.
func (p Pending) Topic() string { return p.bundle.to.Name }

// Records is how many the call has.
func (p Pending) Records() int { return int(p.records) }

// Wait returns what Caller.Append would, once the call has its outcome. If ctx ends first, the call goes on.
func (p Pending) Wait(ctx context.Context) ([]Result, error) {
	b := p.bundle
	if !awaitClosed(ctx, b.done) {
		return nil, stillQueued(ctx)
	}

	results := make([]Result, p.records)
	var first *Error
	for i := int(p.from); i < int(p.to); i++ {
		sent, at := b.outcome(i)
		err := sent.failure()
		sent.fill(results, b.to.Name, at, b.indexes[i], err)
		first = cmp.Or(first, err)
	}
	return results, first.orNil()
}

func stillQueued(ctx context.Context) *Error {
	return &Error{Kind: ErrUnknownOutcome, Message: "the append is still queued; wait again, and do not repeat it",
		Cause: ctx.Err()}
}

// bundleSender stores consecutive bundles of an Appender with one producer.
type bundleSender struct {
	Caller
	ctx     context.Context
	failed  *Error // see Appender.failed
	dropped int64  // records of the last bundle that have failed because the client or ctx has ended

	lent    *loan[producer]
	refused *Error // why there is no loan
}

// begin borrows the producer. The own node gets all bundles at once, as far as it takes them, so that one is written
// while the one before is flushed.
func (s *bundleSender) begin(bundles []*bundle) {
	if s.failed != nil {
		return
	}
	s.lent, s.refused = s.c.producers.borrow(s.ctx, s.c)

	topic := s.direct(s.ctx, bundles[0].to.Name)
	if s.lent == nil || s.lent.item == nil || topic == nil {
		return
	}
	for _, b := range bundles {
		if !s.sendingOpen(b.to).writeDirect(topic, s.lent.item, b.parts, false) {
			return
		}
	}
}

func (s *bundleSender) end() {
	if s.lent != nil {
		s.c.producers.giveBack(s.lent)
	}
}

// store gives every call of a bundle its outcome.
func (s *bundleSender) store(b *bundle) {
	s.dropped = 0
	s.attempt(b.to, b.parts)

	// A shared batch that is surely not stored is taken apart, so that no call fails for another's records.
	sound := true
	for n, p := range b.parts {
		sound = sound && p.err == nil
		if p.needsOwnAttempts() && s.sends() {
			b.separate(int32(n))
		}
		p.hideRejection()
		p.release()
	}

	// After a failure the calls are settled one by one, in their order. Pieces from to to-1 are those of one call.
	for from := 0; !sound && from < len(b.pieces); {
		to := from + 1
		for to < len(b.pieces) && !b.pieces[to].opens {
			to++
		}
		s.storeCall(b, from, to)
		from = to
	}
}

func (s *bundleSender) sends() bool { return s.failed == nil && s.refused == nil }

// attempt delivers parts, unless an earlier call has failed.
func (s *bundleSender) attempt(to *route, parts []*part) {
	if s.sends() {
		s.sendingOpen(to, parts...).storeAs(s.ctx, s.lent)
		return
	}

	// A batch that was written behind a failed one is not awaited, so that no call succeeds after one that has failed.
	for _, p := range parts {
		switch {
		case p.uncertain:
			p.err = &Error{Kind: ErrUnavailable, Message: "an earlier append has failed", Cause: s.failed.behind().Cause}
		case s.failed != nil:
			p.err = s.failed.behind()
		default:
			p.err = s.refused
		}
	}
}

// storeCall sends those pieces of a call that go alone, and notes the call's failure.
func (s *bundleSender) storeCall(b *bundle, from, to int) {
	var own []*part
	for i := from; i < to; i++ {
		if p := b.alone[i]; p != nil {
			own = append(own, p)
		}
	}
	if own != nil {
		s.attempt(b.to, own)
	}
	for _, p := range own {
		p.release()
	}

	for i := from; i < to; i++ {
		sent, at := b.outcome(i)
		err := sent.failure()
		if err == nil {
			continue
		}

		s.failed = cmp.Or(s.failed, err)
		if sent.uncertain && !s.failed.is(ErrUnknownOutcome) {
			s.failed = s.failed.unknown("the results of the calls tell which records may be stored")
		}
		if errors.Is(err, ErrClosed) || s.ctx.Err() != nil {
			s.dropped += int64(at.count)
		}
	}
}
