package plog

import (
	"encoding/binary"
	"errors"
	"math"
	"runtime/debug"
	"slices"
	"sort"

	"sekali/batch"
	"sekali/internal/storage/offsetlist"
	"sekali/segment"
)

// chainHead is how much of a header a chain looks at: base offset, length, leader epoch, magic, checksum, attributes
// and last offset delta.
const chainHead = 27

// errChain means that the headers of a read contradict each other or the leader epochs of the log. It names no culprit:
// the segment is verified anew, which finds the damaged batch and reports it.
var errChain = errors.New("plog: batch headers contradict each other")

// suspicious reports whether a read has met offsets or epochs that cannot be right, and that no verification has seen
// yet. A header that makes no sense by itself is left to Log.distrust.
func suspicious(err error) bool {
	if err == nil || damaged(err) {
		return false
	}
	return errors.Is(err, errChain) || errors.Is(err, segment.ErrBase) || errors.Is(err, segment.ErrDelta)
}

// chain checks the headers of consecutive batches as they are read. No checksum covers base offset, length, leader
// epoch and magic, so a client would believe them. Where compaction has left holes, it goes by the segment's list, or
// without one requires that offsets rise. The zero value accepts everything.
type chain struct {
	epochs []epochStart
	holes  int64 // a batch may follow a hole up to this base offset
	from   int64 // the offset that was asked for
	on     bool
	begun  bool

	listed offsetlist.Cursor
	moved  bool // a batch contradicts the list

	// A batch with this base offset and epoch needs no second look if it begins below until.
	next, until int64
	epoch       int32

	// Between two calls of feed.
	skip int64 // bytes that are left of the current batch
	have int   // bytes of the next header that head holds
	head [chainHead]byte
}

// chainFrom begins a chain at the first batch that reaches an offset. The segment is pinned: compaction sets its mark
// before it publishes one.
func (l *Log) chainFrom(s *segment.Segment, from int64) (chain, error) {
	c := chain{epochs: *l.epochs.Load(), holes: l.holes.Load(), from: from, on: true, until: math.MinInt64}
	list, err := l.lists.of(s)
	if list != nil && list.Dense() {
		c.holes = 0
	} else if list != nil {
		c.listed = list.From(from)
	}
	return c, err
}

// step takes the next header, of at least chainHead bytes.
func (c *chain) step(h batch.View) bool {
	if !c.on {
		return true
	}
	c.moved = c.listed.Listed() && !c.listed.Take(h.LastOffset())
	if c.moved {
		return false
	}

	base := h.BaseOffset()
	if !c.begun {
		c.begun, c.next = true, min(base, c.from)
	}
	if !c.leadsTo(base) || h.Magic() != 2 || batchLen(h) < batch.HeaderLen {
		return false
	}

	// Look up the epoch that this offset must have, and how far it reaches.
	if base >= c.until {
		i := sort.Search(len(c.epochs), func(i int) bool { return c.epochs[i].start > base })
		if i == 0 { // the batch begins below the log start, or is older than leader epochs
			c.next = h.LastOffset() + 1
			return true
		}
		c.epoch, c.until = c.epochs[i-1].epoch, math.MaxInt64
		if i < len(c.epochs) {
			c.until = c.epochs[i].start
		}
	}

	c.next = h.LastOffset() + 1
	return h.LeaderEpoch() == c.epoch
}

// leadsTo reports whether a batch with that base offset may come next.
func (c *chain) leadsTo(base int64) bool { return base == c.next || (base > c.next && base <= c.holes) }

// endsAt reports whether all batches were whole and lead to the offset that is known to follow them; -1: none is. Only
// that vouches for the last one.
func (c *chain) endsAt(next int64) bool {
	if !c.begun {
		c.next = c.from
	}
	if !c.on {
		return true
	}

	whole := c.skip == 0 && c.have == 0
	return whole && (next < 0 || (c.leadsTo(next) && !c.listed.Owes(next)))
}

// feed takes the next bytes of the batches, in pieces of any size.
func (c *chain) feed(b []byte) bool {
	for c.on && len(b) > 0 {
		n := min(c.skip, int64(len(b)))
		c.skip -= n
		b = b[n:]
		if c.have == 0 && !c.listed.Listed() {
			b = c.run(b)
		}

		copied := copy(c.head[c.have:], b)
		c.have += copied
		b = b[copied:]
		if c.have < chainHead {
			break
		}

		if !c.step(c.head[:]) {
			return false
		}
		c.have, c.skip = 0, batchLen(c.head[:])-chainHead
	}
	return true
}

// run passes the whole batches at the front of b that need no second look, and returns the rest.
func (c *chain) run(b []byte) []byte {
	next, until := c.next, c.until
	epoch := uint32(c.epoch) //nolint:gosec // compared bit for bit
	for len(b) >= batch.HeaderLen && next < until {
		h := (*[chainHead]byte)(b)
		n := batchLen(h[:])
		if batch.View(h[:]).BaseOffset() != next || binary.BigEndian.Uint32(h[12:]) != epoch || h[16] != 2 ||
			n < batch.HeaderLen || n > int64(len(b)) {
			break
		}
		next += int64(binary.BigEndian.Uint32(h[23:])) + 1
		b = b[n:]
	}
	c.next = next
	return b
}

const (
	// lanesMax is about how many reads from memory a processor has under way at once.
	lanesMax = 16
	// lanesFrom is the least size of batches for lanes. A single walk over smaller ones reads so much of the memory in
	// order that the processor fetches it ahead.
	lanesFrom = 512
)

