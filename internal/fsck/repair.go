package fsck

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path"
	"slices"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/storage/checkpoint"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/segment"
)

// repair is what would make a partition open again: it is planned while the partition is checked and applied when it
// was confirmed. Whatever it takes off the log is kept beside it.
//
// Offsets up to the durable mark were told to clients, so none of them is given out again: where records are lost at
// the end of a log, batches without records take their place, and the log ends where it did.
//
// The order of apply is such that a crash in between leaves a directory that still tells of the damage: first the bytes
// are copied aside, then the marks are filed, then files go, and at last the log grows up to the mark again.
type repair struct {
	part *Partition
	dir  string
	lost *store.Replica // on a cluster node: this copy is marked, and of the rest only id counts

	segs  []segFile
	snaps []int64
	start int64
	first int64 // base offset of the first segment
	every int   // index.interval.bytes

	breaches []breach
	shrunk   []plog.SegmentSize // compacted segments, with the bytes that they lack
	holes    int64              // below this offset compaction may have left some

	at       int   // segment in which the log is cut; -1: nowhere
	pos      int64 // there
	to       int64 // what is left of the log ends at this offset; -1: all is
	batches  int64 // whole ones that are cut
	records  int64 // in them
	oldEnd   int64 // up to here offsets are not given out again
	newEnd   int64 // where the log ends as it was read, what breaches cover included
	newStart int64 // the log start is raised to it; -1: it stays
	tierEnd  int64 // the bucket stands in for what a raised start drops below it

	id      store.TopicID // written into partition.metadata; zero: it stays
	gone    bool          // the directory is missing and made anew
	indexes []int64       // base offsets of segments whose index files go
	txns    []int64       // of those whose transaction index is wrong
	bad     []int64       // snapshots that go
	epochs  bool          // the leader epochs are written anew
	list    []checkpoint.Epoch
	told    *epochCheck
	idFiles []int64
	idRuns  []int64
	badIDs  bool // one of them is wrong

	kept []coord.Logged // appended to __transaction_state, for the transactions that are in doubt

	queues bool // share groups may keep their state here

	recovery, mark store.Offsets // of the directory as they were read; nil: unreadable
	starts         store.Offsets
}

func newRepair(p *partCheck) *repair {
	return &repair{part: p.out, dir: p.dir, segs: p.segs, snaps: slices.Clone(p.snaps), start: p.start, first: p.segs0(),
		every: p.cfg.IndexInterval, at: -1, to: -1, newStart: -1, oldEnd: p.mark, recovery: p.k.recovery, mark: p.k.marks,
		starts: p.k.starts, told: &p.epochs, idFiles: p.idFiles, idRuns: p.idRuns, queues: p.mayHoldQueues()}
}

// cuts tells whether the log itself gets shorter.
func (r *repair) cuts() bool { return r.to >= 0 }

// cut ends the log at a position of a segment. Only the first call counts: what lies behind goes with it.
func (r *repair) cut(seg int, pos, next int64) {
	if r.cuts() {
		return
	}
	r.at, r.pos, r.to = seg, pos, next
	r.breaches = slices.DeleteFunc(r.breaches, func(b breach) bool { return b.seg > seg || b.seg == seg && b.to > pos })
}

// short lets a log that has no segment, or was closed below the mark, end where it ends. The offsets up to oldEnd are
// lost.
func (r *repair) short(end, oldEnd int64) {
	if !r.cuts() {
		r.to, r.oldEnd = end, oldEnd
	}
}

// end is the offset that new records follow at.
func (r *repair) end() int64 {
	switch {
	case !r.cuts():
		return r.newEnd
	case r.oldEnd-r.to > coverMax:
		return r.to
	}
	return max(r.to, r.oldEnd)
}

// behind notes a whole batch read behind what was found: it is cut, or shows that the disk gives what lies there.
func (r *repair) behind(v batch.View) {
	for i := len(r.breaches) - 1; i >= 0 && !r.breaches[i].sure; i-- {
		r.breaches[i].sure = true
	}
	if r.cuts() {
		r.batches++
		r.records += int64(v.Count())
		r.oldEnd = max(r.oldEnd, v.LastOffset()+1)
	}
}

