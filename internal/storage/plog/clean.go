package plog

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"

	"sekali/batch"
	"sekali/index"
	"sekali/internal/storage/clean"
	"sekali/internal/storage/offsetlist"
	"sekali/segment"
)

// CleanIn bounds one call of Clean.
type CleanIn struct {
	Now  int64 // wall milliseconds
	Keys int   // how many different keys are looked at in one call, about
	// Pace is told of every piece of bytes read or written and may wait; false ends the call. Nil: no pace.
	Pace func(bytes int64) bool
	// Confirm is called before segments are replaced. It may wait until the log's settings are known to be current, or
	// its context ends; false ends the call. Nil: they are.
	Confirm func(context.Context) bool
}

// Cleaned is what one call of Clean did.
type Cleaned struct {
	Read, Written int64 // bytes
	Removed       int64 // records and markers
	Segments      int   // that were replaced
	FirstDirty    int64 // below it every key stands once, but for what was not decided yet
}

// Dirt is how much of a log compaction could look at, in bytes.
type Dirt struct {
	Clean, Dirty int64
	Late         bool // a record has been dirty for max.compaction.lag.ms
	Due          bool // a tombstone is to go, or a record that may be one has been dirty for delete.retention.ms
}

// quitters counts those who want no compaction. They wait until the one under way has ended, so they also end its wait
// for a confirmation, which on a node that is cut off would not come.
type quitters struct {
	atomic.Int32
	cancel atomic.Pointer[context.CancelFunc]
}

func (q *quitters) raise() {
	q.Add(1)
	if cancel := q.cancel.Load(); cancel != nil {
		(*cancel)()
	}
}

// unless calls wait with a context that ends when somebody wants no compaction, and returns its result.
func (q *quitters) unless(wait func(context.Context) bool) bool {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	q.cancel.Store(&cancel)
	return q.Load() == 0 && wait(ctx)
}

// errStopped: compaction was told to end, or its segments are no longer those of the log.
var errStopped = errors.New("plog: compaction stopped")

// Dirt tells what Clean would find now, at wall milliseconds; nothing in a log that is not compacted.
func (l *Log) Dirt(now int64) (d Dirt) {
	_, segs, cfg := l.cleanable(now)
	dirty := l.firstDirty.Load()
	for _, s := range segs {
		if s.NextOffset() <= dirty {
			d.Clean += s.Size()
			continue
		}
		if d.Dirty == 0 && cfg.CompactLagMaxMs > 0 {
			ms, _ := s.MaxTime()
			if ms > now { // a timestamp from the future must not put compaction off
				ms = l.arrived(s, l.ages(now))
			}
			d.Late = ms >= 0 && now-ms > cfg.CompactLagMaxMs
		}
		d.Dirty += s.Size()
	}
	d.Due = l.passDue(segs, &cfg, now, d.Clean+d.Dirty)
	return d
}

// cleanable lists the segments compaction may touch, from the first one on. They are full, sealed and durable, every
// transaction in them is decided, and the producer state of all that lies in them is in a snapshot a start can go on
// from: a scan must not depend on headers that are gone (spec: producer state, 8).
func (l *Log) cleanable(now int64) (v *view, segs []*segment.Segment, cfg Config) {
	l.chore.Lock()
	bound := l.ck.recovery
	l.chore.Unlock()
	v, segs, cfg = l.settledBelow(bound)
	if n := slices.IndexFunc(segs, func(s *segment.Segment) bool { return l.tooYoung(s, &cfg, now) }); n >= 0 {
		segs = segs[:n:n]
	}
	return v, segs, cfg
}

// settledBelow is cleanable whatever the records' age, for a recovery point.
func (l *Log) settledBelow(bound int64) (v *view, segs []*segment.Segment, cfg Config) {
	l.mu.Lock()
	defer l.mu.Unlock()
	v, cfg = l.view.Load(), l.cfg
	if l.down.Load() != nil || l.stopped || !cfg.Compact || l.quit.Load() > 0 {
		return v, nil, cfg
	}
	bound = l.belowIDFiles(min(bound, l.durable, l.lim.stable.Load()))
	if l.rep != nil {
		bound = min(bound, l.rep.denseFrom)
	}
	n := 0
	for _, s := range l.segs[:len(l.segs)-1] {
		if s.NextOffset() > bound || !s.Sealed() || slices.Contains(l.unsynced, s) {
			break
		}
		if _, damaged := s.Unverified(); damaged > 0 {
			break // what it holds stays as it is
		}
		n++
	}
	return v, l.segs[:n:n], cfg
}

// tooYoung: min.compaction.lag.ms keeps the records of a segment from being looked at; mu is free.
func (l *Log) tooYoung(s *segment.Segment, cfg *Config, now int64) bool {
	ms, _ := s.MaxTime()
	return cfg.CompactLagMinMs > 0 && s.NextOffset() > l.firstDirty.Load() &&
		!l.outlived(s, ms, cfg.CompactLagMinMs-1, now)
}

