package plog

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"slices"
	"sort"

	ckpt "sekali/internal/storage/checkpoint"
	"sekali/internal/vfs"
	"sekali/segment"
)

// EpochFile is Apache Kafka's leader epoch checkpoint (spec: on disk, 2). Open rebuilds a missing one from the batches.
const EpochFile = "leader-epoch-checkpoint"

// epochStart is one entry of the leader epoch cache: the epoch and the offset of its first batch. Both rise strictly
// from entry to entry. A published slice of them is immutable.
type epochStart struct {
	epoch int32
	start int64
}

// addEpoch is list with a new last entry; entries with an epoch or a start at or above its own go.
func addEpoch(list []epochStart, epoch int32, start int64) []epochStart {
	n := sort.Search(len(list), func(i int) bool { return list[i].epoch >= epoch || list[i].start >= start })
	return append(slices.Clone(list[:n]), epochStart{epoch, start})
}

// cutEpochs is list without what lies outside [start, end): after a cut of the head the entry that covers start stays,
// moved there.
func cutEpochs(list []epochStart, start, end int64) []epochStart {
	n := sort.Search(len(list), func(i int) bool { return list[i].start >= end })
	list = list[:n]
	first := sort.Search(len(list), func(i int) bool { return list[i].start > start }) - 1
	if first < 0 {
		return list
	}
	list = slices.Clone(list[first:])
	list[0].start = start
	return list
}

// epochEnd answers OffsetForLeaderEpoch (KIP-101, KIP-320; spec: on disk, 7) for a log whose latest epoch, with an
// entry or without one yet, is latest and which ends at end.
func epochEnd(list []epochStart, latest int32, end int64, epoch int32) (int32, int64) {
	switch {
	case epoch == latest:
		return latest, end
	case epoch > latest || epoch < 0:
		return -1, -1
	}
	i := sort.Search(len(list), func(i int) bool { return list[i].epoch > epoch })
	next := end
	if i < len(list) {
		next = list[i].start
	}
	if i == 0 {
		return epoch, next
	}
	return list[i-1].epoch, next
}

// EpochEnd returns the largest epoch at or below the given one that wrote here, and the offset behind its last batch;
// -1 and -1 if that is not defined. For the present epoch it is the end of the log.
func (l *Log) EpochEnd(epoch int32) (int32, int64) {
	list := *l.epochs.Load()
	return epochEnd(list, l.Epoch(), l.end.Load(), epoch)
}

// EpochAt is the leader epoch of the batch that holds offset, -1 if no entry covers it.
func (l *Log) EpochAt(offset int64) int32 {
	list := *l.epochs.Load()
	i := sort.Search(len(list), func(i int) bool { return list[i].start > offset })
	if i == 0 {
		return -1
	}
	return list[i-1].epoch
}

// enter puts this start's epoch into the cache before the first append; later calls cost one load. It runs in the
// appender, without Log.mu; no append of this start can have moved the end meanwhile, as each comes through here.
func (l *Log) enter() error {
	if l.entered.Load() {
		return nil
	}
	l.epochMu.Lock()
	defer l.epochMu.Unlock()
	if d := l.down.Load(); d != nil {
		return d.err
	}
	if !l.entered.Load() {
		l.beginEpoch(l.epoch, l.end.Load())
		l.entered.Store(true)
	}
	return nil
}

// follow enters the epoch of a replicated batch that begins at start, before the batch is appended.
func (l *Log) follow(epoch int32, start int64) {
	l.epochMu.Lock()
	defer l.epochMu.Unlock()
	l.beginEpoch(epoch, start)
}

// beginEpoch adds an epoch to the cache, unless it is there; under epochMu. The file follows with saveEpochs.
func (l *Log) beginEpoch(epoch int32, start int64) {
	list := *l.epochs.Load()
	if n := len(list); n > 0 && list[n-1].epoch >= epoch {
		return
	}
	list = cutEpochs(addEpoch(list, epoch, start), l.lim.start.Load(), math.MaxInt64)
	l.epochs.Store(&list)
	l.epochsSaved = min(l.epochsSaved, start)
}