func (r *repair) raiseStart(first int64)  { r.newStart = first }
func (r *repair) dropSnapshot(at int64)   { r.bad = append(r.bad, at) }
func (r *repair) path(name string) string { return path.Join(r.dir, name) }
func (r *repair) place() store.Place {
	return store.Place{Topic: r.part.Topic, Partition: r.part.Partition}
}
func (r *repair) logName(i int) string {
	return segment.Name(r.segs[i].base, segment.LogSuffix+r.segs[i].suffix)
}
func (r *repair) logBytes(i int) int64 { return r.segs[i].size }
func (r *repair) laterFrom() int       { return r.at + btoi(r.at == 0 || r.pos > 0) }
func (r *repair) truncates() bool      { return r.at >= 0 && r.laterFrom() > r.at }

// cutBytes is how much of the log goes.
func (r *repair) cutBytes() (n int64) {
	if r.at < 0 {
		return 0
	}
	n = r.segs[r.at].size - r.pos
	for i := r.at + 1; i < len(r.segs); i++ {
		n += r.segs[i].size
	}
	return n
}

// reindex lets the index files of a segment be made anew. txn: it is the transaction index that is wrong.
func (r *repair) reindex(base int64, txn bool) {
	r.indexes = append(r.indexes, base)
	if txn {
		r.txns = append(r.txns, base)
	}
}

// doubted takes back that a transaction index is wrong: it was held against a segment that lacks its end.
func (r *repair) doubted(base int64) {
	r.txns = slices.DeleteFunc(r.txns, func(b int64) bool { return b == base })
}

// rewritten tells whether a segment gets new index files with its new .log.
func (r *repair) rewritten(base int64) bool {
	return slices.ContainsFunc(r.breaches, func(b breach) bool { return r.segs[b.seg].base == base })
}

// points are the marks as they will be: nothing vouches any more for what goes. Up to the durable mark the next check
// covers what this repair has not, if it is interrupted.
func (r *repair) points() (recovery, mark int64) {
	recovery, mark = r.recovery[r.place()], r.mark[r.place()]
	limit := int64(math.MaxInt64)
	if r.cuts() {
		limit, mark = r.to, min(mark, r.to)
		if r.end() > r.to {
			mark = r.part.Mark
		}
	}
	if len(r.kept) > 0 {
		mark = r.end() + int64(len(r.kept))
	}
	gone := r.goneIndexes()
	for _, base := range gone {
		limit = min(limit, base)
	}
	for _, w := range r.breaches {
		if !w.kept && w.first < recovery && recovery < w.next {
			limit = min(limit, w.first) // no batch begins there any more
		}
	}
	if limit < math.MaxInt64 || len(r.bad) > 0 {
		recovery = min(recovery, r.snapshotBelow(limit))
	}
	return recovery, mark
}

// snapshotBelow is the offset of the newest sound snapshot at or below an offset, the first segment's without one.
func (r *repair) snapshotBelow(limit int64) int64 {
	at := min(r.first, limit)
	for _, s := range r.snaps {
		if s <= limit && s >= r.first && !slices.Contains(r.bad, s) {
			at = max(at, s)
		}
	}
	return at
}