// Clean compacts what can be compacted (spec: on disk, 9): it learns the newest record of each key above the first
// dirty offset, rewrites all segments below the end of what it learned, a few small ones into one, and puts each in
// place of those it came from. Readers that hold old segments keep them. It runs beside appends, reads and Tick; Close
// and Delete end it. One call at a time works; after one that was ended early the next begins at the same place.
//
// Errors: a swap that failed took the log offline (ErrOffline); anything else left the log as it was, and was told to
// Events, as damage that was found.
func (l *Log) Clean(in CleanIn) (Cleaned, error) {
	l.cleaner.Lock()
	defer l.cleaner.Unlock()
	c := cleaning{l: l, in: in, horizon: noHorizon}
	c.out.FirstDirty = l.firstDirty.Load()
	c.view, c.segs, c.cfg = l.cleanable(in.Now)
	dirty := len(c.segs) > 0 && c.segs[len(c.segs)-1].NextOffset() > c.out.FirstDirty
	if !dirty && !l.horizonPassed(c.segs, &c.cfg, in.Now, 0) || l.quit.Load() > 0 || !c.pin() {
		return c.out, l.Err()
	}
	defer c.unpin()
	for _, s := range c.segs {
		s.Doubt(l.known()) // what is rewritten by a wrong offset cannot be had back
	}
	err := c.run()
	l.o.Events.Cleaned(c.out)
	if errors.Is(err, errStopped) {
		return c.out, l.Err()
	}
	return c.out, err
}

// cleaning is one call of Clean.
type cleaning struct {
	l       *Log
	in      CleanIn
	cfg     Config
	view    *view
	segs    []*segment.Segment // the first ones of view; pinned
	aborted []index.AbortedTxn
	filter  *clean.Filter
	buf     []byte
	list    offsetlist.Builder // of the segment that is being written
	paced   int64
	horizon int64 // the earliest of the tombstones that stay
	out     Cleaned
}

func (c *cleaning) pin() bool {
	for i := range c.segs {
		if _, err := c.view.pin(i); err != nil {
			c.segs = c.segs[:i]
			c.unpin()
			return false
		}
	}
	return true
}

func (c *cleaning) unpin() {
	for _, s := range c.segs {
		s.Unpin()
	}
}

func (c *cleaning) run() error {
	var f Fetch
	last := c.segs[len(c.segs)-1]
	err := c.view.aborted(c.segs[0].ID().Base, last.NextOffset(), &f)
	if errors.Is(err, errReplaced) {
		return errStopped
	}
	if err != nil {
		return c.l.readFailed(err)
	}
	c.aborted = f.Aborted
	keys, end, err := c.look()
	if err != nil {
		return err
	}
	// Horizons are judged by a time that may lag, but the new ones are dated by the wall clock.
	now := c.l.ages(c.in.Now).Lagging(c.cfg.DeleteHorizonMs)
	c.filter = clean.NewFilter(clean.Options{
		Keys: keys, End: end, Now: now, HorizonMs: c.in.Now - now + c.cfg.DeleteHorizonMs, Aborted: c.aborted,
		Live: func(v batch.View) bool { return IsSeal(v) || c.l.counts(v) }, // a replay needs the seal
	})
	for rest := c.segs; len(rest) > 0 && rest[0].ID().Base < end; {
		n := c.group(rest, end)
		if err := c.replace(rest[:n]); err != nil {
			return err
		}
		rest = rest[n:]
	}
	if err := c.l.allowHoles(end); err != nil { // also where all stayed, or the file would pass for outdated
		return c.unwritten(err)
	}
	c.l.firstDirty.Store(end)
	c.l.horizon.Store(c.horizon)
	c.out.FirstDirty = end
	return c.l.persist(MarkClean, end)
}

// look learns the newest offset of each key from the first dirty offset on, and how far it came.
func (c *cleaning) look() (keys *clean.Keys, end int64, err error) {
	from := c.out.FirstDirty
	keys, end = clean.NewKeys(c.in.Keys, c.aborted), from
	for _, s := range c.segs {
		if s.NextOffset() <= from {
			continue
		}
		r := reader(s)
		if r.Pos, err = s.Find(from); err != nil {
			return nil, 0, c.l.readFailed(err)
		}
		for r.Pos < s.Size() && !keys.Full() {
			pos := r.Pos
			v, err := c.l.lists.next(s, r)
			if err == nil {
				err = keys.Look(v)
			}
			if err != nil {
				return nil, 0, c.damaged(s, pos, err)
			}
			end = v.LastOffset() + 1
			if err := c.pace(&c.out.Read, len(v)); err != nil {
				return nil, 0, err
			}
		}
		if r.Pos < s.Size() {
			return keys, end, nil
		}
	}
	return keys, end, nil
}

// reader walks a whole segment and checks each batch: damage must not be copied under a new checksum.
func reader(s *segment.Segment) *segment.Reader {
	r := segment.NewReader(s, s.ID().Base, s.Size())
	r.Holes, r.Epoch = math.MaxInt64, math.MinInt32
	return r
}

// damaged is what a walk found at a position of a segment, as the error of the log. Where the segment is damaged it
// stays as it is, and so does all behind it.
func (c *cleaning) damaged(s *segment.Segment, pos int64, err error) error {
	_, bad := s.Verify(pos, pos+1)
	if bad == nil {
		s.Doubt(c.l.known()) // it was sound when it was verified
		_, bad = s.Verify(pos, pos+1)
	}
	if damaged(bad) {
		return bad
	}
	return c.l.readFailed(&segment.CorruptError{
		Path: segment.Name(s.ID().Base, segment.LogSuffix), Pos: pos, Err: err,
	})
}

// pace counts bytes and lets others have the disk. It ends the call if the log does, or is asked to.
func (c *cleaning) pace(count *int64, n int) error {
	*count += int64(n)
	if c.paced += int64(n); c.paced < cleanPiece {
		return nil
	}
	n, c.paced = int(c.paced), 0
	if c.l.quit.Load() > 0 || c.l.down.Load() != nil || c.in.Pace != nil && !c.in.Pace(int64(n)) {
		return errStopped
	}
	return nil
}
