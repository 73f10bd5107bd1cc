package plog

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"slices"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/idrun"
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

// loadIDs loads a table that is not ready, damaged or incomplete, as a rule in the background. If it cannot begin now,
// or fails, the next Tick calls it again. Neither mu nor the id lock is held.
func (l *Log) loadIDs() {
	if l.ids.state.Load() == nil || !l.ids.loader.TryLock() {
		return
	}

	work := func() {
		defer l.ids.loader.Unlock()
		for d := l.unloadedIDs(); d != nil; d = l.unloadedIDs() {
			began := l.o.Clock.Mono()
			err := d.load()

			failed := err != nil && !errors.Is(err, errLoadEnded)
			l.ids.stalled.Store(failed)
			if failed {
				now := l.o.Clock.Mono()
				l.ids.retryAt = now + (now - began) // a load that keeps failing takes half of a processor at most
				if !damaged(err) {                  // which was reported when it was found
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

// unloadedIDs returns the table to load, or nil. For a damaged or incomplete one that is its replacement.
func (l *Log) unloadedIDs() *dedup {
	d := l.ids.state.Load()
	if d == nil || d.halted() || l.o.Clock.Mono() < l.ids.retryAt {
		return nil
	}
	if !d.ready.Load() {
		if d.fromFiles && l.idFilesInUse() {
			return nil
		}
		return d
	}

	damage := d.runs.damage()
	if damage == nil && !d.incomplete() {
		return nil
	}
	if damage != nil && !d.told {
		d.told = true
		l.fault(opIDs, fmt.Errorf("%w; the table is rebuilt from the log, which takes as much space again", damage))
	}
	if !l.hasSpaceForRuns(l.IDState().RunBytes) { // the old runs keep theirs until the new ones are complete
		l.ids.stalled.Store(true)
		return nil
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	next := l.newDedup(*d.cfg.Load(), false)
	next.replaces, next.promised = d, d.promised
	next.group, next.mu = d.group, d.mu
	next.lengthened = d.lengthened || d.short()
	return next
}

// idFilesInUse reports whether a table that was replaced may still write id files. The next Tick releases it.
func (l *Log) idFilesInUse() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.ids.ended, func(d *dedup) bool { return d.ready.Load() })
}

// stopIDs ends the loading of tables for good, and releases them; chore is held.
func (l *Log) stopIDs() {
	l.ids.halt.Add(1)
	l.ids.loader.Lock()
	defer l.ids.loader.Unlock()

	if d := l.ids.state.Load(); d != nil {
		d.release()
	}
	l.releaseIDs()
}

func (d *dedup) halted() bool {
	if old := d.replaces; old != nil && old.cfg.Load().WindowMs != d.cfg.Load().WindowMs {
		return true
	}
	return d.l.ids.halt.Load() > 0 || d.l.ids.state.Load() != cmp.Or(d.replaces, d) || d.l.down.Load() != nil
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
	now     int64
	next    int64   // offset
	guessTo int64   // batches below it were there before the rebuild
	dates   idDates // of those
	bytes   int
	found   int // ids in the files or the replaced table; a limit that the settings do not show yet may have allowed them

	rebuild  *idRebuild // nil: the table began with the files
	listed   int64      // the runs up to this serial are those of the files
	fills    bool       // it reads ids that the replaced table lacks
	inMemory bool       // it writes no more runs

	entered int64 // the offset behind the last batch that was replayed
}

// load reads the files and the log after them, or without files a window of the log, and makes the table ready.
func (d *dedup) load() (err error) {
	l := d.l
	r := idLoad{d: d, now: l.wall()}
	defer func() {
		l.ids.rebuild.Store(nil)
		if err != nil {
			r.discard()
		}
	}()

	files, err := r.begin()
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

	r.now = l.wall() // a pass with a merge is long, and no id may be dated before its arrival
	r.inMemory = true
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := r.replay(); err != nil {
		return err
	}
	return r.install(files)
}

// begin makes the table from the files, or an empty one, and finds the offset from which the log is replayed.
func (r *idLoad) begin() (files idFiles, err error) {
	d, l := r.d, r.d.l
	d.table, files = new(idmap.Table), idFiles{newest: -1}
	if d.fromFiles {
		files, err = r.readFiles()
	}
	if errors.Is(err, errLoadEnded) || scarce(err) {
		return files, err
	}
	if err != nil {
		l.fault(opIDs, fmt.Errorf("%w; the table is rebuilt from the log", err))
		r.discard()
		d.table, files = new(idmap.Table), idFiles{newest: -1}
	}

	r.next, d.restored = files.newest, files.newest
	if r.next >= 0 {
		r.found = d.table.Count()
		r.inheritCoverage(files)
		return files, r.forgetGivenUp(&files)
	}

	r.guessTo = l.end.Load()
	limited := d.limited()
	if limited && r.guessTo > l.lim.start.Load() {
		d.noteLimited()
	}

	r.rebuild = new(idRebuild)
	l.ids.rebuild.Store(r.rebuild)
	r.dates = idDates{r: r, mayGuess: limited && l.config().Mirror == ""} // a source may have promised every id
	if d.replaces != nil {
		r.next, err = r.replacementStart()
	} else {
		l.removeIDFiles(isRunFile) // the new runs may need their space
		r.next, err = r.windowStart()
	}
	if err != nil {
		return files, err
	}

	d.floor.Store(r.next) // retention goes on below it, and may have to free the space for the runs
	r.rebuild.from.Store(r.next)
	r.rebuild.to.Store(r.guessTo)
	return files, nil
}

// replacementStart returns the offset from which the log has the ids of the replaced table, and those that it lacks.
func (r *idLoad) replacementStart() (int64, error) {
	d, old := r.d, r.d.replaces
	floor := old.floor.Load()
	r.dates.oldFloor = floor
	r.found = int(old.count.Load())

	r.fills = old.incomplete()
	if !r.fills {
		return floor, nil
	}

	d.promised = max(d.promised, floor)
	from, err := r.windowStart()
	return min(from, floor), err
}

// discard gives up what a load has made.
func (r *idLoad) discard() {
	own := infosOf(slices.DeleteFunc(slices.Clone(r.d.runs.Peek().Runs()), r.isListed))
	r.d.letGo()
	r.d.l.removeRuns(own)
	r.d.table, r.listed, r.inMemory = nil, 0, false
	r.entered = 0
}

func (r *idLoad) isListed(run *idrun.Run) bool { return run.Info().Serial <= r.listed }

// forgetGivenUp takes the ids of given-up records out of a table that was read from stale files. It goes by the log,
// since a crash may have left the range as it was. The next checkpoint rewrites all files but the runs, whose hits are
// checked against the log anyway, and then removes the mark.
func (r *idLoad) forgetGivenUp(files *idFiles) error {
	d := r.d
	if stale, err := d.l.idFilesStale(); !stale || err != nil {
		return err
	}

	var lost []offsetRange
	err := r.read(d.table.MemoryFloor(r.next), r.next, func(_ *segment.Segment, v batch.View) error {
		if v.GivenUp() {
			lost = append(lost, offsetRange{v.BaseOffset(), v.LastOffset() + 1})
		}
		return nil
	}, func(err error) { d.l.late.put(opIDs, err) })
	if err != nil {
		return err
	}

	d.table = d.table.Without(func(e idmap.Entry) bool {
		return slices.ContainsFunc(lost, func(g offsetRange) bool { return g.from <= e.Offset && e.Offset < g.to })
	})
	*files = idFiles{newest: files.newest, head: -1}
	return nil
}

// install makes the table the log's; under the id lock.
func (r *idLoad) install(files idFiles) error {
	d, l, t := r.d, r.d.l, r.d.table
	if old := d.replaces; old != nil {
		if !r.fills {
			t.ForgetBelow(old.floor.Load())
		}
		d.leader, d.leaderEpoch = old.leader, old.leaderEpoch
	}

	// A table that becomes ready after it was replaced would never be released, so both happen under Log.mu.
	l.mu.Lock()
	defer l.mu.Unlock()
	if d.halted() {
		return errLoadEnded
	}

	t.AbortUnless(func(pid int64) bool { // its marker was lost with damaged batches
		p, ok := l.pids.Get(pid)
		return ok && p.TxnFirst >= 0
	})
	t.ForgetBelow(l.lim.start.Load())

	files.when = l.ck.when
	d.disk = files
	d.graceFrom = l.o.Clock.Mono()
	d.floor.Store(t.Floor(r.next))
	d.filed.Store(max(files.newest, 0))
	d.unfile.Store(true)
	d.publish()
	d.ready.Store(true)

	if old := d.replaces; old != nil {
		if !r.fills {
			d.narrow(*old.coverage.Load())
		}
		d.configure(*old.cfg.Load())
		d.replaces = nil
		l.replaceIDs(d)
	}
	return nil
}

// replay enters the batches from next to the present end of the log.
func (r *idLoad) replay() error {
	d, l, end := r.d, r.d.l, r.d.l.end.Load()
	r.bytes = 0

	err := r.read(r.next, end, func(s *segment.Segment, v batch.View) error {
		when := idmap.StampAt(r.now)
		if v.BaseOffset() < r.guessTo {
			when = r.dates.of(s, v.LastOffset()+1)
			r.rebuild.at.Store(v.LastOffset() + 1)
		}

		r.passGap(v)
		if err := takeIDs(d.table, d.header, v, when); err != nil {
			l.late.put(opIDs, err)
		}
		r.shrink(when)
		if err := r.boundWithoutRuns(); err != nil {
			return err
		}
		d.table.Passed(l.lim.high.Load())
		r.bytes += len(v)
		return r.makeRoom(v.LastOffset() + 1)
	}, func(err error) {
		// An abort marker may be among what was lost, and its ids must not be settled by the producer's next commit.
		d.table.AbortUnless(func(int64) bool { return false })
		l.late.put(opIDs, fmt.Errorf("duplicates of damaged records are not recognised: %w", err))
	})
	r.next = end
	return err
}

// passGap forgets the ids below the log start if a trim has taken batches that come before v and were not replayed. An
// abort marker may be among them, and an id that it would have freed would keep its producer's retry out of the table.
func (r *idLoad) passGap(v batch.View) {
	if start := r.d.l.lim.start.Load(); r.entered < min(start, v.BaseOffset()) {
		r.d.table.ForgetBelow(start)
	}
	r.entered = v.LastOffset() + 1
}

// shrink applies a limit after a batch with some date, but forgets no id that a leader would have had to keep.
func (r *idLoad) shrink(when idmap.Stamp) {
	d, c := r.d, r.d.cfg.Load()
	limit := max(d.limitOrDefault(c), r.found)
	excess := d.table.Count() - limit
	if excess <= 0 {
		return
	}

	if when.Guessed || c.Forget || (c.MaxIDs > 0 && d.table.CanSpare(excess, d.due(r.now))) {
		d.table.Shrink(limit, nil)
	}
}

// boundWithoutRuns limits a rebuild in a cluster whose level allows no runs, where the log may have far more ids from
// before the window was set. No leader has promised more than its limit there. Until the replica has a role, the level
// that it knows may be outdated, so it forgets nothing and rather gives up.
func (r *idLoad) boundWithoutRuns() error {
	d, l := r.d, r.d.l
	if r.rebuild == nil || l.ids.node.Permitted() || d.runs.Peek() != nil {
		return nil
	}
	if old := d.replaces; old != nil && old.runs.Peek() != nil {
		return nil
	}

	switch heard, role := l.ids.heard.Load(), l.Role(); {
	case l.leading():
		d.table.Shrink(max(d.limitOrDefault(d.cfg.Load()), r.found), nil)
	case heard != nil && role.follows(heard.epoch):
		d.table.Shrink(d.followerLimit(heard), nil)
	case l.ids.node.Exhausted():
		return errIDsMemory
	}
	return nil
}

// makeRoom moves the settled ids into a run if they are many, so that a load needs no more memory than a running
// partition. They reflect the log below an offset, which may not be committed: no file lists the run until it is.
func (r *idLoad) makeRoom(end int64) error {
	d := r.d
	d.countMemory()
	head, tail := d.table.Positions()
	if r.inMemory || !d.outgrown(tail-head) {
		return nil
	}

	if load := d.l.o.Load; r.rebuild != nil && (load.Full.Load() || load.Space.Full()) {
		return errKeptFree
	}
	// A second set of runs must not take the space of records, or the writers of every topic would be rejected.
	if d.replaces != nil && !d.l.hasSpaceForRuns(idrun.Bytes(idmap.RunInfo{IDs: tail - head})) {
		return errNoSpaceForIDs
	}

	d.runs.loadedTo = max(d.runs.loadedTo, end)
	err := d.move(tail)
	if err == nil {
		err = d.merger.finish(r.isListed)
	}

	// What follows the files was in memory before, so it fits again. A whole window may not.
	if err != nil && r.rebuild == nil && !errors.Is(err, errLoadEnded) {
		d.l.late.put(opIDs, err)
		r.inMemory = true
		return nil
	}
	return err
}

// batchFunc is given the batches of a load. An error ends the reading.
type batchFunc func(*segment.Segment, batch.View) error

// read calls fn with each batch of the offsets [from, to) that the log still has, and lost for what it has to skip.
func (r *idLoad) read(from, to int64, fn batchFunc, lost func(error)) error {
	l := r.d.l
	for from = max(from, l.lim.start.Load()); from < to; {
		v, i, s := l.pin(from)
		if s == nil {
			return errLoadEnded
		}
		var ended error
		err := r.readSegment(s, from, to, func(v batch.View) bool {
			ended = fn(s, v)
			return ended == nil
		})
		s.Unpin()
		if ended != nil {
			return ended
		}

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

func (r *idLoad) readSegment(s *segment.Segment, from, to int64, more func(batch.View) bool) (err error) {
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
		if err != nil || !more(v) {
			return err
		}
	}
	return errLoadEnded
}

// fileTime is when a segment was last written: no id in it arrived later.
func (r *idLoad) fileTime(s *segment.Segment) int64 {
	if s.Buffered() < s.Size() { // the file may not have had the last appends yet
		return r.now
	}

	st, err := r.d.l.o.FS.Stat(path.Join(r.d.l.o.Dir, segment.Name(s.ID().Base, segment.LogSuffix)))
	if err != nil || st.Changed <= 0 {
		return r.now
	}
	return min(r.d.l.ages(r.now).Written(st.Changed), r.now)
}

// windowStart returns the offset from which the log holds one window of ids. Ids that may be forgotten early count
// only up to the limit. After a start the window ends with the last write: since then nobody could retry.
func (r *idLoad) windowStart() (int64, error) {
	l, c := r.d.l, r.d.cfg.Load()
	segs := slices.DeleteFunc(slices.Clone(l.view.Load().segs), func(s *segment.Segment) bool { return s.Size() == 0 })
	ages, idle := l.ages(r.now), int64(0)
	i, ids := len(segs), 0
	if r.d.fromFiles && i > 0 {
		idle = ages.Of(r.fileTime(segs[i-1]))
	}

	limit, promised := r.d.limitOrDefault(c), r.d.promised
	if c.Forget {
		promised = math.MaxInt64
	} else if !r.dates.mayGuess {
		promised = 0
	}

	// Go back a segment at a time, until the window is covered or the later segments have enough ids and all that were
	// promised. They need not be counted if the whole log has no more offsets than the limit.
	for ; i > 0 && ages.Of(r.fileTime(segs[i-1]))-idle <= c.WindowMs; i-- {
		if i == len(segs) || segs[i].ID().Base > promised || r.guessTo-segs[0].ID().Base <= int64(limit) {
			continue
		}
		n, err := r.count(segs[i])
		if err != nil {
			return 0, err
		}
		ids += n
		if ids >= limit {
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
	err = r.read(s.ID().Base, s.NextOffset(), func(_ *segment.Segment, v batch.View) error {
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
		return nil
	}, func(error) {}) // the replay reports it
	return n, err
}

// firstOfOpen returns the base of segment i, or the first offset of a transaction that was open there: its ids age
// from its marker. Without the producer snapshot that would tell, it goes one segment further back.
func (r *idLoad) firstOfOpen(segs []*segment.Segment, i int) int64 {
	l, base := r.d.l, segs[i].ID().Base
	m := pidmap.New(pidmap.Options{ProducersMax: l.o.Pids.ProducersMax})
	if b, err := vfs.ReadFile(l.o.FS, l.snapshotPath(base)); err != nil || m.Load(b, l.touch(), 0) != nil {
		return segs[max(i-1, 0)].ID().Base
	}
	if open := m.Open(); len(open) > 0 {
		return open[0].TxnFirst
	}
	return base
}