// describe says exactly what apply will do.
func (r *repair) describe(w io.Writer) {
	fmt.Fprintf(w, "\n%s\n", r.part.name())
	if r.lost != nil {
		r.describeLost(w)
		return
	}
	switch {
	case r.gone:
		fmt.Fprintf(w, "  make %s anew, without records\n", r.dir)
	case r.id != (store.TopicID{}):
		fmt.Fprintf(w, "  take the files for those of topic %s and write its id %s into %s\n", r.part.Topic, r.id,
			r.path(store.TopicIDFile))
	}
	if r.newStart >= 0 {
		fmt.Fprintf(w, "  raise the log start from %d to %d\n", r.start, r.newStart)
		if r.newStart > r.tierEnd {
			fmt.Fprintf(w, "  LOST: %s\n", span(max(r.start, r.tierEnd), r.newStart-1))
		}
	}
	r.describeBreaches(w)
	for _, s := range r.shrunk {
		fmt.Fprintf(w, "  take %s as it is\n  LOST: %d bytes of batches among %s; which ones is not known\n",
			r.path(segment.Name(s.Base, segment.LogSuffix)), s.Bytes, span(s.Base, s.End-1))
	}
	switch {
	case r.truncates():
		fmt.Fprintf(w, "  cut %s at position %d, offset %d\n", r.path(r.logName(r.at)), r.pos, r.to)
	case r.cuts() && r.end() == r.to:
		fmt.Fprintf(w, "  end the log at offset %d\n", r.to)
	}
	if r.cuts() && r.oldEnd > r.to {
		fmt.Fprintf(w, "  LOST: %s; new records follow at %d\n", span(r.to, r.oldEnd-1), r.end())
	}
	if n := r.cutBytes(); n > 0 {
		fmt.Fprintf(w, "  %d bytes, %d whole batches among them, are kept aside under names that end in %s\n", n, r.batches,
			segment.CutSuffix)
	}
	if r.at >= 0 {
		for i := r.laterFrom(); i < len(r.segs); i++ {
			fmt.Fprintf(w, "  take %s out of the log (%d bytes)\n", r.path(r.logName(i)), r.logBytes(i))
		}
	}
	for _, at := range r.goneSnapshots() {
		fmt.Fprintf(w, "  remove %s\n", r.path(segment.Name(at, snapshotSuffix)))
	}
	for _, base := range r.goneIndexes() {
		fmt.Fprintf(w, "  remove the index files of %s, to be made anew\n", r.path(segment.Name(base, segment.LogSuffix)))
	}
	r.describeIDFiles(w)
	r.describeKept(w)
	r.describeQueues(w)
	if r.epochs {
		fmt.Fprintf(w, "  write %s anew from the batches\n", r.path(epochName))
	}
	recovery, mark := r.points()
	fmt.Fprintf(w, "  durable mark %d (was %d), recovery point %d (was %d)\n", mark, r.mark[r.place()], recovery,
		r.recovery[r.place()])
}

// goneSnapshots are those above the new end, those that are wrong, and those of an offset where no batch will begin.
func (r *repair) goneSnapshots() (out []int64) {
	inside := func(at int64) bool {
		return slices.ContainsFunc(r.breaches, func(w breach) bool { return !w.kept && w.first < at && at < w.next })
	}
	for _, at := range r.snaps {
		if slices.Contains(r.bad, at) || r.cuts() && at > r.to || inside(at) {
			out = append(out, at)
		}
	}
	return out
}

