package fsck

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"syscall"

	"sekali/batch"
	"sekali/index"
	"sekali/internal/vfs"
	"sekali/segment"
)

// describeBreaches says which offsets are given up, and how many records stay.
func (r *repair) describeBreaches(w io.Writer) {
	if len(r.breaches) == 0 {
		return
	}
	offsets, bytes := int64(0), int64(0)
	for _, x := range r.breaches {
		name := r.path(r.logName(x.seg))
		if x.kept {
			fmt.Fprintf(w, "  put right the batch of %s at position %d of %s: nothing of it is lost\n",
				span(x.first, x.next-1), x.pos, name)
			continue
		}
		fmt.Fprintf(w, "  give up %s, %d bytes at position %d of %s\n", span(x.first, x.next-1), x.to-x.pos, x.pos, name)
		for _, m := range x.ends {
			fmt.Fprintf(w, "    write the marker of producer %d again: %s\n", m.pid, outcomeOf(m.commit))
		}
		for _, o := range x.open {
			if !o.known {
				fmt.Fprintf(w, "    %s\n", o.doubt())
			}
		}
		offsets += x.next - x.first
		bytes += x.to - x.pos
	}
	if offsets > 0 {
		fmt.Fprintf(w, "  LOST: %d offsets; new records follow at %d\n", offsets, r.end())
	}
	if bytes > 0 {
		fmt.Fprintf(w, "  the %d bytes are kept aside under names that end in %s\n", bytes, segment.CutSuffix)
	}
	fmt.Fprintf(w, "  %d records stay, before and behind\n", r.part.Records-r.records)
}

// ordered ends what interrupted work has left in the directory, as the next start would, so that segments can be
// replaced: names are final then.
func (r *repair) ordered(fs vfs.FS) error {
	if len(r.breaches) == 0 {
		return nil
	}
	if _, err := segment.List(r.dir, fs); err != nil {
		return err
	}
	for i := range r.segs {
		r.segs[i].suffix = ""
	}
	return nil
}

// patchy is a file that reads as zeros where the disk does not give it back.
type patchy struct{ vfs.File }

// sectorLen is what a disk gives back, or does not, as a whole.
const sectorLen = 4096

// ReadAt implements io.ReaderAt.
func (f patchy) ReadAt(p []byte, at int64) (n int, err error) {
	if n, err = f.File.ReadAt(p, at); !errors.Is(err, syscall.EIO) {
		return n, err
	}
	for n = 0; n < len(p); {
		part := p[n:min(len(p), n+int(sectorLen-(at+int64(n))%sectorLen))]
		m, err := f.File.ReadAt(part, at+int64(n))
		if errors.Is(err, syscall.EIO) {
			clear(part)
			m, err = len(part), nil
		}
		if n += m; err != nil {
			return n, err
		}
	}
	return n, nil
}

// extent is a part of a file.
type extent struct {
	f        io.ReaderAt
	from, to int64
}

// aside is a free name for what is taken out of a segment: nothing that was kept before is written over.
func (r *repair) aside(fs vfs.FS, base int64) (string, error) {
	return vfs.FreeName(fs, r.path(segment.Name(base, segment.CutSuffix)))
}

// copyAside keeps parts of a segment that stays, one behind the other, durably.
func (r *repair) copyAside(fs vfs.FS, base int64, parts []extent) error {
	parts = slices.DeleteFunc(parts, func(s extent) bool { return s.to <= s.from })
	if len(parts) == 0 {
		return nil
	}
	name, err := r.aside(fs, base)
	if err != nil {
		return err
	}
	to, err := fs.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	out := io.NewOffsetWriter(to, 0)
	for _, s := range parts {
		if err == nil {
			_, err = io.Copy(out, io.NewSectionReader(s.f, s.from, s.to-s.from))
		}
	}
	if err == nil {
		err = to.Datasync()
	}
	if err = errors.Join(err, to.Close()); err != nil {
		return errors.Join(err, vfs.IgnoreMissing(fs.Remove(name)))
	}
	return fs.SyncDir(r.dir)
}

// openLog opens the .log of segment i for reading, and tells its length.
func (r *repair) openLog(fs vfs.FS, i int) (f vfs.File, size int64, err error) {
	if f, err = fs.OpenFile(r.path(r.logName(i)), os.O_RDONLY, 0); err != nil {
		return nil, 0, err
	}
	if size, err = f.Size(); err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, size, nil
}

// keepTail keeps what is cut from the segment that stays, with the zeros written ahead: the last batch may end with one
// of its own. What the disk does not give is not cut.
func (r *repair) keepTail(fs vfs.FS) error {
	if !r.truncates() || r.segs[r.at].size <= r.pos {
		return nil
	}
	f, size, err := r.openLog(fs, r.at)
	if err != nil {
		return err
	}
	return errors.Join(r.copyAside(fs, r.segs[r.at].base, []extent{{f, r.pos, size}}), f.Close())
}

