package plog

import (
	"fmt"
	"path"
	"slices"

	"sekali/batch"
	"sekali/internal/vfs"
	"sekali/pidmap"
	"sekali/segment"
)

// enterRead keeps truncations away until leaveRead. Both do nothing for a log that is not replicated. Only code that
// looks into segments needs it: what a Fetch holds lies below the high watermark, where nothing is cut.
func (r *replication) enterRead() *replication {
	if r != nil {
		r.gate.RLock()
	}
	return r
}

func (r *replication) leaveRead() {
	if r != nil {
		r.gate.RUnlock()
	}
}

// Truncate removes the batch that holds offset, and all behind it, from a log that follows an epoch. Segments, indexes,
// aborted transactions, leader epochs and producer state go back together, durably; no mark changes (R9). The log stays
// in service: Truncate waits for a commit round under way, and holds Log.mu over no disk access.
//
// Errors: ErrNotFollower, ErrCommitted, ErrFull and those of Log.Err. Once the cut has begun, any failure takes the log
// offline; recovery then finds it cut or not.
func (l *Log) Truncate(epoch int32, offset int64) error {
	if l.rep == nil {
		return ErrNotFollower
	}

	defer l.endCleaning()()
	l.chore.Lock()
	defer l.chore.Unlock()

	resume, err := l.suspendIDs(max(offset, l.lim.high.Load()))
	defer resume()
	if err != nil {
		return l.fail("truncate", err)
	}

	if err := l.lockFollower(epoch); err != nil {
		return err
	}
	if offset >= l.end.Load() {
		l.mu.Unlock()
		return nil
	}

	// A round that is under way holds segments, so the cut waits for it. Later rounds see cutting, and flush nothing.
	r := l.rep
	r.cutting = true
	for r.flushing {
		r.idle.Wait()
	}
	l.mu.Unlock()

	r.gate.Lock()
	err = l.cutTail(offset)
	r.gate.Unlock()

	l.mu.Lock()
	r.cutting = false
	r.idle.Broadcast()
	l.mu.Unlock()
	r.dirty() // the rounds in between have flushed nothing
	return err
}

// cutTail is Truncate with writers, rounds, readers and housekeeping kept out.
func (l *Log) cutTail(offset int64) error {
	if err := l.voidEntries(); vfs.IsNoSpace(err) && l.Err() == nil {
		return fmt.Errorf("%w: %w", ErrFull, err)
	} else if err != nil {
		return l.fail("truncate", err)
	}

	// Holes end below the high watermark, but not always on a segment border.
	if v := l.view.Load(); v.segs[max(v.floor(offset), 0)].ID().Base < l.holes.Load() && offset >= l.lim.high.Load() {
		if err := l.allowCut(offset); vfs.IsNoSpace(err) {
			return fmt.Errorf("%w: %w", ErrFull, err)
		} else if err != nil {
			return l.fail("truncate", err)
		}
	}

	l.mu.Lock()
	err := l.Err()
	if high := l.lim.high.Load(); err == nil && offset < high {
		err = fmt.Errorf("%w: offset %d, high watermark %d", ErrCommitted, offset, high)
	}
	if err != nil {
		l.mu.Unlock()
		return err
	}

	lastEpoch := l.lastBatchEpoch()
	offset, gone := l.unpublish(offset)
	l.mu.Unlock()

	if err := l.cutFiles(offset, gone); err != nil {
		return l.fail("truncate", err)
	}
	pids, err := l.producersAtEnd()
	if err != nil {
		return l.fail("truncate", err)
	}

	l.mu.Lock()
	pids.InheritRefusals(l.pids, l.touch())
	l.pids = pids
	l.from = l.active.Size()
	l.active.Limit(l.cfg.SegmentBytes, l.cfg.SegmentMs)
	l.tail.time, l.tail.last = l.active.MaxTime()
	l.unlock()

	// The file of the epochs changes only if the cut has removed an epoch.
	if l.lastBatchEpoch() == lastEpoch {
		return nil
	}
	if err := l.saveEpochs(offset + 1); err != nil && l.Err() != nil {
		return err // on a full disk the file may wait: recovery reads these epochs from the batches
	}
	return nil
}