// goneIndexes are the segments whose index files go: wrong ones, and those of what is cut.
func (r *repair) goneIndexes() []int64 {
	out := slices.DeleteFunc(slices.Clone(r.indexes), func(base int64) bool {
		return r.rewritten(base) && !slices.Contains(r.txns, base)
	})
	if r.cuts() && len(r.segs) > 0 {
		from := r.at
		if from < 0 {
			from = len(r.segs) - 1
		}
		for _, s := range r.segs[from:] {
			out = append(out, s.base)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// apply does it. After an error the directory is as described at repair; it may be called for again by another check.
func (r *repair) apply(fs vfs.FS, dir string) error {
	if r.lost != nil {
		return r.markLost(fs, dir)
	}
	if err := errors.Join(vfs.IgnoreMissing(fs.Remove(path.Join(dir, store.CleanFile))), fs.SyncDir(dir)); err != nil {
		return err
	}
	if r.gone {
		if err := vfs.MkdirAllSync(fs, r.dir, 0o755); err != nil {
			return err
		}
	}
	if err := r.removeIDFiles(fs); err != nil {
		return err
	}
	if err := r.forgetSizes(fs); err != nil {
		return err
	}
	if r.id != (store.TopicID{}) {
		if err := store.WritePartitionID(fs, r.dir, r.id); err != nil {
			return err
		}
	}
	if err := r.ordered(fs); err != nil {
		return err
	}
	if err := r.keepTail(fs); err != nil {
		return err
	}
	if err := r.fileMarks(fs, dir); err != nil {
		return err
	}
	if err := r.rewrite(fs); err != nil {
		return err
	}
	if err := r.removeDerived(fs); err != nil {
		return err
	}
	if r.at >= 0 {
		if err := r.cutLog(fs); err != nil {
			return err
		}
	}
	if r.cuts() {
		if err := r.cover(fs, r.to, r.end(), -1); err != nil {
			return err
		}
	}
	if err := r.appendKept(fs); err != nil {
		return err
	}
	if r.epochs {
		if err := vfs.WriteFileAtomic(fs, r.dir, epochName, encodeEpochs(r.list, r.to)); err != nil {
			return err
		}
	}
	return fs.SyncDir(r.dir)
}

// encodeEpochs is the leader epoch checkpoint of the epochs that begin below end; -1: of all.
func encodeEpochs(list []checkpoint.Epoch, end int64) []byte {
	if end >= 0 {
		list = slices.DeleteFunc(slices.Clone(list), func(e checkpoint.Epoch) bool { return e.Start >= end })
	}
	return checkpoint.EncodeEpochs(list)
}

// fileMarks files the new offsets, first the durable mark: the recovery point may have told it. An unreadable file
// stays as it is: a start takes it for empty, which is lower than anything. But where the log is to grow up to the mark
// again, the file has to say so.
func (r *repair) fileMarks(fs vfs.FS, dir string) error {
	recovery, mark := r.points()
	if r.mark == nil && (r.cuts() && r.end() > r.to || len(r.kept) > 0) {
		r.mark = store.Offsets{}
	}
	for _, f := range []struct {
		name string
		o    store.Offsets
		at   int64
	}{{store.MarkFile, r.mark, mark}, {store.RecoveryFile, r.recovery, recovery}, {store.StartFile, r.starts,
		r.newStart}} {
		if old, ok := f.o[r.place()]; f.o == nil || f.at < 0 || ok && old == f.at || !ok && f.at == 0 {
			continue
		}
		f.o[r.place()] = f.at
		if err := store.WriteOffsets(fs, dir, f.name, f.o); err != nil {
			return err
		}
	}
	return nil
}

// removeDerived removes snapshots and index files; the .index goes first, because a start notices its absence. What
// vouches for the transaction indexes goes last: until then a start makes those anew that are not as they were.
func (r *repair) removeDerived(fs vfs.FS) error {
	for _, at := range r.goneSnapshots() {
		if err := vfs.IgnoreMissing(fs.Remove(r.path(segment.Name(at, snapshotSuffix)))); err != nil {
			return err
		}
	}
	gone := r.goneIndexes()
	for _, kind := range []string{segment.IndexSuffix, segment.TimeSuffix, segment.TxnSuffix} {
		for _, base := range gone {
			if err := vfs.IgnoreMissing(fs.Remove(r.path(segment.Name(base, kind)))); err != nil {
				return err
			}
		}
		if err := fs.SyncDir(r.dir); err != nil {
			return err
		}
	}
	return vfs.IgnoreMissing(fs.Remove(r.path(plog.AbortedFile)))
}

// cutLog takes the later segments out, from the last on, then cuts.
func (r *repair) cutLog(fs vfs.FS) error {
	for i := len(r.segs) - 1; i >= r.laterFrom(); i-- {
		if r.segs[i].size == 0 {
			if err := fs.Remove(r.path(r.logName(i))); err != nil {
				return err
			}
			continue
		}
		name, err := r.aside(fs, r.segs[i].base)
		if err != nil {
			return err
		}
		if err := fs.Rename(r.path(r.logName(i)), name); err != nil {
			return err
		}
	}
	if err := fs.SyncDir(r.dir); err != nil || !r.truncates() {
		return err
	}
	f, err := fs.OpenFile(r.path(r.logName(r.at)), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if err = f.Truncate(r.pos); err == nil {
		err = f.Datasync()
	}
	return errors.Join(err, f.Close())
}
