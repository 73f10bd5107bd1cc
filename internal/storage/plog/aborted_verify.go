package plog

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"slices"

	"sekali/batch"
	"sekali/index"
	"sekali/internal/vfs"
	"sekali/pidmap"
	"sekali/segment"
)

// verifiedBytesMax is the size above which a log has an AbortedFile even without aborts, so that no start reads it.
const verifiedBytesMax = 1 << 20

// verifyAborted compares transaction indexes that have no checksums with the abort markers below the scan, and has all
// of them rebuilt if one lacks an entry. A log without any trace of a transaction is not read.
func (r *recovery) verifyAborted() error {
	r.judged = r.sumless && !r.unvouched && r.from > r.firstBase()
	if !r.judged || !r.hasTransactions() {
		return nil
	}

	// An index that lacks an entry ends the search, since all of them are rebuilt then.
	open := map[int64]bool{}
	for _, base := range r.bases {
		if base >= r.from {
			break
		}
		err := r.verifyIndex(base, open)
		if errors.Is(err, ErrAborted) {
			r.l.fault("index", err)
			r.unvouched = true
			// Unreadable checksums make the next start rebuild too, which may not know of the transactions.
			if err := vfs.WriteFileAtomic(r.o.FS, r.o.Dir, AbortedFile, nil); err != nil && r.o.Transactions {
				return err
			}
			break
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// vouchNoAborts gives a large log an AbortedFile without entries. That only shortens the next start, so it may fail.
func (l *Log) vouchNoAborts() {
	if l.ck.sumless && l.Size() > verifiedBytesMax {
		l.ck.sumless = vfs.WriteFileAtomic(l.o.FS, l.o.Dir, AbortedFile, encodeAborted(nil)) != nil
	}
}

func (r *recovery) hasTransactions() bool {
	found := r.o.Transactions
	for next := 0; next >= 0 && !found; {
		next = r.pids.Each(next, func(p pidmap.Producer) { found = found || p.CoordEpoch >= 0 || p.TxnFirst >= 0 })
	}
	return found || slices.ContainsFunc(r.bases, func(base int64) bool {
		st, err := r.o.FS.Stat(path.Join(r.o.Dir, segment.Name(base, segment.TxnSuffix)))
		return err == nil && st.Size > 0
	})
}

// verifyIndex returns ErrAborted if the index of a segment lacks an entry.
func (r *recovery) verifyIndex(base int64, open map[int64]bool) error {
	aborts, err := r.abortsIn(base, open)
	if err != nil || len(aborts) == 0 {
		return err
	}

	name := path.Join(r.o.Dir, segment.Name(base, segment.TxnSuffix))
	b, err := readHead(r.o.FS, name, segment.SizeMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the scan rebuilds it
	}

	for i := range len(b) / index.TxnEntryLen {
		if _, t := index.TxnAt(b, i); aborts[t.Last] == t.PID {
			delete(aborts, t.Last)
		}
	}

	if err == nil && len(aborts) > 0 {
		err = &segment.IndexError{Path: name, Err: fmt.Errorf("%w: it lacks %d", ErrAborted, len(aborts))}
	}
	return err
}

// abortsIn returns the producer id by the offset of each marker in a segment that aborts records. open holds the
// producers with undecided records, from one segment to the next.
func (r *recovery) abortsIn(base int64, open map[int64]bool) (map[int64]int64, error) {
	f, err := r.o.FS.OpenFile(path.Join(r.o.Dir, segment.Name(base, segment.LogSuffix)), os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}

	size, err := f.Size()
	aborts := map[int64]int64{}
	in := segment.NewReader(f, base, size)
	in.Holes, in.Epoch = math.MaxInt64, math.MinInt32
	in.Ahead = true
	for in.Next < r.from && in.Pos < size {
		v, bad := in.Read()
		if bad != nil { // reads and the scrub report damage, which must not keep the other batches offline
			clear(open)
			break
		}

		if pid, _ := v.Producer(); v.Attrs().Control() {
			if m, err := batch.ParseMarker(v); err == nil && !m.Commit && open[pid] {
				aborts[v.LastOffset()] = pid
			}
			delete(open, pid)
		} else if v.Attrs().Transactional() && v.Count() > 0 {
			open[pid] = true
		}
	}

	return aborts, errors.Join(err, f.Close())
}