// cutEpochHead takes out the epochs that ended below a new log start. The file follows with the next entry: a start
// cuts what it reads the same way.
func (l *Log) cutEpochHead(start int64) {
	l.epochMu.Lock()
	defer l.epochMu.Unlock()
	list := cutEpochs(*l.epochs.Load(), start, math.MaxInt64)
	l.epochs.Store(&list)
}

// saveEpochs returns when the file is right, durably, about all offsets below the given one; mostly it is already.
// The file must cover what is below the recovery point. Above it recovery reads the epochs from the batches, so no
// append waits for this write. A full disk gives ErrFull; any other failure takes the log offline, as every failed
// write does.
func (l *Log) saveEpochs(below int64) error {
	l.epochWriter.Lock()
	defer l.epochWriter.Unlock()
	if d := l.down.Load(); d != nil {
		return d.err
	}
	l.epochMu.Lock()
	list, saved := *l.epochs.Load(), l.epochsSaved
	if saved < below {
		l.epochsSaved = math.MaxInt64 // an epoch that begins during the write lowers it again
	}
	l.epochMu.Unlock()
	if saved >= below {
		return nil
	}
	err := vfs.WriteFileAtomic(l.o.FS, l.o.Dir, EpochFile, encodeEpochs(list))
	if err == nil {
		return nil
	}
	l.epochMu.Lock()
	l.epochsSaved = min(l.epochsSaved, saved)
	l.epochMu.Unlock()
	if vfs.IsNoSpace(err) {
		l.o.Events.Fault("leader epoch", err)
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return l.fail("leader epoch", err)
}

// epochsSaved is the offset below which the file agrees with the epochs that recovery has found.
func (r *recovery) epochsSaved(found []epochStart, start int64) int64 {
	cached := cutEpochs(r.cached, start, math.MaxInt64)
	switch {
	case r.lost:
		return 0
	case slices.Equal(cached, found):
		return math.MaxInt64
	}
	return r.from
}

func encodeEpochs(list []epochStart) []byte {
	entries := make([]ckpt.Epoch, len(list))
	for i, e := range list {
		entries[i] = ckpt.Epoch{Epoch: e.epoch, Start: e.start}
	}
	return ckpt.EncodeEpochs(entries)
}

// errEpochs: a leader epoch checkpoint that cannot be read as one. It is made anew from the batches.
var errEpochs = errors.New("plog: leader epoch checkpoint is damaged")

// readEpochs reads the checkpoint of a directory; a missing file is an empty list and ok is false then.
func readEpochs(fsys vfs.FS, dir string) (list []epochStart, ok bool, err error) {
	name := path.Join(dir, EpochFile)
	st, err := fsys.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	if st.Size > checkpointMax {
		return nil, true, errEpochs
	}
	b, err := vfs.ReadFile(fsys, name)
	if err != nil {
		return nil, false, err
	}
	list, err = decodeEpochs(b)
	return list, true, err
}

func decodeEpochs(b []byte) (list []epochStart, err error) {
	entries, fault := ckpt.DecodeEpochs(b)
	if fault != nil {
		return nil, errEpochs
	}
	for _, e := range entries {
		list = append(list, epochStart{e.Epoch, e.Start})
	}
	return list, nil
}

// walkEpochs makes the leader epoch cache anew from the batch headers of the whole log.
func (r *recovery) walkEpochs() error {
	r.epochs = nil
	for _, s := range r.segs {
		w := r.l.walk(s, s.Size())
		for pos := int64(0); pos < w.end; {
			h, next, err := w.header(pos)
			if n := len(r.epochs); err == nil && r.o.Replicated && n > 0 && h.LeaderEpoch() < r.epochs[n-1].epoch {
				err = &segment.CorruptError{Path: r.l.pathOf(s), Pos: pos, Err: segment.ErrEpoch}
			}
			if err != nil {
				w.close()
				return err
			}
			if n := len(r.epochs); h.LeaderEpoch() >= 0 && (n == 0 || r.epochs[n-1].epoch < h.LeaderEpoch()) {
				r.epochs = addEpoch(r.epochs, h.LeaderEpoch(), h.BaseOffset())
			}
			pos = next
		}
		w.close()
	}
	return nil
}
