package plog

import (
	"errors"
	"io"
	"math"
	"slices"

	"sekali/batch"
	"sekali/internal/storage/offsetlist"
	"sekali/segment"
)

// group is how many segments from the front fit into one: by size, by the offsets an index can hold, by its entries.
func (c *cleaning) group(segs []*segment.Segment, end int64) (n int) {
	entries := int64(c.cfg.IndexBytesMax/12-1) * int64(max(c.cfg.IndexInterval, 1))
	most := min(c.l.segmentBytes(&c.cfg), entries)
	total := int64(0)
	for _, s := range segs {
		total += s.Size()
		if n > 0 && (total > most || s.NextOffset()-segs[0].ID().Base > math.MaxInt32 || s.ID().Base >= end) {
			break
		}
		n++
	}
	return n
}

// replace writes what stays of some neighbouring segments and puts it into their place. Where all of one stays, nothing
// is replaced.
func (c *cleaning) replace(from []*segment.Segment) error {
	to, err := segment.CreateCleaned(c.l.o.Dir, from[0].ID(), c.l.segOptions(&c.cfg))
	if err != nil {
		return c.unwritten(err)
	}
	c.list = offsetlist.Builder{Base: to.ID().Base}
	same, err := c.copy(to, from)
	if err == nil && same {
		c.l.chore.Lock()
		err = c.storeList(from[0], from, false)
		c.l.chore.Unlock()
	}
	if err == nil && !same {
		if err = to.Seal(); err == nil {
			err = to.Sync()
		}
		err = c.unwritten(err)
	}
	if err == nil && !same && !c.stillOrdered() {
		err = errStopped
	}
	if err != nil || same {
		to.Retire(true)
		return err
	}
	if err = c.swap(to, from); err == nil {
		c.out.Segments += len(from)
		c.out.Removed = c.filter.Removed
	}
	return err
}

// stillOrdered reports whether the present settings keep no more than those by which the pass began. A pass can take
// hours, and the node may have been paused or cut off during it.
func (c *cleaning) stillOrdered() bool {
	if c.in.Confirm != nil && !c.l.quit.unless(c.in.Confirm) {
		return false
	}

	now := c.l.config()
	return now.Compact && now.CompactLagMinMs <= c.cfg.CompactLagMinMs && now.DeleteHorizonMs <= c.cfg.DeleteHorizonMs
}

// storeList stores the offsets that were copied, as those of s, which has or takes the place of from; chore is held.
func (c *cleaning) storeList(s *segment.Segment, from []*segment.Segment, replace bool) error {
	v := c.l.view.Load()
	i := slices.Index(v.segs, from[len(from)-1])
	if i < 0 || c.l.down.Load() != nil {
		return nil
	}
	if list := c.list.List(v.next(i, 0)); replace || !c.l.lists.stored(list.ID) {
		return c.unwritten(c.l.lists.store(s, list))
	}
	return nil
}

// unwritten tells of a failure to write the new segment. The log is as it was.
func (c *cleaning) unwritten(err error) error {
	if err != nil && !errors.Is(err, errStopped) {
		c.l.o.Events.Fault("compaction", err)
	}
	return err
}

// copy writes what stays of from behind one another. same: it is one segment and all of it stays.
func (c *cleaning) copy(to *segment.Segment, from []*segment.Segment) (same bool, err error) {
	same = len(from) == 1
	for i, s := range from {
		r := reader(s)
		for {
			pos := r.Pos
			v, err := c.l.lists.next(s, r)
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				return false, c.damaged(s, pos, err)
			}
			last := i+1 == len(from) && r.Pos == s.Size()
			b, kept, err := c.filter.Batch(c.buf[:0], v, last)
			if err != nil {
				return false, c.damaged(s, pos, err)
			}
			c.buf, same = b, same && kept
			if err := c.put(to, batch.View(b)); err != nil {
				return false, err
			}
			if err := c.pace(&c.out.Read, len(v)); err != nil {
				return false, err
			}
		}
	}
	return same, nil
}

