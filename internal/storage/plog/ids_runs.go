package plog

import (
	"math/rand/v2"
	"slices"

	"sekali/internal/clock"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/idrun"
)

// A run holds settled ids that a checkpoint has found durable and committed, so no abort and no ordinary election
// changes it. It is durable before lookups use it, and the next newest file lists it. Until then the files on disk
// describe an earlier offset, from which a start replays the log. A run's file goes only after a newest file without it
// is durable.

// idMoveMax is the most ids that are sorted in memory for one run.
const idMoveMax = 1 << 18

// idRuns is the runs of a dedup. The set is replaced under the id lock, together with the table's marks.
type idRuns struct {
	idrun.Current

	serial int64 // of the latest run; of the loader until ready, then of the holder of Log.chore

	// loadedTo is the offset below which the loader has written runs. Their commit markers are not known, so their ids
	// are safe only when the high watermark is there. Set before ready.
	loadedTo int64
}

// damage returns what makes a rebuild necessary, or nil.
func (r *idRuns) damage() error {
	for _, run := range r.Peek().Runs() {
		if err := run.Damage(); err != nil {
			return err
		}
	}
	return nil
}

func infosOf(runs []*idrun.Run) (infos []idmap.RunInfo) {
	for _, run := range runs {
		infos = append(infos, run.Info())
	}
	return infos
}

// openRuns gives a table that is being loaded the runs and marks of a newest file.
func (d *dedup) openRuns(newest *idmap.File) error {
	var runs []*idrun.Run
	for _, info := range newest.Listed {
		run, err := d.l.ids.dir.Open(info)
		if err != nil {
			return err
		}
		defer run.Close()

		runs = append(runs, run)
		d.runs.serial = max(d.runs.serial, info.Serial)
	}

	d.setRuns(runs).Unpin()
	d.table.RestoreMarks(newest.Marks)
	return nil
}

// setRuns returns the set before, which the caller unpins when it has given back the id lock.
func (d *dedup) setRuns(runs []*idrun.Run) *idrun.Set {
	if len(runs) > 0 {
		d.group.runs.Store(true)
	}
	return d.runs.Replace(runs)
}

// listForRuns lists the directory's feature for runs that this process has not written, and for a follower that holds
// more ids than a release without runs would rebuild.
func (d *dedup) listForRuns() {
	c := d.cfg.Load()
	many := !c.Forget && d.count.Load() > int64(d.limitOrDefault(c))
	if d.runs.Peek() != nil || (many && d.l.ids.node.Permitted()) {
		d.l.listIDFeature()
	}
}

// outgrown reports whether so many settled ids should leave the memory, and may.
func (d *dedup) outgrown(settled int64) bool {
	node := d.l.ids.node
	many := settled > d.firstRunAbove() || node.Crowded(settled)
	return many && (d.runs.Peek() != nil || node.Permitted())
}

// firstRunAbove is the number of settled ids above which the partition writes its first run. It differs between
// neighbours, because a topic's partitions fill at the same pace. If they all sorted their tables in one tick, every
// commit would wait for a processor, and their later runs and merges would coincide too.
func (d *dedup) firstRunAbove() int64 {
	least := int64(d.l.ids.node.Sizes.Filled().FirstRun)
	return least + least/32*int64(d.l.o.Partition%8)
}

// wantsRun reports whether a checkpoint is to write so many settled ids as a run. The first run comes late, because
// lookups are quickest without any. The others come early, so that a start has little to read.
func (d *dedup) wantsRun(settled int64) bool {
	if d.runs.Peek() != nil && settled >= int64(d.l.ids.node.Sizes.Filled().NextRun) {
		return true
	}
	return d.outgrown(settled)
}

// moveIfWanted moves the settled ids before a position if wantsRun says so.
func (d *dedup) moveIfWanted(to int64) error {
	d.mu.Lock()
	settled := to - d.table.Unfiled()
	d.mu.Unlock()

	if !d.wantsRun(settled) {
		return nil
	}
	return d.move(to)
}

