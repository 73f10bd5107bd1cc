package patch

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"os"
	"sort"
	"syscall"

	"sekali/batch"
	"sekali/index"
	"sekali/internal/vfs"
	"sekali/segment"
)

const (
	sectorLen = 4096    // what a disk gives back, or does not, as a whole
	searchLen = 1 << 18 // bytes searched for a header at a time

	// The fields of a header that its checksum does not cover.
	posLength, posEpoch, posMagic, posCovered = 8, 12, 16, 21

	// chainLen is how many headers must continue one that a search has found: a record may hold batches as its value.
	chainLen = 16
	// searchFactor bounds the bytes whose checksum a search computes, in multiples of the size of the file.
	searchFactor = 4
)

// lenient is a file that reads as zeros behind its end, and where the disk does not give it back.
type lenient struct {
	vfs.File
	failed error // of a read that says nothing about the bytes
}

// ReadAt implements io.ReaderAt. It always fills p.
func (f *lenient) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(p, at)
	clear(p[n:])

	// EIO fails a whole read for one bad sector. A read that spans several is repeated sector by sector, so that only the
	// bad ones read as zeros. room is what is left of the first sector.
	switch room := int(sectorLen - at%sectorLen); {
	case err == nil || errors.Is(err, io.EOF):
	case !errors.Is(err, syscall.EIO):
		f.failed = err
	case len(p) > room:
		for done := 0; done < len(p); done, room = done+room, sectorLen {
			_, _ = f.ReadAt(p[done:min(done+room, len(p))], at+int64(done))
		}
	}
	return len(p), nil
}

func (f *lenient) bytes(pos, n int64) batch.View {
	b := make([]byte, n)
	_, _ = f.ReadAt(b, pos)
	return b
}

// lengthOf is the size of a batch by its length field, of any value.
func lengthOf(h batch.View) int64 {
	return posEpoch + int64(int32(binary.BigEndian.Uint32(h[posLength:])))
}

// scanner reads the batches of one file and goes around those that are damaged.
type scanner struct {
	c          *Files
	f          *lenient
	r          *segment.Reader
	base, size int64
	end        int64 // the offset that the file has to reach
	last       bool  // it may hold more, which is not committed
	holes      int64
	doubted    int64 // the batch that holds this offset counts as damaged
	filled     bool  // a range was given up here, so bytes may be left that stand for no offset
	budget     int64
	index      []byte // the offset index, during a search

	unproven batch.View // the header of the latest batch behind a gap whose base offset nothing confirms
}

// scan opens the first size bytes of a file, or all with -1.
func (c *Files) scan(base, end, size int64) (*scanner, error) {
	f, err := c.FS.OpenFile(c.path(base, segment.LogSuffix), os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}

	whole := size < 0
	if whole {
		size, err = f.Size()
		if err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}

	s := &scanner{c: c, f: &lenient{File: f}, base: base, size: size, end: end, holes: c.holes().Below, doubted: -1,
		budget: searchFactor * size}
	s.r = segment.NewReader(s.f, base, size)
	s.r.Holes = s.holes
	s.r.Epoch = -1
	s.r.Ahead = whole
	return s, nil
}

// scanAt opens all of the file bases[i]. It has to reach the next file's base, or as the last one the high watermark.
func (c *Files) scanAt(bases []int64, i int) (*scanner, error) {
	if i+1 < len(bases) {
		return c.scan(bases[i], bases[i+1], -1)
	}
	s, err := c.scan(bases[i], c.High, -1)
	if err == nil {
		s.last = true
	}
	return s, err
}

func (s *scanner) close() error { return errors.Join(s.f.failed, s.f.Close()) }

// seek moves to an indexed batch below an offset, if the index names one correctly.
func (s *scanner) seek(offset int64) {
	b, err := vfs.ReadFile(s.c.FS, s.c.path(s.base, segment.IndexSuffix))
	for i := len(b)/index.OffsetEntryLen - 1; i >= 0 && err == nil; i-- {
		if last, pos := index.OffsetAt(b, i, s.base); last < offset {
			if h := s.soundAt(pos); h != nil && h.LastOffset() == last {
				s.r.Pos, s.r.Next = pos, h.BaseOffset()
				return
			}
		}
	}
}

// soundAt returns the header at a position if a batch with a right checksum lies there.
func (s *scanner) soundAt(pos int64) batch.View {
	if pos < 0 || pos >= s.size {
		return nil
	}

	r := segment.NewReader(s.f, s.base, s.size)
	r.Pos = pos
	r.Holes = math.MaxInt64
	r.Epoch = -1
	h, _ := r.Skip()
	return h
}

func (s *scanner) gaps() (all []*Gap, err error) {
	for {
		g, err := s.walk(func(int64, batch.View) bool { return true })
		if g == nil {
			return all, err
		}
		all = append(all, g)
	}
}

