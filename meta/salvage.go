package meta

import (
	"fmt"
	"path"

	"sekali/internal/vfs"
)

// recordLenMin is the length of a record without operations.
const recordLenMin = recordHeaderLen + 12

// Salvaged is what can still be read of a store whose log is damaged.
type Salvaged struct {
	Base    Rev      // of the snapshot
	Before  *State   // at Base
	After   *State   // with all the changes
	Changes []Change // Base+1, Base+2, ...; one that is lost has no operations, which no other lacks
	Beyond  int64    // so many records at most were in the bytes behind the last whole one
}

// Salvage reads the snapshot in dir and every whole record of the log above it, also behind damage: for tools, beside a
// stopped process. It changes nothing. A snapshot that is damaged, or that ends before the log begins, is a
// *CorruptError.
func Salvage(dir string, fs vfs.FS) (*Salvaged, error) {
	s := &Salvaged{Before: &State{}}
	snapName := path.Join(dir, SnapshotName)
	raw, found, err := readFile(fs, snapName)
	if found {
		s.Before, s.Base, err = DecodeSnapshot(snapName, raw)
	}
	if err != nil {
		return nil, err
	}
	if raw, _, err = readFile(fs, path.Join(dir, LogName)); err != nil {
		return nil, err
	}
	if base, err := decodeLogHeader(raw); err == nil && base > s.Base {
		err = fmt.Errorf("ends at revision %d, the log begins after %d", s.Base, base)
		return nil, &CorruptError{Path: snapName, Err: err}
	}
	s.After = s.Before
	end := int64(logHeaderLen)
	for pos := end; pos < int64(len(raw)); pos++ {
		c, n, err := decodeRecord(raw[pos:], pos)
		// The checksum vouches for the position, not for the file: a revision that goes back, or that is further on than
		// the bytes between could hold, is of another log, or the snapshot has it.
		if lost := int64(c.Rev - s.Last() - 1); err != nil || lost < 0 || lost > (pos-end)/recordLenMin {
			continue
		}
		for s.Last()+1 < c.Rev {
			s.Changes = append(s.Changes, Change{Rev: s.Last() + 1})
		}
		s.Changes, s.After = append(s.Changes, c), s.After.apply(c.Ops, c.Rev)
		end = pos + int64(n)
		pos = end - 1
	}
	s.Beyond = max(int64(len(raw))-end+recordLenMin-1, 0) / recordLenMin
	return s, nil
}

// Last is the revision of the last change, or the base.
func (s *Salvaged) Last() Rev { return s.Base + Rev(len(s.Changes)) }

// Encode is a log file for the same snapshot: the changes under their old revisions, then ops as revision Last()+1.
func (s *Salvaged) Encode(ops []Op) []byte {
	b := appendLogHeader(nil, s.Base)
	for _, c := range s.Changes {
		b = appendRecord(b, int64(len(b)), c)
	}
	return appendRecord(b, int64(len(b)), Change{Rev: s.Last() + 1, Ops: ops})
}
