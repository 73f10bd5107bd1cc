package plog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"slices"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/idmap"
	"sekali/internal/vfs"
	"sekali/pidmap"
	"sekali/segment"
)

const (
	// idLoadSmall is the bytes of a log that are read without a goroutine of their own, or under the id lock.
	idLoadSmall = 1 << 20
	// idLoadPasses is how often the loader tries to catch up with the writers before it makes them wait.
	idLoadPasses = 8
)

var errLoadEnded = errors.New("plog: the id table is no longer wanted")

// openIDs begins to load the table of a log that has just been recovered; found is the names in its directory.
func (l *Log) openIDs(found []string) {
	if !l.cfg.IDs.On() {
		l.ids.litter.Store(slices.ContainsFunc(found, isIDFile))
		return
	}
	l.ids.state.Store(l.newDedup(l.cfg.IDs, true))
	l.loadIDs()
}

// loadIDs loads a table that is not ready, as a rule in the background. If it cannot begin now, or fails, the next Tick
// calls it again. Neither mu nor the id lock is held.
func (l *Log) loadIDs() {
	if l.ids.state.Load() == nil || !l.ids.loader.TryLock() {
		return
	}

	work := func() {
		defer l.ids.loader.Unlock()
		for d := l.ids.state.Load(); d != nil && !d.ready.Load() && !d.halted(); d = l.ids.state.Load() {
			if err := d.load(); err != nil && !errors.Is(err, errLoadEnded) {
				if !damaged(err) { // which was reported when it was found
					l.fault(opIDs, err)
				}
				return
			}
		}
	}

	if l.Size() <= idLoadSmall || clock.Simulated(l.o.Clock) {
		work()
	} else {
		go work()
	}
}

// stopIDs ends the loading of tables for good; chore is held.
func (l *Log) stopIDs() {
	l.ids.halt.Add(1)
	l.ids.loader.Lock()
	defer l.ids.loader.Unlock()
}

func (d *dedup) halted() bool {
	return d.l.ids.halt.Load() > 0 || d.l.ids.state.Load() != d || d.l.down.Load() != nil
}

func (d *dedup) interrupted() error {
	if d.halted() {
		return errLoadEnded
	}
	return nil
}

// idLoad builds a table beside the writers of the log.
type idLoad struct {
	d       *dedup
	t       *idmap.Table
	now     int64
	limit   int   // of Table.Held: the live table had no more
	next    int64 // offset
	guessTo int64 // batches below it are dated by their segment's file
	bytes   int
}