// walk gives sound batches to fn until it returns false or the file ends. If a gap comes first, walk moves behind it
// and returns it. Base offset and leader epoch lie outside the checksum, and one that is too high shows only at the
// next batch, so a gap may begin with the batch that fn got last.
func (s *scanner) walk(fn func(pos int64, v batch.View) bool) (*Gap, error) {
	var previous Gap
	var rose, skipped bool // the previous batch has raised the leader epoch; it began behind a hole
	for r := s.r; s.f.failed == nil && r.Pos >= 0; {
		g := Gap{First: r.Next, base: s.base, pos: r.Pos, before: r.Epoch, after: -1, sparse: r.Next < s.holes}
		v, err := r.Read()
		if err == nil {
			// A batch with a right checksum is still a gap if its leader epoch is in doubt, or is not the open log's.
			want := s.c.epochAt(v.BaseOffset())
			g.Doubt = v.LastOffset() == s.doubted
			wrongEpoch := want >= 0 && want != v.LeaderEpoch()
			if g.Doubt || wrongEpoch {
				g.Next, g.to = r.Next, r.Pos
				g.epochs = true
				r.Epoch = g.before
				return &g, nil
			}

			previous = g
			rose, skipped = v.LeaderEpoch() > g.before, v.BaseOffset() > g.First
			s.filled = s.filled || v.GivenUp()
			if !fn(g.pos, v) {
				break
			}
			continue
		}

		// The damage may be in the previous batch, if this one contradicts its epoch or its base offset.
		failed, falls := g.pos, errors.Is(err, segment.ErrEpoch)
		epochTooHigh := falls && rose && s.c.EpochAt == nil
		baseTooHigh := skipped && errors.Is(err, segment.ErrBase)
		if epochTooHigh || baseTooHigh {
			g = previous
		}
		g.epochs = falls

		eof := errors.Is(err, io.EOF)

		// If the file's last batch has raised the epoch, only the following files can contradict it.
		if g.First == s.end && rose && !s.last && s.c.EpochAt == nil {
			if after, ok := s.fallsBehind(previous.before); ok {
				g = previous
				g.Next, g.to = r.Next, r.Pos
				g.after = after
				g.epochs = true
				r.Epoch = g.before
				return &g, nil
			}
		}

		// There is no gap if the file has all the offsets that it owes, or if it ends in a hole of an adopted log.
		tailIgnored := s.last && !falls && !s.c.Undecided
		complete := g.First >= s.end && (eof || tailIgnored)
		endsInHole := eof && s.c.Adopted && !s.last && s.end <= s.holes
		if complete || endsInHole {
			break
		}

		s.measure(&g, failed, eof)
		s.classify(&g)
		return &g, s.f.failed
	}
	return nil, s.f.failed
}

// fallsBehind reports whether the following files show that the epoch of this one's last batch is too high, and returns
// the epoch with which they begin. It reads two batches if there are, since the first may be the one that is wrong.
func (s *scanner) fallsBehind(before int32) (int32, bool) {
	var epochs []int32
	for base, more := s.end, true; more && len(epochs) < 2; {
		next, err := s.c.scan(base, base, -1)
		if err != nil {
			break
		}

		for len(epochs) < 2 {
			h, err := next.r.Skip()
			if err != nil {
				break
			}
			epochs = append(epochs, h.LeaderEpoch())
		}

		base, more = next.r.Next, next.close() == nil && next.r.Next > base
	}

	if len(epochs) == 0 {
		return 0, false
	}
	return epochs[0], epochs[0] >= max(before, 0) && epochs[len(epochs)-1] < s.r.Epoch
}

// measure finds the end of a gap in which reading has failed at a position, and moves there.
func (s *scanner) measure(g *Gap, failed int64, eof bool) {
	var h batch.View
	if !eof {
		g.to, h = s.hop(g, failed)
		if h == nil {
			g.to, h = s.search(g, failed+1)
		}
	}

	if h != nil {
		g.Next, g.after = h.BaseOffset(), h.LeaderEpoch()
		s.r.Pos, s.r.Next = g.to, g.Next
		s.r.Epoch = g.before
		return
	}

	// No sound batch follows, so the gap takes the rest of the file.
	g.Next, g.to = s.end, s.size
	g.tail, g.last = true, s.last
	if g.epochs && s.last {
		g.Next = max(g.Next, s.f.bytes(failed, batch.HeaderLen).LastOffset()+1)
	}
	g.Short = s.last && !s.framed(g, func(int64) {})

	// The file is sound but ends early: the missing batches get a file of their own.
	if g.pos == s.size && g.First > s.base {
		g.base = g.First
		g.pos, g.to = 0, 0
		g.fresh = true
	}
	s.r.Pos = -1
}

// framed reports whether the length fields in a gap lead to its end, and gives each size to fn.
func (s *scanner) framed(g *Gap, fn func(size int64)) bool {
	pos, next := g.pos, g.First
	for pos < g.to && (!g.tail || next < g.Next) {
		h := s.f.bytes(pos, batch.HeaderLen)
		n := lengthOf(h)
		if n < batch.HeaderLen {
			return false
		}
		fn(n)
		pos, next = pos+n, h.LastOffset()+1
	}
	return pos <= g.to && next >= g.Next
}

