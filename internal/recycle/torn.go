package recycle

import (
	"errors"
	"io"
	"os"
	"path"
	"strconv"
	"strings"

	"sekali/batch"
	"sekali/internal/vfs"
)

// tornInfix stands between a segment's base offset and the offset behind its torn appends.
const tornInfix = ".torn-"

// Torn is a copy of the whole batches among appends that lack their sum. As a rule they were never flushed, and the
// write-ahead log has those that were acknowledged. If a disk has damaged them or that log, this is the last copy.
type Torn struct {
	Path string
	End  int64 // the offset behind the last batch that has left a header
}

// keepTorn copies the whole batches between a file's length and its last append. It stops at the first header that is
// not a new one, so that no deleted record is kept. A disk without space for the copy does not keep the log closed.
func keepTorn(fs vfs.FS, f io.ReaderAt, name string, x extent) error {
	stem := strings.TrimSuffix(name, logSuffix)
	base, _ := strconv.ParseInt(path.Base(stem), 10, 64) // 0 keeps everything
	var whole []byte
	end, header := base, make(batch.View, batch.HeaderLen)
	for pos := x.length; pos+batch.HeaderLen <= x.written; {
		if _, err := f.ReadAt(header, pos); err != nil {
			return err
		}
		n := zerosMin + int64(be.Uint32(header[8:]))
		if header.Magic() != 2 || header.BaseOffset() < end || n < batch.HeaderLen || n > x.written-pos {
			break
		}
		v := make(batch.View, n)
		if _, err := f.ReadAt(v, pos); err != nil {
			return err
		}
		if _, err := v.Validate(batch.Limits{Stored: true}); err == nil {
			whole, end = append(whole, v...), v.LastOffset()
		}
		pos, end = pos+n, max(end, v.BaseOffset())+1
	}
	if end == base {
		return nil
	}
	err := vfs.WriteFileAtomic(fs, path.Dir(name), path.Base(stem)+tornInfix+strconv.FormatInt(end, 10), whole)
	if vfs.IsNoSpace(err) {
		return nil
	}
	return err
}

// tornAmong returns the copies that wait for Resolve.
func tornAmong(dir string, names []string) (found []Torn) {
	for _, name := range names {
		_, digits, _ := strings.Cut(name, tornInfix)
		if end, err := strconv.ParseInt(digits, 10, 64); err == nil {
			found = append(found, Torn{path.Join(dir, name), end})
		}
	}
	return found
}

// Resolve removes the copy if its log has come back with an end that reaches as far. Otherwise it keeps it for the
// operator, as a .cut file beside any earlier one, and returns that name.
func (t Torn) Resolve(fs vfs.FS, logEnd int64) (kept string, err error) {
	if logEnd >= t.End {
		return "", fs.Remove(t.Path)
	}
	dir, name := path.Split(t.Path)
	stem, end, _ := strings.Cut(name, tornInfix)
	kept = path.Join(dir, stem+".cut")
	if _, err := fs.Stat(kept); !errors.Is(err, os.ErrNotExist) {
		kept += "." + end
	}
	return kept, errors.Join(fs.Rename(t.Path, kept), fs.SyncDir(dir))
}
