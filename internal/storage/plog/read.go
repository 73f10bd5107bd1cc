package plog

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"slices"
	"syscall"

	"sekali/index"
	"sekali/internal/base/buf"
	"sekali/internal/base/chunks"
	"sekali/segment"
)

// ReadIn asks for batches.
type ReadIn struct {
	From      int64 // record offset; the first batch returned is the one that holds it
	BytesMax  int
	Committed bool // read_committed: nothing at or above the stable offset, aborted transactions listed
	AtLeast1  bool // one whole batch even if larger
	Copy      bool // pread into pooled buffers instead of slices of mappings
	Later     bool // TLS: nothing is read yet; Fetch.Read gives the bytes in place of Parts
	// SkipEmpty leaves out the batches that have no record at or above From, which compaction and repair leave and
	// some consumers cannot read. They count neither towards BytesMax nor towards Fetch.Size.
	SkipEmpty bool
	// Verify checks the checksums of what is read even if they were checked before.
	Verify bool
	// SkipSeals makes SkipEmpty take a mirror's seal for a batch without records.
	SkipSeals bool
	// SkipMarkers makes SkipEmpty leave out every marker, and with Committed the batches of aborted transactions too.
	// It is for consumers that would take those for records.
	SkipMarkers bool
	// ReportAborted lists the aborted transactions of a read without Committed, as far as they are known by now.
	ReportAborted bool
	// Pieces lets a part end within a batch. The newest batches are then lent from the log's memory, and not copied.
	Pieces bool

	// forFollower, with Copy, keeps the read from counting as a consumer's. A follower always reads closely, so every
	// leader would write past the page cache, and a consumer that comes later would find nothing there.
	forFollower bool
}

// Fetch is what Read found. Its owner is the caller, who gives it to one Read after the other, and calls Release
// between them: slices of Parts are valid until then, and the segments they lie in stay pinned.
type Fetch struct {
	Parts               [][]byte           // whole batches, in order; with ReadIn.Pieces only all parts together are
	Size                int                // bytes of all that was found
	Aborted             []index.AbortedTxn // sorted by First; those whose batches the reader has to leave out
	Start, Stable, High int64
	More                bool  // the limit of the isolation level was not reached: BytesMax cut the answer
	OnlyEmpty           bool  // with SkipEmpty: there are offsets between From and that limit, but no records
	skipped             int64 // with SkipEmpty: no record lies between From and this offset
	log                 *Log
	pins                []*segment.Segment
	bufs                [][]byte
	pool                *buf.Pool
	loan                chunks.Loan
	head                [12]byte  // of a batch at a border; on the heap once
	later               []stretch // of pins, for Read
	read                int       // of later, those that are done
	judged              int64     // segments that begin below it were verified anew for this read, and need no chain
}

// span is a part of a segment.
type span struct {
	s       *segment.Segment
	pos, to int64
}

// Release gives back pins and buffers. A Fetch that was never read into may be released too.
func (f *Fetch) Release() {
	f.drop()
	if f.log != nil {
		f.log.released()
	}
	*f = Fetch{Parts: f.Parts, Aborted: f.Aborted[:0], pins: f.pins, bufs: f.bufs, loan: f.loan, later: f.later}
}

// drop gives back the batches that were found.
func (f *Fetch) drop() {
	for i, s := range f.pins {
		s.Unpin()
		f.pins[i] = nil
	}
	for i, b := range f.bufs {
		f.pool.Put(b)
		f.bufs[i] = nil
	}
	f.loan.Return()
	clear(f.Parts)
	clear(f.later)
	f.Parts, f.pins, f.bufs, f.later = f.Parts[:0], f.pins[:0], f.bufs[:0], f.later[:0]
	f.Size, f.More, f.skipped = 0, false, 0
}

// Read gives what a Log.Read with Later found, Size bytes in all, and then io.EOF. Any other error is one of Log.Read.
// The headers are checked only now, so after an error all that was read before has to be thrown away.
func (f *Fetch) Read(b []byte) (int, error) {
	for ; f.read < len(f.later); f.read++ {
		if at := &f.later[f.read]; at.pos < at.to {
			return f.log.readPiece(at, b[:min(int64(len(b)), at.to-at.pos)])
		}
	}
	return 0, io.EOF
}