// lane is a part of some bytes that begins and ends at batch borders.
type lane struct{ pos, end, first, next int64 }

// runLanes is feed for whole batches of one leader epoch, which it walks in lanes that begin at the given positions.
// Each header tells where the next one is, so a single walk waits for the memory at every batch, whereas the lanes wait
// together. With false it has changed nothing, and feed has to decide.
func (c *chain) runLanes(b []byte, borders []int64) bool {
	begun := *c
	if len(b) < batch.HeaderLen || !begun.step(b[:chainHead]) {
		return false
	}

	var all [lanesMax]lane
	lanes, end := all[:len(borders)], int64(len(b))
	for i, pos := range slices.Backward(borders) {
		if pos < 0 || pos > end-batch.HeaderLen {
			return false
		}
		base := batch.View(b[pos:]).BaseOffset()
		lanes[i], end = lane{pos, end, base, base}, pos
	}

	epoch, holes := uint32(begun.epoch), c.holes //nolint:gosec // compared bit for bit

	// Each pass takes one header from every lane, so that their reads from memory overlap.
	for busy := true; busy; {
		busy = false
		for i := range lanes {
			l := &lanes[i]
			if l.end-l.pos < batch.HeaderLen {
				continue
			}
			h := (*[chainHead]byte)(b[l.pos:])
			base, n := batch.View(h[:]).BaseOffset(), batchLen(h[:])
			misplaced := base != l.next && (base < l.next || base > holes)
			if misplaced || binary.BigEndian.Uint32(h[12:]) != epoch || h[16] != 2 || n < batch.HeaderLen {
				return false
			}
			l.pos += n
			l.next = base + int64(binary.BigEndian.Uint32(h[23:])) + 1
			busy = true
		}
	}

	// The lanes must join: each ends at its border and within the epoch, and begins where the one before leads.
	for i, l := range lanes {
		if l.pos != l.end || l.next > begun.until || (i > 0 && !begun.leadsTo(l.first)) {
			return false
		}
		begun.next = l.next
	}
	*c = begun
	return true
}

// feedMapped is feed for the slice of a mapping with which a stretch begins. An I/O error there is a signal.
func (at *stretch) feedMapped(b []byte) bool {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() { _ = recover() }() // the verification that follows reads with pread, and reports the error
	if at.listed.Listed() {
		return at.feed(b)
	}

	var room [lanesMax]int64
	borders := at.s.Approach(at.pos, at.pos+int64(len(b)), room[:0])
	lanesPay := len(borders) > 1 && batchLen(b) >= lanesFrom
	if lanesPay && at.runLanes(b, borders) {
		return true
	}
	return at.feed(b)
}

// batchLen is the size of a whole batch by its length field. A negative length gives more than any segment holds.
func batchLen(h []byte) int64 { return 12 + int64(binary.BigEndian.Uint32(h[8:])) }

// stretch is consecutive batches for a reader, with what their headers are held against.
type stretch struct {
	span
	chain
	start   int64 // pos before Fetch.Read has moved it
	follows int64 // the offset after them; -1: not known
}

// reconsider has a stretch verified whose chain broke while it was being sent. It returns nil if that is sound.
func (l *Log) reconsider(at *stretch) error {
	at.on = false
	if err := l.suspect(at.s); err != nil {
		return err
	}

	pos, err := at.s.Find(at.from)
	if err != nil {
		return err
	}
	sound, err := at.s.Verify(min(pos, at.start), at.to)

	// Verify may stop short of damage without an error. A second call that begins there reports it.
	if err == nil && sound < at.to {
		_, err = at.s.Verify(sound, at.to)
	}

	if err == nil && at.moved {
		// The file is right again, but not what was read from it.
		err = &segment.DamageError{
			Path: l.pathOf(at.s), Pos: at.start, To: at.to, First: at.from, Next: at.s.NextOffset(), Err: segment.ErrBase,
		}
	}
	return err
}

// suspect follows a broken chain. It restores the offsets that it can, and has the segment verified anew.
func (l *Log) suspect(s *segment.Segment) error {
	err := l.lists.restore(s)
	l.doubt(s)
	return err
}

// findTime is Segment.FindTime, but it gives no offset that the neighbouring batches contradict.
func (l *Log) findTime(s *segment.Segment, ms, from int64) (offset, time int64, err error) {
	offset, time, pos, err := s.FindTime(ms, from)
	found := err == nil && offset >= 0
	if suspicious(err) || (found && !l.holds(s, pos, offset)) {
		if err = l.suspect(s); err == nil {
			offset, time, _, err = s.FindTime(ms, from)
		}
	}
	return offset, time, err
}

// holds reports whether the batches around the one at pos agree that it holds an offset.
func (l *Log) holds(s *segment.Segment, pos, offset int64) bool {
	l.mu.Lock()
	size, follows := s.Size(), s.NextOffset()
	l.mu.Unlock()

	c, err := l.chainFrom(s, offset)
	if err != nil {
		return false
	}

	w := l.walk(s, size)
	defer w.close()
	h, next, err := w.header(pos)
	if found, _ := s.Find(offset); found != pos || err != nil || !c.step(h) {
		return false
	}

	if next < size {
		if _, err := s.Verify(next, next+1); err != nil {
			return true // which is known already
		}
		if h, _, err = w.header(next); err != nil {
			return false
		}
		follows = h.BaseOffset()
	}
	return c.endsAt(follows)
}