// move writes the settled ids before a position as runs, and takes them out of the table; chore or the loader is held.
// It takes the id lock for short moments. After an error the ids that are in no run are still in the table.
func (d *dedup) move(to int64) error {
	if err := d.l.ids.node.EnsureListed(); err != nil {
		return err
	}

	c := d.cfg.Load()
	grain := c.Grain(d.limitOrDefault(c))
	for {
		d.runs.serial++
		d.mu.Lock()
		m := d.table.BeginMove(to, idMoveMax, d.runs.serial, grain)
		d.mu.Unlock()

		size := m.Size()
		if size == 0 {
			return nil
		}
		m.Entries = make([]idmap.Entry, 0, size)
		d.inSteps(func() bool { return d.table.Copy(m, idExpireBudget) })

		if err := d.finishMove(m); err != nil {
			return err
		}
		d.inSteps(func() bool {
			defer d.countMemory()
			return d.table.Drain(idExpireBudget)
		})
	}
}

// inSteps calls step under the id lock until it returns false, and lets writers in between the calls.
func (d *dedup) inSteps(step func() (more bool)) {
	for more := true; more; {
		d.mu.Lock()
		more = step()
		d.mu.Unlock()
	}
}

// finishMove writes the run of the ids that were copied, unless all were forgotten, and lets lookups use it.
func (d *dedup) finishMove(m *idmap.Move) error {
	var added []*idrun.Run
	if len(m.Entries) > 0 {
		m.Info.Secret = d.secret()
		run, err := d.l.ids.dir.Write(m.Info, m.Entries)
		if err != nil {
			return err
		}
		defer run.Close()
		added = append(added, run)
	}

	d.mu.Lock()
	old := d.setRuns(slices.Concat(d.runs.Peek().Runs(), added))
	d.table.EndMove(m)
	d.mu.Unlock()

	old.Unpin()
	return nil
}

// secret returns that of the partition's runs, or a new one. A simulation must be repeatable.
func (d *dedup) secret() uint64 {
	if runs := d.runs.Peek().Runs(); len(runs) > 0 {
		return runs[0].Info().Secret
	}
	if clock.Simulated(d.l.o.Clock) {
		return rand.NewPCG(uint64(d.l.wall()), uint64(d.l.o.Partition)).Uint64() | 1
	}
	return rand.Uint64() | 1
}

// dropSpentRuns stops using the runs whose ids are all forgotten; under the id lock. The caller unpins the result after
// that lock.
func (d *dedup) dropSpentRuns() *idrun.Set {
	spent := func(run *idrun.Run) bool {
		info := run.Info()
		return !d.table.Needs(&info)
	}

	runs := d.runs.Peek().Runs()
	if !slices.ContainsFunc(runs, spent) {
		return nil
	}
	return d.setRuns(slices.DeleteFunc(slices.Clone(runs), spent))
}

// removeRuns removes the files of closed runs that no newest file has ever listed.
func (l *Log) removeRuns(unlisted []idmap.RunInfo) {
	if len(unlisted) == 0 {
		return
	}
	l.removeIDFiles(func(name string) bool {
		return slices.ContainsFunc(unlisted, func(run idmap.RunInfo) bool { return name == idmap.RunName(run.Number) })
	})
}

// pinRuns returns the present runs, pinned.
func (l *Log) pinRuns() *idrun.Set {
	if d := l.ids.state.Load(); d != nil {
		return d.runs.Pin()
	}
	return nil
}

// doubtRuns has the next scrub read all runs.
func (l *Log) doubtRuns() {
	set := l.pinRuns()
	defer set.Unpin()
	for _, run := range set.Runs() {
		run.Doubt()
	}
}

// scrubRuns verifies the runs that were not read since the start, so that a follower finds damage before it leads. The
// next Tick reports and mends it. No run stays pinned while pace waits.
func (l *Log) scrubRuns(pace func(bytes int64) bool) {
	for {
		set, n := l.pinRuns(), int64(0)
		for i := 0; n == 0 && i < len(set.Runs()); i++ {
			n = set.Runs()[i].Scrub()
		}
		set.Unpin()

		if n == 0 || !pace(n) {
			return
		}
	}
}