// follows reports whether a batch with this header may be the first behind a gap.
func (s *scanner) follows(g *Gap, h batch.View) bool {
	if h.Magic() != 2 {
		return false
	}

	base := h.BaseOffset()
	behindGap := base > g.First || (base == g.First && s.filled)
	inFile := s.last || base < s.end
	return behindGap && inFile && h.LeaderEpoch() >= g.before
}

// misnumbered reports whether the damage of a gap reaches into the base offset of the batch behind it, which no
// checksum covers: one of its neighbors contradicts that offset, and neither confirms it. If they do neither, the
// batch is noted as unproven.
func (s *scanner) misnumbered(g *Gap, pos int64, h batch.View) bool {
	next, behind := h.LastOffset()+1, pos+lengthOf(h)
	base := s.f.bytes(behind, batch.HeaderLen).BaseOffset()
	nextConfirms := base >= next && base <= max(next, s.holes)
	endConfirms := behind == s.size && next == s.end
	if nextConfirms || endConfirms || s.indexed(pos) == next-1 {
		return false
	}

	// The headers in the gap may still say how many offsets lie before the batch.
	at, counted := g.pos, g.First
	intact := !g.sparse && !s.filled
	for at < pos {
		d := s.f.bytes(at, batch.HeaderLen)
		if lengthOf(d) < batch.HeaderLen {
			break
		}
		offsets := d.LastOffset() + 1 - d.BaseOffset()
		at += lengthOf(d)
		counted += offsets
		intact = intact && offsets == int64(d.Count())
	}

	if counted == h.BaseOffset() {
		return false
	}

	countContradicts := at == pos && intact
	endsEarly := behind == s.size && next < s.end && next >= s.holes
	if countContradicts || endsEarly || s.soundAt(behind) != nil {
		return true
	}
	s.unproven = h
	return false
}

// hop goes by the length fields from a damaged batch to the next sound one.
func (s *scanner) hop(g *Gap, pos int64) (int64, batch.View) {
	for {
		n := lengthOf(s.f.bytes(pos, batch.HeaderLen))
		pos += n
		if n < batch.HeaderLen || pos >= s.size {
			return 0, nil
		}
		if h := s.soundAt(pos); h != nil && s.follows(g, h) && !s.misnumbered(g, pos, h) {
			return pos, h
		}
	}
}

// search tries every position for the next sound batch.
func (s *scanner) search(g *Gap, from int64) (int64, batch.View) {
	s.index, _ = vfs.ReadFile(s.c.FS, s.c.path(s.base, segment.IndexSuffix)) // without it the headers alone decide
	for ; from < s.size && s.f.failed == nil; from += searchLen {
		b := s.f.bytes(from, min(searchLen, s.size-from)+batch.HeaderLen)
		for i := 0; i+batch.HeaderLen < len(b) && s.budget > 0; i++ {
			pos, h := from+int64(i), b[i:i+batch.HeaderLen]
			if !s.follows(g, h) {
				continue
			}
			pastEnd := h.BaseOffset() > s.end && !s.openEnded()
			if pastEnd || !s.continued(pos, h) {
				continue
			}

			s.budget -= lengthOf(h)
			if s.soundAt(pos) != nil && !s.misnumbered(g, pos, h) {
				return pos, h
			}
		}
	}
	return 0, nil
}

// openEnded reports whether batches are also looked for above the offset that the file has to reach. Giving up
// the front of a gap overwrites the length fields that led to them.
func (s *scanner) openEnded() bool {
	return s.last && (s.c.Undecided || (s.filled && s.c.EpochAt == nil))
}

// indexed returns the last offset of the batch at a position, or -1 if the index has no entry for it.
func (s *scanner) indexed(pos int64) int64 {
	i, found := sort.Find(len(s.index)/index.OffsetEntryLen, func(i int) int {
		_, at := index.OffsetAt(s.index, i, s.base)
		return cmp.Compare(pos, at)
	})
	if !found {
		return -1
	}
	last, _ := index.OffsetAt(s.index, i, s.base)
	return last
}

// continued reports whether the headers behind h continue it: for chainLen batches, up to the end, or up to a batch
// that the index confirms.
func (s *scanner) continued(pos int64, h batch.View) bool {
	for range chainLen {
		n, next := lengthOf(h), h.LastOffset()+1
		pos += n
		if n < batch.HeaderLen || pos > s.size {
			return false
		}
		reachesEnd := next >= s.end && !s.openEnded()
		if pos == s.size || reachesEnd || s.indexed(pos-n) == next-1 {
			return true
		}

		h = s.f.bytes(pos, batch.HeaderLen)
		unwritten := h.BaseOffset() == 0 && lengthOf(h) == posEpoch
		if s.openEnded() && (h.BaseOffset() == next || unwritten) {
			return true // the next batch may be torn or missing
		}
		if h.BaseOffset() < next || h.BaseOffset() > max(next, s.holes) {
			return false
		}
	}
	return true
}

func (c *Files) epochAt(offset int64) int32 {
	if c.EpochAt == nil {
		return -1
	}
	return c.EpochAt(offset)
}
