package wal

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"slices"

	"sekali/batch"
	"sekali/internal/vfs"
)

// compareBytes is how much of a segment file is read at a time to compare it with entries.
const compareBytes = 16 << 10

// Vet precedes Replay or Overlay on files that somebody may have put back. A control file from before a truncation or a
// compaction lacks their voids, and its entries would overwrite newer batches. Vet finds such entries by what the
// segment files hold, and voids them in r. It returns the report of a Scan, and the partitions concerned, sorted. A
// crash alone leaves none.
func (r *Reader) Vet(locate Locate) (Report, []Key, error) {
	p := newReplay(r.fs, locate)
	files, voids := map[Key]*vetted{}, map[Key]uint64{}

	rep, err := r.Scan(func(e Entry) error {
		t, f := p.targetOf(e), files[e.Key]
		if t == nil || e.Data == nil {
			return nil
		}

		rewinds := f != nil && (e.End <= f.end || (f.name == t.name && e.Pos < f.behind))
		if rewinds { // the log was cut or replaced between the two entries
			voids[e.Key] = e.Seq
		}
		if f == nil || rewinds || f.name != t.name {
			f = newVetted(r.fs, t.name)
			files[e.Key] = f
		}

		continuesStale := f.stale && e.Pos == f.behind
		f.stale = continuesStale || f.contradicts(&e)
		if f.stale {
			voids[e.Key] = e.Seq + 1
		}
		f.end, f.behind = e.End, e.Pos+int64(len(e.Data))
		return nil
	})

	maps.Copy(r.Voids, voids)
	return rep, slices.SortedFunc(maps.Keys(voids), compareKeys), err
}

// vetted is a segment file whose entries are compared with it, in the order of their positions. A file that cannot be
// read contradicts nothing: the replay reports it.
type vetted struct {
	fs   vfs.FS
	name string
	size int64

	end, behind int64 // of the last entry: the offset and the position behind it
	stale       bool  // that entry is

	window   []byte
	windowAt int64

	walked int64      // the file is whole batches up to here
	last   batch.View // the one that ends there
	broken bool       // no whole batch follows
}

func newVetted(fs vfs.FS, name string) *vetted {
	f := &vetted{fs: fs, name: name}
	if st, err := fs.Stat(name); err == nil {
		f.size = st.Size
	}
	return f
}

// contradicts reports whether the file has whole batches that are newer than an entry: others in its place, or its
// offsets in another place. Those of an earlier leader epoch show that the file is the older of the two.
func (f *vetted) contradicts(e *Entry) (found bool) {
	own, _, err := batch.Next(e.Data)
	if err != nil || (e.Pos <= max(f.size, f.behind) && !f.differs(e)) {
		return false
	}

	f.walk(e.Pos+int64(len(e.Data)), func(pos int64, v batch.View) {
		switch at := pos - e.Pos; {
		case v.LeaderEpoch() < own.LeaderEpoch(): // older than the entry
		case at+int64(len(v)) <= 0: // before the entry: it counts if the file is short and has the entry's offsets
			found = found || (f.walked == f.size && e.Pos > f.size && v.LastOffset() >= own.BaseOffset())
		case at < 0: // it lies across the entry's beginning
			found = true
		default: // base offset and leader epoch have no checksum: a difference there alone may be damage
			twin, _, err := batch.Next(e.Data[at:])
			found = found || err != nil || (twin.CRC() != v.CRC() && v.LeaderEpoch() >= twin.LeaderEpoch())
		}
	})
	return found
}

// differs reports whether the file has a byte in the place of an entry that is neither the entry's nor zero.
func (f *vetted) differs(e *Entry) bool {
	n := min(int64(len(e.Data)), f.size-e.Pos)
	if n <= 0 {
		return false
	}

	if e.Pos+n > f.windowAt+int64(len(f.window)) {
		length := int(min(max(n, compareBytes), f.size-e.Pos))
		f.window, f.windowAt = slices.Grow(f.window[:0], length)[:length], e.Pos
		if f.read(e.Pos, func(r io.Reader) error { _, err := io.ReadFull(r, f.window); return err }) != nil {
			clear(f.window)
		}
	}
	has := f.window[e.Pos-f.windowAt:][:n]
	if len(f.window) > compareBytes {
		f.window = nil // it holds this entry alone, and there may be thousands of files
	}

	if bytes.Equal(has, e.Data[:n]) {
		return false
	}
	for i, b := range has {
		if b != 0 && b != e.Data[i] {
			return true
		}
	}
	return false
}

// walk calls fn with the last whole batch that was met, and with the following ones that begin before a position.
func (f *vetted) walk(before int64, fn func(pos int64, v batch.View)) {
	if f.last != nil {
		fn(f.walked-int64(len(f.last)), f.last)
	}
	if f.broken || f.walked >= before {
		return
	}

	err := f.read(f.walked, func(file io.Reader) error {
		for r := bufio.NewReaderSize(file, compareBytes); f.walked < before; {
			v, err := readBatch(r, f.size-f.walked)
			if err != nil {
				return err
			}
			f.last, f.walked = v, f.walked+int64(len(v))
			fn(f.walked-int64(len(v)), v)
		}
		return nil
	})
	f.broken = err != nil
}

// readBatch reads a whole batch of at most so many bytes.
func readBatch(r *bufio.Reader, most int64) (batch.View, error) {
	const prefix = 12 // base offset and length
	head, err := r.Peek(prefix)
	if err != nil {
		return nil, err
	}
	length := prefix + int64(be.Uint32(head[8:]))
	if length > most {
		return nil, io.ErrUnexpectedEOF
	}

	b := make([]byte, length)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, err
	}
	v, _, err := batch.Next(b)
	if err == nil {
		_, err = v.Validate(batch.Limits{Stored: true})
	}
	return v, err
}

func (f *vetted) read(from int64, fn func(io.Reader) error) error {
	file, err := f.fs.OpenFile(f.name, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(fn(io.NewSectionReader(file, from, f.size-from)), file.Close())
}