// load reads the files and the log after them, or without files a window of the log, and makes the table ready.
func (d *dedup) load() (err error) {
	l := d.l
	r, files := idLoad{d: d, t: new(idmap.Table), now: l.wall()}, idFiles{newest: -1}
	if d.fromFiles {
		if files, err = d.readFiles(r.t); errors.Is(err, errLoadEnded) {
			return err
		} else if err != nil {
			l.fault(opIDs, fmt.Errorf("%w; the table is rebuilt from the log", err))
			r.t, files = new(idmap.Table), idFiles{newest: -1}
		}
	}

	r.limit, r.next = max(d.cfg.Load().MaxIDs, r.t.Held()), files.newest
	d.restored = files.newest
	if r.next < 0 {
		r.guessTo = l.end.Load()
		r.next, err = r.windowStart()
	} else {
		err = r.forgetGivenUp(&files)
	}
	if err != nil {
		return err
	}

	// Most of the log is replayed beside the writers. They wait only for the last pass, which takes the id lock.
	for pass := 0; pass == 0 || (pass < idLoadPasses && r.bytes > idLoadSmall); pass++ {
		r.now = l.wall()
		if err := r.replay(); err != nil {
			return err
		}
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if err := r.replay(); err != nil {
		return err
	}
	r.install(files)
	return nil
}

// forgetGivenUp takes the ids of given-up records out of a table that was read from stale files. It goes by the log,
// since a crash may have left the range as it was. The next checkpoint rewrites all files, and then removes the mark.
func (r *idLoad) forgetGivenUp(files *idFiles) error {
	if stale, err := r.d.l.idFilesStale(); !stale || err != nil {
		return err
	}

	var lost []offsetRange
	err := r.read(r.t.Floor(r.next), r.next, func(_ *segment.Segment, v batch.View) {
		if v.GivenUp() {
			lost = append(lost, offsetRange{v.BaseOffset(), v.LastOffset() + 1})
		}
	}, func(err error) { r.d.l.late.put(opIDs, err) })
	if err != nil {
		return err
	}

	r.t = r.t.Without(func(e idmap.Entry) bool {
		return slices.ContainsFunc(lost, func(g offsetRange) bool { return g.from <= e.Offset && e.Offset < g.to })
	})
	*files = idFiles{newest: files.newest, head: -1}
	return nil
}

// install makes the table the log's; under the id lock.
func (r *idLoad) install(files idFiles) {
	d, l := r.d, r.d.l
	l.mu.Lock()
	r.t.AbortUnless(func(pid int64) bool { // its marker was lost with damaged batches
		p, ok := l.pids.Get(pid)
		return ok && p.TxnFirst >= 0
	})
	files.when = l.ck.when
	l.mu.Unlock()

	r.t.ForgetBelow(l.lim.start.Load())
	d.table, d.disk = r.t, files
	d.graceFrom = l.o.Clock.Mono()
	d.floor.Store(r.t.Floor(r.next))
	d.filed.Store(max(files.newest, 0))
	d.unfile.Store(true)
	d.publish()
	d.ready.Store(true)
}

// replay enters the batches from next to the present end of the log.
func (r *idLoad) replay() error {
	l, end := r.d.l, r.d.l.end.Load()
	var dated *segment.Segment
	var written idmap.Stamp
	mirrored := l.config().Mirror != "" // its source may have promised every id
	r.bytes = 0

	err := r.read(r.next, end, func(s *segment.Segment, v batch.View) {
		when := idmap.StampAt(r.now)
		if v.BaseOffset() < r.guessTo {
			if s != dated {
				dated, written = s, idmap.StampAt(r.fileTime(s))
			}
			when = idmap.Stamp{Second: written.Second, Guessed: !mirrored && v.BaseOffset() < r.d.promised}
		}
		if err := takeIDs(r.t, r.d.header, v, when); err != nil {
			l.late.put(opIDs, err)
		}
		r.d.shrink(r.t, r.limit, offsetRange{0, r.d.restored}, r.now)
		r.t.Passed(l.lim.high.Load())
		r.bytes += len(v)
	}, func(err error) {
		// An abort marker may be among what was lost, and its ids must not be settled by the producer's next commit.
		r.t.AbortUnless(func(int64) bool { return false })
		l.late.put(opIDs, fmt.Errorf("duplicates of damaged records are not recognised: %w", err))
	})
	r.next = end
	return err
}

// read calls fn with each batch of the offsets [from, to) that the log still has, and lost for what it has to skip.
func (r *idLoad) read(from, to int64, fn func(*segment.Segment, batch.View), lost func(error)) error {
	l := r.d.l
	for from = max(from, l.lim.start.Load()); from < to; {
		v, i, s := l.pin(from)
		if s == nil {
			return errLoadEnded
		}
		err := r.readSegment(s, from, to, fn)
		s.Unpin()

		// Unreadable batches are skipped: a stretch of known damage, or else the rest of the segment. An error of the
		// file system, or damage in a replica, ends the load instead, and the next Tick tries again.
		next := v.next(i, to)
		if damage, ok := errors.AsType[*segment.DamageError](err); ok {
			if l.rep != nil { // it will be healed, and a table without its ids would take their duplicates
				return err
			}
			next = min(next, max(damage.Next, from+1))
		} else if _, passes := errors.AsType[*fs.PathError](err); passes || errors.Is(err, errLoadEnded) {
			return err
		}
		from = next
		if err != nil {
			lost(err)
		}
	}
	return nil
}

func (r *idLoad) readSegment(s *segment.Segment, from, to int64, fn func(*segment.Segment, batch.View)) (err error) {
	reader := segment.NewReader(s, s.ID().Base, s.Size())
	reader.Holes, reader.Epoch = math.MaxInt64, math.MinInt32
	reader.Pos, err = s.Find(from)
	if err != nil {
		return err
	}

	for !r.d.halted() {
		v, err := nextVerified(s, reader)
		if errors.Is(err, io.EOF) || (err == nil && v.BaseOffset() >= to) {
			return nil
		}
		if err != nil {
			return err
		}
		fn(s, v)
	}
	return errLoadEnded
}

// fileTime is when a segment was last written: no id in it arrived later.
func (r *idLoad) fileTime(s *segment.Segment) int64 {
	st, err := r.d.l.o.FS.Stat(path.Join(r.d.l.o.Dir, segment.Name(s.ID().Base, segment.LogSuffix)))
	if err != nil || st.Changed <= 0 {
		return r.now
	}
	return min(r.d.l.ages(r.now).Written(st.Changed), r.now)
}

// windowStart returns the offset from which the log holds one window of ids, or as many as the table takes. After a
// start the window ends with the last write: since then nobody could retry.
func (r *idLoad) windowStart() (int64, error) {
	l, c := r.d.l, r.d.cfg.Load()
	segs := slices.DeleteFunc(slices.Clone(l.view.Load().segs), func(s *segment.Segment) bool { return s.Size() == 0 })
	ages, idle := l.ages(r.now), int64(0)
	i, ids := len(segs), 0
	if r.d.fromFiles && i > 0 {
		idle = ages.Of(r.fileTime(segs[i-1]))
	}

	// Go back a segment at a time, until the window is covered or the later segments have enough ids. They need not be
	// counted if the whole log has no more offsets than the table takes.
	for ; i > 0 && ages.Of(r.fileTime(segs[i-1]))-idle <= c.WindowMs; i-- {
		if i == len(segs) || r.guessTo-segs[0].ID().Base <= int64(c.MaxIDs) {
			continue
		}
		n, err := r.count(segs[i])
		if err != nil {
			return 0, err
		}
		ids += n
		if ids >= c.MaxIDs {
			break
		}
	}

	from := r.guessTo
	if i < len(segs) {
		from = r.firstOfOpen(segs, i)
	}
	l.OpenTxns(func(_ int64, _ int16, first int64) bool {
		from = min(from, first)
		return false
	})
	return from, nil
}

// count returns how many ids a segment surely settles.
func (r *idLoad) count(s *segment.Segment) (n int, err error) {
	pending := map[int64]int{}
	err = r.read(s.ID().Base, s.NextOffset(), func(_ *segment.Segment, v batch.View) {
		pid, _ := v.Producer()
		if v.Attrs().Control() {
			if m, err := batch.ParseMarker(v); err == nil && m.Commit {
				n += pending[pid]
			}
			delete(pending, pid)
		} else if ids, err := idmap.Stored(v, r.d.header); err == nil {
			if v.Attrs().Transactional() {
				pending[pid] += len(ids.IDs)
			} else {
				n += len(ids.IDs)
			}
			ids.Release()
		}
	}, func(error) {}) // the replay reports it
	return n, err
}

// firstOfOpen returns the base of segment i, or the first offset of a transaction that was open there: its ids age
// from its marker. Without the producer snapshot that would tell, it goes one segment further back.
func (r *idLoad) firstOfOpen(segs []*segment.Segment, i int) int64 {
	l, base := r.d.l, segs[i].ID().Base
	m := pidmap.New(pidmap.Options{ProducersMax: l.o.Pids.ProducersMax})
	if b, err := vfs.ReadFile(l.o.FS, l.snapshotPath(base)); err != nil || m.Load(b, l.touch()) != nil {
		return segs[max(i-1, 0)].ID().Base
	}
	if open := m.Open(); len(open) > 0 {
		return open[0].TxnFirst
	}
	return base
}
