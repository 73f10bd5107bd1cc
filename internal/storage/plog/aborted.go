package plog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"sekali/index"
	ckpt "sekali/internal/storage/checkpoint"
	"sekali/internal/vfs"
	"sekali/segment"
)

// AbortedFile is the name of the checksums of a partition's transaction indexes, which have none of their own: without
// them one that was cut between two entries looks like one that never had more. A small partition that never had an
// aborted transaction has no such file, and Kafka does not look at it.
const AbortedFile = "sekali.aborted"

// abortedSum vouches for the transaction index of one segment: for its entries with a marker below offset end, which is
// the end of the segment or the recovery point, whichever is lower.
type abortedSum struct {
	base, end int64
	sum       index.TxnSum
}

// ErrAborted: the transaction index of a segment does not hold what it did when it was vouched for. It is made anew
// from the log, and the error told to Events.
var ErrAborted = errors.New("plog: aborted transactions are not those that were written")

// errAborted: a file of checksums that cannot be read as one. All indexes are made anew from the log, and a new file
// with the next recovery point.
var errAborted = errors.New("plog: checksums of the transaction indexes are damaged")

// vouchAborted makes durable what the transaction indexes of segs hold below an offset, which is or becomes the
// recovery point; the entries are durable already. Compaction calls it without the segments it is about to replace:
// what the file says must be true at every moment, or a crash would make a sound index look damaged. chore is held.
func (l *Log) vouchAborted(segs []*segment.Segment, below int64) error {
	list, err := abortedSums(segs, below)
	if err != nil {
		return err
	}
	if err := l.storeAborted(list); err != nil {
		return err
	}
	l.vouchNoAborts()
	return nil
}

func (l *Log) storeAborted(list []abortedSum) error {
	if slices.Equal(list, l.ck.aborted) && !l.ck.unvouched {
		return nil
	}
	if err := vfs.WriteFileAtomic(l.o.FS, l.o.Dir, AbortedFile, encodeAborted(list)); err != nil {
		return err
	}
	l.ck.aborted, l.ck.unvouched, l.ck.sumless = list, false, false
	return nil
}

// beginAborted takes over what the file of checksums says. If it is not all that it should say, as in a directory that
// had none, the recovery point is told again as soon as possible, and the file made with it.
func (l *Log) beginAborted(r *recovery) error {
	l.ck.aborted, l.ck.unvouched, l.ck.sumless = r.aborted, r.unvouched, r.sumless
	if r.unvouched {
		l.ck.recovery, l.ck.wanted = l.segs[0].ID().Base, true
		return nil
	}
	list, err := abortedSums(l.segs, r.state)
	if err != nil {
		return err
	}
	if !slices.Equal(list, r.aborted) {
		l.ck.recovery, l.ck.wanted = l.segs[0].ID().Base, true
	} else if r.judged {
		l.vouchNoAborts() // at once, so that a start which is interrupted keeps its progress
	}
	if r.older == nil {
		return nil
	}
	if list, err = l.withPresent(r.aborted); err != nil {
		return err
	}
	return l.storeAborted(list)
}

// withPresent adds to checksums those of the same indexes as they are in memory, where they differ. Indexes that are
// made anew lack what compaction has removed since; until they are written the next start may find either.
func (l *Log) withPresent(old []abortedSum) (list []abortedSum, err error) {
	list = slices.Clone(old)
	for _, a := range old {
		i := l.view.Load().floor(a.base)
		if i < 0 || l.segs[i].ID().Base != a.base {
			continue
		}
		if a.sum, err = l.segs[i].TxnSum(a.end); err != nil {
			return nil, err
		}
		if !slices.Contains(list, a) {
			list = append(list, a)
		}
	}
	return list, nil
}

