package segment

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path"

	"sekali/batch"
	"sekali/index"
	"sekali/internal/vfs"
)

// sealedIndex returns the index of a sealed segment, through the cache.
func (s *Segment) sealedIndex() (*index.Sealed, error) {
	if s.o.Cache == nil {
		return s.load()
	}
	key := s.key.Load()
	if x := s.o.Handles.indexOf(s, key); x != nil {
		return x, nil
	}
	x, err := s.o.Cache.Get(key, s.load)
	if err == nil {
		s.o.Handles.hold(s, key, x)
	}
	return x, err
}

// loadSealed reads the index of a sealed segment from its files. A damaged offset or time index is made anew from the
// batch headers; a damaged transaction index is an IndexError, for it needs the state of the producers.
func (s *Segment) loadSealed() (*index.Sealed, error) {
	s.mu.Lock()
	b, err := s.readFiles(s.size.Load())
	s.mu.Unlock()
	if _, mendable := errors.AsType[*IndexError](err); err != nil && !mendable {
		return nil, err
	}
	if err := s.checkTxn(b.txn); err != nil {
		return nil, err
	}
	if err == nil {
		var x *index.Sealed
		if x, err = index.DecodeSealed(b.offset, b.time, b.txn, s.id.Base, s.size.Load()); err == nil {
			return x, nil
		}
	}
	return s.reindex(b.txn, err)
}

// checkTxn tells whether txn can be the transaction index, and is the one the segment was sealed or opened with.
func (s *Segment) checkTxn(txn []byte) error {
	err := index.CheckTxnIndex(txn, s.id.Base)
	if sum := s.txnSum.Load(); err == nil && sum != nil && *sum != index.SumTxnIndex(txn) {
		err = errChanged
	}
	if err != nil {
		return s.indexError(err)
	}
	return nil
}

// reindex makes the offset and time index of a sealed segment anew, beside a sound transaction index. why is what was
// wrong with the old one.
func (s *Segment) reindex(txn []byte, why error) (*index.Sealed, error) {
	h, err := s.open(false)
	if err != nil {
		return nil, err
	}
	offsets, times, err := Reindex(h.f, s.id.Base, s.size.Load(), s.o.IndexEvery)
	if err != nil {
		if c, ok := errors.AsType[*CorruptError](err); ok {
			c.Path = s.pathNow()
		}
		return nil, err
	}
	s.fault("index", why)
	s.fault("index", s.rewrite(offsets, times, txn))
	return index.DecodeSealed(offsets, times, txn, s.id.Base, s.size.Load())
}

// Reindex makes the .index and .timeindex of a full segment from the headers of its batches: size bytes of f, a
// segment that begins at offset base, with an entry every so many bytes (0: 4096). The bytes are those Seal writes.
func Reindex(f io.ReaderAt, base, size int64, every int) (offsets, times []byte, err error) {
	s := newSegment("", ID{base}, Options{Size: min(max(size, 1), SizeMax), IndexEvery: every})
	w := s.walkFile(f, size)
	defer w.done()
	if _, _, err := s.advance(&w, anchor{}, math.MaxInt64, rules{holes: math.MaxInt64, build: true}); err != nil {
		return nil, nil, err
	}
	x := s.active.Load()
	offsets = index.AppendOffsetIndex(nil, x, 0, x.Len())
	times = index.AppendTimeIndex(nil, x, 0, x.Len())
	if e := s.lastTime(x, x.Len()); e.ok {
		times = index.AppendTimeEntry(times, e.ms, e.rel)
	}
	return offsets, times, nil
}