// readPiece fills b from the front of a stretch, and moves that.
func (l *Log) readPiece(at *stretch, b []byte) (int, error) {
	defer l.rep.enterRead().leaveRead()
	n, err := at.s.ReadAt(b, at.pos)
	at.pos += int64(n)
	if err == nil && (!at.feed(b) || at.pos == at.to && !at.endsAt(at.follows)) {
		err = l.reconsider(at)
	}
	if err != nil {
		return 0, l.readFailed(err)
	}
	return n, nil
}

// released notes that a fetch has given everything back; Delete may wait for the last one.
func (l *Log) released() {
	if l.readers.Add(-1) == 0 && l.down.Load() != nil {
		select {
		case l.drained <- struct{}{}:
		default:
		}
	}
}

// Read fills out with whole batches from in.From on, below the high watermark, or the stable offset if in.Committed
// says so. Between that limit and the end there is nothing to read and no error. Errors: ErrRange, ErrOffline,
// ErrClosed, ErrDeleted, and a *segment.DamageError where in.From lies in batches that are not what was written: all
// others are served; out is empty then, but for ErrRange its watermarks are filled. It takes no lock and allocates
// nothing once out has grown to the size of the answers and what it reads was verified (segment.Segment.Verify).
func (l *Log) Read(in ReadIn, out *Fetch) error {
	defer l.rep.enterRead().leaveRead()
	in.Verify = in.Verify || l.askedAgain(in.From)
	err := l.read(&in, out)
	if err != nil && l.distrust(err) {
		err = l.read(&in, out)
	}
	if err != nil {
		return l.readFailed(err)
	}
	return nil
}

func (l *Log) read(in *ReadIn, out *Fetch) error {
	return l.retryReplaced(func() error { return l.readOnce(in, out) })
}

func (l *Log) readOnce(in *ReadIn, out *Fetch) error {
	out.Release()
	l.readers.Add(1)
	out.log = l
	if d := l.down.Load(); d != nil {
		out.Release()
		return d.err
	}

	v, high, stable, start := l.visible()
	out.Start, out.Stable, out.High = start, stable.offset, high.offset
	if in.From < start || in.From > l.end.Load() {
		return ErrRange
	}
	limit := high
	if in.Committed {
		limit = stable
	}
	if in.From >= limit.offset {
		return nil
	}
	limit = v.locate(limit)

	var upto int64
	var err error
	if in.SkipEmpty {
		upto, err = l.collectRecords(v, in, limit, out)
	} else {
		upto, err = l.collect(v, in, in.From, limit, out)
	}
	if err == nil && !in.SkipMarkers && in.Committed && out.Size > 0 {
		err = v.aborted(in.From, upto, out)
	}
	if err == nil && in.ReportAborted && out.Size > 0 {
		_ = v.aborted(in.From, upto, out) // the batches are right without the list, so a bad index fails no read
	}

	if err != nil {
		out.Release()
	}
	return err
}

// readFailed turns an error of a segment into the error of the log: batches that fail their checksums concern who asks
// for them alone, and were told when they were found; anything else that is damaged takes the log offline; a read that
// met the log going down is told so; a lack of descriptors or memory passes.
func (l *Log) readFailed(err error) error {
	if d := l.down.Load(); d != nil {
		return d.err
	}
	if errors.Is(err, ErrRange) || damaged(err) {
		return err
	}
	if scarce(err) {
		l.fault("read", err)
		return err
	}
	return l.fail("read", err)
}

// scarce reports whether an error is a lack of descriptors or memory, which says nothing about the files.
func scarce(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM)
}

// collect gathers parts into an empty out until the budget is used up or the limit reached, and returns an exclusive
// end of what was gathered: exact, or somewhat above it. It starts over after each segment whose chain breaks.
func (l *Log) collect(v *view, in *ReadIn, from int64, limit spot, out *Fetch) (upto int64, err error) {
	for {
		judged := out.judged
		if upto, err = l.collectOnce(v, in, from, limit, out); out.judged == judged {
			return upto, err
		}
		out.drop()
	}
}