func abortedSums(segs []*segment.Segment, below int64) (list []abortedSum, err error) {
	for _, s := range segs {
		a := abortedSum{base: s.ID().Base, end: min(s.NextOffset(), below)}
		if a.base >= below || !s.HasAborted() {
			continue
		}
		if a.sum, err = s.TxnSum(a.end); err != nil {
			return nil, err
		}
		if a.sum.Entries > 0 {
			list = append(list, a)
		}
	}
	return list, nil
}

// abortedAgree holds the transaction index of the segment with this base against its checksum, as far as the scan will
// not make it anew: below offset end. A file that cannot be read is told by who opens the segment.
func (r *recovery) abortedAgree(base, end int64) error {
	most := -1
	for _, a := range r.aborted {
		if a.base == base && a.end == end {
			most = max(most, a.sum.Entries)
		}
	}
	if most < 0 {
		return nil
	}
	name := path.Join(r.o.Dir, segment.Name(base, segment.TxnSuffix))
	b, err := readHead(r.o.FS, name, int64(most+1)*index.TxnEntryLen)
	vouched := func(b []byte) bool { return slices.Contains(r.aborted, abortedSum{base, end, index.SumTxnIndex(b)}) }
	if b = index.TxnsBelow(b, end); err != nil || vouched(b) {
		return nil
	}
	// A power cut may leave zeros behind all that was vouched for, which read as a marker at offset 0.
	if n := most * index.TxnEntryLen; len(b) > n && vouched(b[:n]) {
		if torn := index.CheckTxnIndex(b, base); torn != nil {
			return &segment.IndexError{Path: name, Err: torn}
		}
	}
	return &segment.IndexError{Path: name, Err: ErrAborted}
}

// readHead reads at most the first n bytes of a file.
func readHead(fsys vfs.FS, name string, n int64) (b []byte, err error) {
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	size, err := f.Size()
	if err == nil {
		b = make([]byte, min(size, n))
		_, err = f.ReadAt(b, 0)
	}
	return b, errors.Join(err, f.Close())
}

// readAborted reads the checksums of the transaction indexes. A file that cannot be used stays until the indexes
// that are made anew for it are on the disk: without it a start would take the old ones as they are.
func (r *recovery) readAborted() {
	name := path.Join(r.o.Dir, AbortedFile)
	b, err := readHead(r.o.FS, name, checkpointMax)
	if err == nil {
		r.aborted, err = decodeAborted(b)
	}
	if r.sumless = errors.Is(err, fs.ErrNotExist); err != nil && !r.sumless {
		r.l.fault("index", fmt.Errorf("%s: %w", name, err))
		r.unvouched = true
	}
}

func encodeAborted(list []abortedSum) []byte {
	return ckpt.Encode(list, func(b []byte, a abortedSum) []byte {
		return fmt.Appendf(b, "%d %d %d %08x", a.base, a.end, a.sum.Entries, a.sum.CRC)
	})
}

func decodeAborted(b []byte) (list []abortedSum, err error) {
	lines, fault := ckpt.Parse(b, 4)
	if fault != nil || len(b) == 0 {
		return nil, errAborted
	}
	for _, line := range lines {
		var a abortedSum
		_, err := fmt.Sscanf(strings.Join(line.Fields, " "), "%d %d %d %x", &a.base, &a.end, &a.sum.Entries, &a.sum.CRC)
		if err != nil || a.sum.Entries < 0 || a.sum.Entries > segment.SizeMax {
			return nil, errAborted
		}
		list = append(list, a)
	}
	return list, nil
}

// adopt adds the transaction indexes that Kafka has not made because they would be empty.
func (r *recovery) adopt() error {
	if !r.o.Adopt || len(r.bases) == 0 {
		return nil
	}
	for _, base := range r.bases {
		f, err := r.o.FS.OpenFile(path.Join(r.o.Dir, segment.Name(base, segment.TxnSuffix)), os.O_RDWR|os.O_CREATE, 0o644)
		if err == nil {
			err = f.Close()
		}
		if err != nil {
			return err
		}
	}
	return r.o.FS.SyncDir(r.o.Dir)
}