// OpenSealed opens a segment that takes no more appends. It checks what can be checked in a few reads: sizes and last
// entries of the index files, the batch headers from the last indexed batch to the end, the transaction index. The
// file is closed again; the first read opens it. A damaged offset or time index is made anew from the batches of this
// segment, if they are sound and leave no hole.
//
// Errors: *IndexError, nothing is lost, the caller recovers the segment from its base; *CorruptError, the log itself
// is damaged; else the file system's.
func OpenSealed(dir string, id ID, o Options) (*Segment, error) {
	s := newSegment(dir, id, o)
	f, err := s.o.FS.OpenFile(s.path(LogSuffix), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	err = s.openSealed(f)
	if errors.Is(err, errMissing) {
		if every := s.spacing(f); every > 0 {
			o.IndexEvery = every
			s = newSegment(dir, id, o)
			err = s.openSealed(f)
		}
	}
	if _, bad := errors.AsType[*IndexError](err); bad && !errors.Is(err, errLastTime) && s.mend(f, err) {
		s = newSegment(dir, id, o)
		err = s.openSealed(f)
	}
	s.handle.Store(nil)
	s.o.Handles.forget(s)
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	return s, nil
}

// spacing is the largest interval by which the entries of the offset index may have been made, if that was a larger one
// than it is now: then a batch between the last two entries would have one of its own. 0: it was not.
func (s *Segment) spacing(f vfs.File) int {
	b, err := s.readFile(IndexSuffix, index.OffsetEntryLen*entriesMax)
	if err != nil || len(b) == 0 || index.CheckOffsetIndex(b, SizeMax) != nil {
		return 0
	}
	least, before, last := int64(SizeMax), int64(0), int64(0)
	for i := range len(b) / index.OffsetEntryLen {
		before = last
		_, last = index.OffsetAt(b, i, 0)
		least = min(least, last-before)
	}
	w := s.walkFile(f, last)
	defer w.done()
	for pos := before; pos < last; {
		if pos-before > int64(s.o.IndexEvery) {
			return int(least) - 1
		}
		if _, pos, err = w.header(pos); err != nil {
			return 0
		}
	}
	return 0
}

// mend makes the offset and time index files of a sealed segment anew. It is false if that is not what lacks: the
// transaction index cannot be had from the headers, and damage in the log is for a scan to judge. So every batch is
// verified first: offsets lie outside the checksums, and an index that disagrees may be the one that is right.
func (s *Segment) mend(f vfs.File, why error) bool {
	size, err := f.Size()
	if err != nil {
		return false
	}
	txn, err := s.readFile(TxnSuffix, index.TxnEntryLen*(size/batch.HeaderLen+1))
	if err != nil || index.CheckTxnIndex(txn, s.id.Base) != nil || !s.namesAborts(f, size, txn) {
		return false
	}
	r := NewReader(f, s.id.Base, size)
	r.Epoch = math.MinInt32
	for err == nil {
		_, err = r.Skip()
	}
	if !errors.Is(err, io.EOF) {
		return false
	}
	offsets, times, err := Reindex(f, s.id.Base, size, s.o.IndexEvery)
	if err != nil {
		return false
	}
	s.fault("index", why)
	err = s.rewrite(offsets, times, txn)
	s.fault("index", err)
	return err == nil
}

// namesAborts reports whether the transaction index has an entry for every abort marker of the segment: beside other
// damage one that is short or empty is not believed.
func (s *Segment) namesAborts(f vfs.File, size int64, txn []byte) bool {
	named := map[int64]bool{}
	for i := range len(txn) / index.TxnEntryLen {
		_, a := index.TxnAt(txn, i)
		named[a.Last] = true
	}
	w := s.walkFile(f, size)
	defer w.done()
	for pos := int64(0); pos < size; {
		v, next, err := w.header(pos)
		if err != nil {
			return false
		}
		if v.Attrs().Control() && !named[v.LastOffset()] {
			b := make(batch.View, min(next-pos, windowLen))
			if readFull(f, b, pos) != nil {
				return false
			}
			if m, err := batch.ParseMarker(b); err != nil || !m.Commit {
				return false
			}
		}
		pos = next
	}
	return true
}

func (s *Segment) openSealed(f vfs.File) error {
	size, err := f.Size()
	if err != nil {
		return err
	}
	if size > SizeMax {
		return s.corrupt(SizeMax, ErrLength)
	}
	t, err := s.readTails(size)
	if err != nil {
		return err
	}
	w := s.walkFile(f, size)
	defer w.done()
	a := anchor{}
	if t.indexed {
		a = anchor{t.pos, true}
		v, _, err := w.header(t.pos)
		if err != nil {
			return s.foreign(err)
		}
		if v.LastOffset() != s.id.Base+t.rel {
			return s.indexError(errForeign)
		}
	}
	if t.time.ok {
		s.max.set(t.time.ms, s.id.Base+int64(t.time.rel))
	}
	have, _ := s.max.get()
	end, _, err := s.advance(&w, a, math.MaxInt64, rules{holes: math.MaxInt64})
	if isCorrupt(err) {
		if blank, readErr := allZero(f, end, size); blank && readErr == nil {
			return s.indexError(errUnsealed)
		}
	}
	if err != nil {
		return err
	}
	if ms, _ := s.max.get(); ms != have && s.o.MaybeUnsealed {
		return s.indexError(errLastTime)
	} else if ms != have {
		return s.indexError(errMissing)
	}
	s.size.Store(end)
	s.synced.Store(end)
	s.hasAborted.Store(len(t.txn) > 0)
	s.freeze(index.SumTxnIndex(t.txn))
	// From here on the segment can be searched as readers do.
	s.handle.Store(&handle{f: f})
	return s.agreeSealed(&w, t)
}

// agreeSealed checks the last time entry and the last aborted transaction against their batches.
func (s *Segment) agreeSealed(w *walker, t tails) error {
	if t.time.ok {
		pos := int64(-1)
		if !t.indexed {
			pos = 0
		} else if int64(t.time.rel) >= t.rel {
			pos = t.pos // no need to load the index
		}
		if err := s.agreeTime(w, pos, t.time); err != nil {
			return err
		}
	}
	if n := len(t.txn) / index.TxnEntryLen; n > 0 {
		_, a := index.TxnAt(t.txn, n-1)
		return s.agreeMarker(w, a)
	}
	return nil
}

// tails is what OpenSealed knows of the index files: their last entries, and the transaction index as a whole, which
// is nearly always absent.
type tails struct {
	indexed  bool
	rel, pos int64
	time     timeEntry
	txn      []byte
}

func (s *Segment) readTails(size int64) (t tails, err error) {
	last, err := s.lastOf(IndexSuffix, index.OffsetEntryLen)
	if err != nil {
		return t, err
	}
	if len(last) > 0 {
		if err := index.CheckOffsetIndex(last, size); err != nil {
			return t, s.indexError(err)
		}
		t.indexed = true
		t.rel, t.pos = index.OffsetAt(last, 0, 0)
	}
	if last, err = s.lastOf(TimeSuffix, index.TimeEntryLen); err != nil {
		return t, err
	}
	if len(last) > 0 {
		if err := index.CheckTimeIndex(last); err != nil {
			return t, s.indexError(err)
		}
		ms, rel := index.TimeAt(last, 0, 0)
		t.time = timeEntry{ms, uint32(rel), true}
	}
	if t.txn, err = s.readFile(TxnSuffix, index.TxnEntryLen*(size/batch.HeaderLen+1)); err != nil {
		return t, err
	}
	return t, s.checkTxn(t.txn)
}

// lastOf reads the last entry of an index file; nil if it is empty.
func (s *Segment) lastOf(kind string, entry int64) ([]byte, error) {
	name := path.Join(s.dir, Name(s.id.Base, kind))
	f, err := s.o.FS.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		if errors.Is(err, os.ErrNotExist) {
			err = &IndexError{name, err}
		}
		return nil, err
	}
	b, err := lastEntryOf(f, entry)
	if err != nil {
		err = &IndexError{name, err}
	}
	return b, errors.Join(err, f.Close())
}

func lastEntryOf(f vfs.File, entry int64) ([]byte, error) {
	size, err := f.Size()
	if err != nil || size == 0 {
		return nil, err
	}
	if size%entry != 0 {
		return nil, fmt.Errorf("%w: %d bytes", index.ErrInvalid, size)
	}
	b := make([]byte, entry)
	return b, readFull(f, b, size-entry)
}
