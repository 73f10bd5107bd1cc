package plog

import (
	"errors"

	"sekali/batch"
	"sekali/internal/storage/idmap"
	"sekali/segment"
)

// A window covers every record in the log that arrived within it, however it came to be set. So each table knows its
// idmap.Coverage, and saves that with its ids. When the settings ask for more, a replacement is built from the log.
// Each replica decides this by itself, so neither a kill nor an absence during the change makes a difference.
//
// A table that may lack ids of its window judges no batch, because any id that it takes for new may be a repeat. It is
// kept up until its replacement is ready, so it serves again at once if the settings ask for no more than it has.

// errNoSpaceForIDs does not wrap ENOSPC, since the disk still takes records and must not count as full.
var errNoSpaceForIDs = errors.New("the disk lacks the space to rebuild the table beside the old one")

// wanted returns the coverage that some settings ask for. The limit of a low feature level does not count: it rejects
// new ids, and leaves out old ones only after a rebuild, which notes that. So a rising level rebuilds no other table.
func (d *dedup) wanted(c *idmap.Config) idmap.Coverage {
	return idmap.Coverage{WindowMs: c.WindowMs, Limited: c.Limit() > 0}
}

// limited reports whether anything but the window bounds the number of ids.
func (d *dedup) limited() bool { return d.wanted(d.cfg.Load()).Limited || !d.l.ids.node.Permitted() }

// configure gives the table settings; under Log.mu. The coverage goes first, so that no file claims ids which the new
// settings have forgotten.
func (d *dedup) configure(c idmap.Config) {
	d.narrow(d.wanted(&c))
	d.cfg.Store(&c)
}

// narrow lowers the coverage; under Log.mu.
func (d *dedup) narrow(to idmap.Coverage) {
	if had := d.coverage.Load(); had != nil {
		to = to.Intersect(*had)
	}
	d.coverage.Store(&to)
}

// noteLimited records that a limit may leave out ids of the window.
func (d *dedup) noteLimited() {
	d.l.mu.Lock()
	defer d.l.mu.Unlock()
	d.narrow(idmap.Coverage{WindowMs: d.coverage.Load().WindowMs, Limited: true})
}

// inheritCoverage lowers the coverage to that of the files from which the table was read. Those of releases up to 0.6.0
// name none, and count as complete unless they look cut. A rebuild in doubt would cost every upgrade a window of
// reading, and every restore the whole log, whose files are all new.
func (r *idLoad) inheritCoverage(files idFiles) {
	d := r.d
	if files.coverage.WindowMs == 0 {
		if d.looksCut(files.newest, r.now) || r.forgotEarly(d.table.Floor(files.newest)) {
			d.noteLimited()
		}
		return
	}

	d.l.mu.Lock()
	defer d.l.mu.Unlock()
	d.narrow(files.coverage)
}

// looksCut reports whether a table of a release up to 0.6.0, as of the offset end, shows that it lacks ids of its
// window. Such a release gave a new window only the newest 500,000 of the older ids, and marked those as Guessed.
func (d *dedup) looksCut(end, now int64) bool {
	c := d.cfg.Load()
	oldest, _ := d.table.Oldest()
	if !oldest.Guessed || d.l.ages(now).Passed(oldest.Ms(), c.WindowMs) {
		return false
	}

	nearLimit := d.table.Count() >= d.limitOrDefault(c)*9/10 // aborted transactions have freed some
	return nearLimit && d.table.Floor(end) > d.l.lim.start.Load()
}

// forgotEarly reports whether the records just below a table's floor have an id that seems to be within the window, as
// after a release up to 0.6.0 has lengthened it. Only timestamps can tell. In doubt the writers wait for a rebuild.
func (r *idLoad) forgotEarly(floor int64) bool {
	const sample = 256 // offsets; the writers wait for this
	d := r.d
	from := max(floor-sample, d.l.lim.start.Load())

	// A table of their own leaves out the ids of aborted transactions, which were rightly forgotten.
	var recent idmap.Table

	// Batches that cannot be read show nothing, and a rebuild could not read them either.
	_ = r.read(from, floor, func(s *segment.Segment, v batch.View) error {
		expired := r.now-min(v.MaxTime(), r.fileTime(s)) >= d.cfg.Load().WindowMs
		if expired && !v.Attrs().Control() {
			return nil
		}
		return takeIDs(&recent, d.header, v, idmap.StampAt(r.now))
	}, func(error) {})
	return recent.Floor(floor) < floor
}

// short reports whether the window is longer than the table's.
func (d *dedup) short() bool { return d.coverage.Load().WindowMs < d.cfg.Load().WindowMs }

// incomplete reports whether the settings ask for ids that the table may lack.
func (d *dedup) incomplete() bool { return d.short() || (d.coverage.Load().Limited && !d.limited()) }

// serves reports whether the table can tell a new id from a repeat.
func (d *dedup) serves() bool { return d.ready.Load() && !d.incomplete() }

// safeFloor lowers the floor of a leader or a mirror's source to the ids that are due here too; under the id lock. The
// floor may date from a shorter window, and would then take away what was read for the longer one. Only a table above
// its limit takes it as it is.
func (d *dedup) safeFloor(floor, now int64) int64 {
	if d.limited() && d.table.Count() > d.limitOrDefault(d.cfg.Load()) {
		return floor
	}
	return min(floor, d.table.DueBelow(d.due(now)))
}

// idDates dates the batches that were in the log when a rebuild began.
type idDates struct {
	r        *idLoad
	oldFloor int64 // of the table that is replaced, if any
	mayGuess bool  // ids from before the window give way to a limit

	segment *segment.Segment
	written idmap.Stamp // of that segment
}

// of returns a date by which the batch before the offset next had arrived: the one that the replaced table knows,
// or else the last write to its segment.
func (t *idDates) of(s *segment.Segment, next int64) idmap.Stamp {
	d := t.r.d
	if s != t.segment {
		t.segment, t.written = s, idmap.StampAt(t.r.fileTime(s))
	}
	when := t.written

	if old := d.replaces; old != nil {
		old.mu.Lock()
		settled, known := old.table.SettledBy(next)
		old.mu.Unlock()

		// Below its floor the table knows only that the batch came before its oldest id.
		ages := d.l.ages(t.r.now)
		if known && (next > t.oldFloor || ages.Of(settled.Ms()) > ages.Of(when.Ms())) {
			when = settled
		}
	}

	when.Guessed = t.mayGuess && next <= d.promised
	return when
}