// unpublish takes the batches from the one that holds offset on out of the log's state in memory, and returns the new
// end and the segments that lie behind it; under mu.
func (l *Log) unpublish(offset int64) (end int64, gone []*segment.Segment) {
	r := l.rep
	kept := r.uncommitted.below(offset)
	end = l.lim.high.Load()
	if len(kept) > 0 {
		end = kept[len(kept)-1].next
	}
	removed := min(r.uncommitted.keep(len(kept)), l.unflushed)
	l.unflushed -= removed
	l.o.Load.Bytes.Add(-removed)
	l.end.Store(end)
	l.durable = min(l.durable, end)
	r.leaderHigh = min(r.leaderHigh, end)

	i := l.view.Load().floor(end)
	reopened := l.segs[i:]
	l.setSegs(slices.Clone(l.segs[:i+1]))
	l.unsynced, l.unsealed = without(l.unsynced, reopened), without(l.unsealed, reopened)
	l.owed = len(l.unsynced)

	l.epochMu.Lock()
	epochs := cutEpochs(*l.epochs.Load(), l.lim.start.Load(), end)
	if len(epochs) < len(*l.epochs.Load()) {
		l.epochsSaved = min(l.epochsSaved, end)
	}
	l.epochs.Store(&epochs)
	l.epochMu.Unlock()

	if l.ck.begun { // it belongs to the producer state that is about to be replaced
		l.pids.Finish()
		l.ck.begun, l.ck.wanted = false, true
	}
	return end, reopened[1:]
}

// cutFiles makes the files end at an offset. The active segment is cut first: recovery drops the segments that no
// longer join it. Their names must be durably gone before the log grows again, or they might.
func (l *Log) cutFiles(end int64, gone []*segment.Segment) error {
	err := l.active.TruncateTo(end)
	for _, s := range gone {
		s.Retire(err == nil)
	}
	if err != nil {
		return err
	}

	renamed := len(gone) > 0

	// Producer snapshots above the new end describe batches that are gone.
	for n := len(l.ck.files); n > 0 && l.ck.files[n-1] > end; n-- {
		if err := vfs.IgnoreMissing(l.o.FS.Remove(l.snapshotPath(l.ck.files[n-1]))); err != nil {
			return err
		}
		l.ck.files = l.ck.files[:n-1]
		renamed = true
	}
	if !renamed {
		return nil
	}

	l.mu.Lock()
	l.ck.written = min(l.ck.written, end)
	l.ck.wanted = true
	l.mu.Unlock()
	if err := l.o.FS.SyncDir(l.o.Dir); err != nil {
		return err
	}
	return l.namesGone(gone)
}

// namesGone checks that retired segments have left their names: Retire only reports a rename that failed.
func (l *Log) namesGone(segs []*segment.Segment) error {
	for _, s := range segs {
		name := path.Join(l.o.Dir, segment.Name(s.ID().Base, segment.LogSuffix))
		if _, err := l.o.FS.Stat(name); err == nil {
			return fmt.Errorf("%s could not be removed", name)
		} else if vfs.IgnoreMissing(err) != nil {
			return err
		}
	}
	return nil
}

// producersAtEnd rebuilds the producer state from a snapshot and the batches since. The snapshot must not lie above
// the high watermark: it knows no transaction that has ended, and one whose marker is uncommitted still holds back the
// stable offset.
func (l *Log) producersAtEnd() (*pidmap.Map, error) {
	v := l.view.Load()
	m, from := pidmap.New(l.o.Pids), v.segs[0].ID().Base
	if at := l.committedSnapshot(l.end.Load()); at >= from {
		b, err := vfs.ReadFile(l.o.FS, l.snapshotPath(at))
		if err == nil {
			err = m.Load(b, l.touch(), 0)
		}
		if err != nil {
			return nil, err
		}
		from = at
	}

	for _, s := range v.segs[v.floor(from):] {
		pinned(s)
		l.doubt(s) // a wrong header would outlive its healing in the producer state
		err := l.replaySegment(m, s, from)
		s.Unpin()
		if err != nil {
			return nil, err
		}
	}
	return m, nil
}

func (l *Log) snapshotPath(at int64) string {
	return path.Join(l.o.Dir, segment.Name(at, snapshotSuffix))
}

// replaySegment replays the batches of one segment from an offset on. Abort entries are in its index already.
func (l *Log) replaySegment(m *pidmap.Map, s *segment.Segment, from int64) error {
	pos, err := s.Find(from)
	if err != nil {
		return err
	}
	w := l.walk(s, s.Size())
	defer w.close()
	for pos < w.end {
		if _, err := s.Verify(pos, pos+1); err != nil {
			return err
		}
		v, next, err := w.header(pos)
		if err != nil {
			return err
		}
		if v.Attrs().Control() {
			v = make(batch.View, next-pos)
			if _, err := s.ReadAt(v, pos); err != nil {
				return err
			}
		}
		if _, err := takeIn(m, nil, pos, v, l.touch()); err != nil {
			return err
		}
		pos = next
	}
	return nil
}
