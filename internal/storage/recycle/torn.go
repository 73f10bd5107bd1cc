package recycle

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"

	"sekali/batch"
	"sekali/internal/vfs"
)

const (
	// tornInfix follows a segment's base offset, and precedes Torn.end and Torn.written.
	tornInfix = ".torn-"
	// effortFactor bounds the search for batches, in multiples of the bytes searched. Records can look like headers.
	effortFactor = 4
	magicAt      = 16
)

// Torn is a copy of the whole batches among appends that lack their sum. As a rule they were never flushed, and the
// write-ahead log has those that were acknowledged. If a disk has damaged them or that log, this is the last copy.
type Torn struct {
	Path    string
	stem    string // the segment's path without a suffix
	end     int64  // the offset behind the last of the batches; 0 if there is none
	written int64  // the position behind the last append
}

// keepTorn copies the batches between a file's length and its last append. Those with offsets below the segment's are
// old ones, and are not kept. The others may have been acknowledged, so the log stays closed until they have room.
func keepTorn(fs vfs.FS, f io.ReaderAt, name string, x extent) error {
	if x.written <= x.length {
		return nil
	}

	dir, stem := path.Split(strings.TrimSuffix(name, logSuffix))
	base, _ := strconv.ParseInt(stem, 10, 64) // 0 keeps everything
	all := make([]byte, x.written-x.length)
	if _, err := f.ReadAt(all, x.length); err != nil {
		return err
	}

	whole, end := newBatches(all, base)
	err := vfs.WriteFileAtomic(fs, path.Clean(dir), fmt.Sprintf("%s%s%d-%d", stem, tornInfix, end, x.written), whole)
	if vfs.IsNoSpace(err) && len(whole) == 0 {
		return nil
	}
	return err
}

// newBatches moves the valid batches from an offset on to the front of b, wherever they stand in it.
func newBatches(b []byte, base int64) (whole []byte, end int64) {
	whole = b[:0]
	for effort := effortFactor * len(b); len(b) >= batch.HeaderLen && effort > 0; {
		skip := bytes.IndexByte(b[magicAt:], 2) // to the next place where a header could have its magic byte
		if skip < 0 {
			break
		}
		v, rest, err := batch.Next(b[skip:])
		b = b[skip+1:]
		if err != nil || v.BaseOffset() < max(base, end) {
			continue
		}

		effort -= len(v)
		if _, err := v.Validate(batch.Limits{Stored: true}); err == nil {
			end, b = max(v.LastOffset()+1, end), rest
			whole = append(whole, v...)
		}
	}
	return whole, end
}

// tornAmong returns the copies that wait for Resolve.
func tornAmong(dir string, names []string) (found []Torn) {
	for _, name := range names {
		stem, numbers, _ := strings.Cut(name, tornInfix)
		first, second, _ := strings.Cut(numbers, "-")
		end, endErr := strconv.ParseInt(first, 10, 64)
		if written, err := strconv.ParseInt(second, 10, 64); err == nil && endErr == nil {
			found = append(found, Torn{path.Join(dir, name), path.Join(dir, stem), end, written})
		}
	}
	return found
}

// Resolve follows the replay of the write-ahead log, and returns how many appended bytes the segment still lacks.
// If the log's end does not reach that of the copy, it keeps the copy for the operator and returns its new name.
func (t Torn) Resolve(fs vfs.FS, logEnd int64) (lacks int64, kept string, err error) {
	st, _ := fs.Stat(t.stem + logSuffix) // a file that is gone has no bytes
	lacks = max(t.written-st.Size, 0)
	if logEnd >= t.end {
		return lacks, "", fs.Remove(t.Path)
	}

	if kept, err = vfs.FreeName(fs, fmt.Sprintf("%s.cut.%d", t.stem, t.end)); err != nil {
		return lacks, t.Path, err
	}
	return lacks, kept, errors.Join(fs.Rename(t.Path, kept), fs.SyncDir(path.Dir(kept)))
}