func (l *Log) collectOnce(v *view, in *ReadIn, from int64, limit spot, out *Fetch) (upto int64, err error) {
	i := v.floor(from)
	if i < 0 {
		return 0, ErrRange
	}
	s, err := v.pin(i)
	if err != nil {
		return 0, err
	}

	left := int64(in.BytesMax)
	for {
		if in.skipsAborted() {
			if err := v.abortedIn(i, from, limit, out); err != nil {
				s.Unpin()
				return 0, err
			}
		}

		var n int64
		n, upto, err = l.take(s, from, left, in, limit, out)
		left -= n
		if suspicious(err) && s.ID().Base >= out.judged {
			if s.TryPin() { // otherwise it has left the log
				err = l.suspect(s)
				if s.Unpin(); err != nil {
					return 0, err
				}
			}
			out.judged = s.ID().Base + 1
			return 0, nil
		}
		if damaged(err) && out.Size > 0 {
			out.More = true // the next read is told
			return from, nil
		}
		if err != nil || out.More || v.next(i, limit.offset) >= limit.offset {
			return upto, err
		}
		if left <= 0 && !(in.AtLeast1 && out.Size == 0) {
			out.More = upto < limit.offset
			return upto, nil
		}

		i++
		if s, err = v.pin(i); err != nil {
			return 0, err
		}
		from = max(from, s.ID().Base)
	}
}

// take adds the part of one pinned segment to out, at most left bytes of it (n), and keeps the pin for out or gives it
// back. upto is an exclusive end of what is now gathered.
func (l *Log) take(
	s *segment.Segment, from, left int64, in *ReadIn, limit spot, out *Fetch,
) (n, upto int64, err error) {
	keep := false
	defer func() {
		if !keep {
			s.Unpin()
		}
	}()
	if s.Crowded() && !(in.AtLeast1 && out.Size == 0) {
		out.More = true
		return 0, from, nil
	}
	to, upto := s.Size(), s.NextOffset()
	if s.ID().Base == limit.base {
		upto = limit.offset
		if to = limit.pos; to < 0 {
			if to, err = s.Find(limit.offset); err != nil {
				return 0, 0, err
			}
		}
	}
	pos, err := s.Find(from)
	if err != nil {
		return 0, upto, err
	}
	l.o.interrupt.run()
	at := stretch{span: span{s, pos, to}, start: pos, follows: upto}
	if s.ID().Base >= out.judged {
		if at.chain, err = l.chainFrom(s, from); err != nil {
			return 0, upto, err
		}
	}
	l.o.interrupt.run()
	if pos >= to {
		return 0, upto, chained(from >= upto || at.endsAt(upto))
	}
	if in.Verify && !s.Sound(pos, pos+min(to-pos, max(left, 1))) {
		l.doubt(s)
	}
	if in.SkipEmpty && (in.SkipMarkers || l.mayBeEmpty(from)) {
		n, upto, err = l.takeRecords(&at, left, in, out)
		if keep = n > 0 && !in.Copy; keep {
			out.pins = append(out.pins, s)
		}
		return n, upto, err
	}
	if to-pos > left {
		first := in.AtLeast1 && out.Size == 0
		out.More = true
		if err := at.cut(pos+left, first, out.head[:]); err != nil || at.to == pos {
			return 0, from, err
		}
		if at.follows >= 0 {
			upto = at.follows
		}
		out.More = at.to < to || upto < limit.offset
	}
	sound, err := s.Verify(pos, at.to)
	if err != nil {
		return 0, from, err
	}
	if sound < at.to {
		at.to, at.follows, out.More = sound, -1, true
	}
	if keep = !in.Copy; keep {
		out.pins = append(out.pins, s)
	}
	return at.to - pos, upto, l.add(&at, in, out)
}