// rewrite writes each segment anew that has a breach, and puts it into the place of the old one as compaction does
// (spec/on-disk.md 7 step 1): a crash leaves the old one or the new one. What is taken out is kept aside first.
func (r *repair) rewrite(fs vfs.FS) error {
	slices.SortStableFunc(r.breaches, func(a, b breach) int { return int(a.pos - b.pos) })
	for i := range r.segs {
		var here []breach
		for _, b := range r.breaches {
			if b.seg == i {
				here = append(here, b)
			}
		}
		if len(here) == 0 {
			continue
		}
		f, size, err := r.openLog(fs, i)
		if err != nil {
			return err
		}
		if err := errors.Join(r.replace(fs, i, f, size, here), f.Close()); err != nil {
			return fmt.Errorf("%s: %w", r.path(r.logName(i)), err)
		}
		for _, b := range here {
			if err := r.cover(fs, b.far, b.next, b.epoch); err != nil {
				return err
			}
		}
	}
	return nil
}

// replace puts a segment without its breaches into the place of segment i, whose .log is f. Where the log is cut in it,
// it ends there. What the disk does not give is only given up where it gives what lies behind: it may come back.
func (r *repair) replace(fs vfs.FS, i int, f vfs.File, end int64, breaches []breach) error {
	var lost []extent
	for _, b := range breaches {
		part := extent{f, b.pos, b.to}
		if b.sure {
			part.f = patchy{f}
		}
		lost = append(lost, part)
	}
	if err := r.copyAside(fs, r.segs[i].base, lost); err != nil {
		return err
	}
	cut := r.truncates() && r.at == i
	if cut {
		end = r.pos
	}
	size, err := r.put(fs, r.segs[i].base, func(to *segment.Segment) error {
		return r.fill(fs, to, patchy{f}, end, breaches)
	})
	if cut {
		r.pos = size
	}
	return err
}

// cover makes segments with nothing but batches without records, for the offsets [first, next). Their leader epoch is
// at least that given.
func (r *repair) cover(fs vfs.FS, first, next int64, epoch int32) error {
	for ; first < next; first += segmentSpan {
		epoch = max(epoch, r.told.above(first, r.epochs))
		_, err := r.put(fs, first, func(to *segment.Segment) error {
			_, err := to.Append(batch.AppendEmpty(nil, first, min(next, first+segmentSpan)-1, epoch))
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// put makes a segment and puts it into the place of those with its offsets, as compaction does. It returns its size.
func (r *repair) put(fs vfs.FS, base int64, fill func(*segment.Segment) error) (size int64, err error) {
	to, err := segment.CreateCleaned(r.dir, segment.ID{Base: base}, segment.Options{IndexEvery: r.every, FS: fs})
	if err != nil {
		return 0, err
	}
	err = fill(to)
	if err == nil {
		err = to.Seal()
	}
	if err == nil {
		err = to.Sync()
	}
	if err == nil {
		err = to.Promote(segment.Swap)
	}
	size = to.Size()
	to.Retire(false)
	if err == nil {
		_, err = segment.List(r.dir, fs) // ends the swap
	}
	return size, err
}

// fill writes what a segment holds up to position end, with something else in the place of its breaches.
func (r *repair) fill(fs vfs.FS, to *segment.Segment, f vfs.File, end int64, breaches []breach) error {
	from := int64(0)
	for _, w := range breaches {
		if err := copyBatches(to, f, from, w.pos); err != nil {
			return err
		}
		b := w.fill
		if b == nil {
			b = make([]byte, w.to-w.pos)
			if _, err := f.ReadAt(b, w.pos); err != nil {
				return err
			}
			batch.View(b).Stamp(w.first, w.epoch)
		}
		for len(b) > 0 {
			v, rest, err := batch.Next(b)
			if err == nil && v.BaseOffset() < to.NextOffset() {
				err = segment.ErrBase
			}
			if err == nil {
				_, err = to.Append(v)
			}
			if err != nil {
				return err
			}
			b = rest
		}
		from = w.to
	}
	if err := copyBatches(to, f, from, end); err != nil {
		return err
	}
	return r.addAborted(fs, to, breaches)
}

// copyBatches appends the whole batches in [from, end) of a file.
func copyBatches(to *segment.Segment, f vfs.File, from, end int64) error {
	r := segment.NewReader(f, to.ID().Base, end)
	r.Pos, r.Next, r.Epoch, r.Holes, r.Ahead = from, to.NextOffset(), math.MinInt32, math.MaxInt64, true
	for {
		v, err := r.Read()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			_, err = to.Append(v)
		}
		if err != nil {
			return err
		}
	}
}

// addAborted makes the transaction index of a segment: that of the old one, with the markers put in for those lost.
func (r *repair) addAborted(fs vfs.FS, to *segment.Segment, breaches []breach) error {
	list, err := readAborted(fs, r.path(segment.Name(to.ID().Base, segment.TxnSuffix)))
	if err != nil {
		return err
	}
	for _, b := range breaches {
		lost := func(t index.AbortedTxn) bool { return !b.kept && b.first <= t.Last && t.Last < b.next }
		list = append(slices.DeleteFunc(list, lost), b.aborted...)
	}
	for _, t := range ascending(list) {
		if t.Last >= to.ID().Base && t.Last < to.NextOffset() {
			to.AddAborted(t)
		}
	}
	return nil
}