func (c *cleaning) put(to *segment.Segment, v batch.View) error {
	if len(v) == 0 {
		return nil
	}
	if _, err := to.Append(v); err != nil {
		return c.unwritten(err)
	}
	c.list.Add(v, int64(len(v)))
	c.horizon = min(c.horizon, horizonOf(v))
	if t, ok := c.filter.Ended(); ok {
		to.AddAborted(t)
	}
	return c.pace(&c.out.Written, len(v))
}

// counts reports whether the producer state counts on the header of a batch: it is one of those a producer's window
// names, or a marker of the epoch of a producer without a batch (spec: producer state, 8).
func (l *Log) counts(v batch.View) bool {
	pid, epoch := v.Producer()
	if pid < 0 {
		return false
	}
	l.mu.Lock()
	p, ok := l.pids.Get(pid)
	l.mu.Unlock()
	if !ok || p.Epoch != epoch {
		return false
	}
	if v.Attrs().Control() {
		return p.N == 0
	}
	for _, s := range p.Stamps[:p.N] {
		if s.Last == v.LastOffset() {
			return true
		}
	}
	return false
}

// swap puts a new segment into the place of those it came from (spec: on disk, 7 step 1). From now on a start must
// accept holes, and must not need what is gone: both is durable first. If retention was faster nothing happens. An
// error on the way leaves names of two stages; the log goes offline, and a start ends or undoes the swap.
func (c *cleaning) swap(to *segment.Segment, from []*segment.Segment) error {
	l := c.l
	l.chore.Lock()
	defer l.chore.Unlock()
	if l.firstDirty.Load() == 0 {
		// An entry above 0 says that there may be holes. The record at 0 has none before it that it could replace.
		if err := l.persist(MarkClean, 1); err != nil {
			to.Retire(true)
			return err
		}
		l.firstDirty.Store(1)
	}
	if l.down.Load() != nil || l.persistPoint() != nil || !l.listed(from) {
		to.Retire(true)
		return errStopped
	}
	if err := l.dropSnapshots(from[len(from)-1].NextOffset()); err != nil {
		to.Retire(true)
		return errStopped
	}
	if err := l.vouchAborted(without(l.view.Load().segs, from), l.ck.recovery); err != nil {
		to.Retire(true)
		return c.unwritten(err)
	}
	if err := c.storeList(to, from, true); err != nil {
		to.Retire(true)
		return err
	}
	if err := l.allowSwap(to, from); err != nil {
		to.Retire(true)
		return c.unwritten(err)
	}
	if err := l.voidEntries(); err != nil {
		to.Retire(true)
		return c.unwritten(err)
	}
	if err := to.Promote(segment.Swap); err != nil {
		to.Retire(false)
		return l.fail("compaction", err)
	}
	l.mu.Lock()
	if l.down.Load() != nil { // by a failed flush: the next start ends the swap
		l.mu.Unlock()
		to.Retire(false)
		return errStopped
	}
	i := slices.Index(l.segs, from[0])
	l.setSegs(slices.Replace(slices.Clone(l.segs), i, i+len(from), to))
	l.mu.Unlock()
	for _, s := range from {
		s.Retire(true)
	}
	if err := to.Promote(segment.Final); err != nil {
		return l.fail("compaction", err)
	}
	l.ck.prune = true
	l.lists.prune()
	if err := l.vouchAborted(l.view.Load().segs, l.ck.recovery); err != nil {
		l.fault("index", err) // the next recovery point vouches for it
	}
	if err := l.storeHoles(l.holesNow(0)); err != nil {
		l.fault("index", err) // the next swap or start notes its size
	}
	return nil
}

// listed reports whether the log still has these segments, one behind the other, as they were.
func (l *Log) listed(segs []*segment.Segment) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.Index(l.segs, segs[0])
	if i < 0 || i+len(segs) >= len(l.segs) {
		return false
	}
	for k, s := range segs {
		if l.segs[i+k] != s || !s.Sealed() {
			return false
		}
	}
	return true
}