// chained turns the verdict of a chain into an error.
func chained(ok bool) error {
	if !ok {
		return errChain
	}
	return nil
}

// add puts verified batches into out, in the form that in asks for. Unless they are copied, out must pin their segment.
func (l *Log) add(at *stretch, in *ReadIn, out *Fetch) error {
	l.o.interrupt.run()
	out.Size += int(at.to - at.pos)
	switch {
	case in.Copy:
		return l.copyOut(at, in, out)
	case in.Later:
		out.later = append(out.later, *at)
		return nil
	case !in.Pieces && at.s.Buffered() < at.to:
		return l.copyOut(at, in, out)
	}
	return lend(at, out)
}

// lend adds a slice of the mapping of a segment that out has pinned, and then the pieces that are in memory.
func lend(at *stretch, out *Fetch) error {
	before := len(out.loan.Pieces)
	split := at.s.Lend(&out.loan, at.pos, at.to)
	sound := true

	if split > at.pos {
		b, err := at.s.Bytes(at.pos, split)
		if err != nil {
			return err
		}
		out.Parts = append(out.Parts, b)
		sound = !at.on || at.feedMapped(b)
	}

	for _, b := range out.loan.Pieces[before:] {
		out.Parts = append(out.Parts, b)
		sound = sound && at.feed(b)
	}
	return chained(sound && at.endsAt(at.follows))
}

// copyOut adds bytes read into a pooled buffer.
func (l *Log) copyOut(at *stretch, in *ReadIn, out *Fetch) error {
	out.pool = l.o.Shared.pool
	b := out.pool.Get(int(at.to - at.pos))
	out.bufs = append(out.bufs, b)

	var err error
	if in.forFollower {
		err = at.s.Peek(b, at.pos)
	} else {
		_, err = at.s.ReadAt(b, at.pos)
	}
	if err != nil {
		return err
	}

	out.Parts = append(out.Parts, b)
	return chained(at.feed(b) && at.endsAt(at.follows))
}

// cut ends a stretch at its last batch border at or below want. That may leave it empty, except that first asks for one
// whole batch at any size. head is room for the head of a batch.
func (at *stretch) cut(want int64, first bool, head []byte) (err error) {
	s, border := at.s, at.pos
	if want > at.pos {
		if border, err = s.Border(at.pos, want); err != nil {
			return err
		}
	}
	if border <= at.pos {
		if !first {
			at.to = at.pos
			return nil
		}
		if err := peek(s, head, at.pos); err != nil {
			return err
		}
		border = at.pos + batchLen(head)
	}
	if border >= at.to {
		return nil
	}
	at.to, at.follows = border, -1
	if _, err := s.Verify(border, border+1); damaged(err) {
		return nil
	} else if err != nil {
		return err
	}
	if err := peek(s, head[:8], border); err != nil {
		return err
	}
	at.follows = int64(binary.BigEndian.Uint64(head) & math.MaxInt64)
	return nil
}

// peek is Segment.Peek at a position that damage may have put too near the end.
func peek(s *segment.Segment, p []byte, pos int64) error {
	if pos < 0 || pos+int64(len(p)) > s.Size() {
		return io.EOF
	}
	return s.Peek(p, pos)
}

// aborted lists the aborted transactions that may touch [from, upto): the entries stand with the marker, so later
// segments are asked too, until one says that no more can come (spec: on disk, 8).
func (v *view) aborted(from, upto int64, out *Fetch) error {
	done := false
	for i := max(v.floor(from), 0); i < len(v.segs) && !done; i++ {
		if !v.segs[i].HasAborted() {
			continue
		}

		s, err := v.pin(i)
		if err != nil {
			return err
		}
		out.Aborted, done, err = s.Aborted(out.Aborted, from, upto)
		s.Unpin()
		if err != nil {
			return err
		}
	}

	sortAborted(out.Aborted)
	return nil
}

func sortAborted(a []index.AbortedTxn) {
	if len(a) > 1 {
		slices.SortFunc(a, func(x, y index.AbortedTxn) int { return cmp.Compare(x.First, y.First) })
	}
}
