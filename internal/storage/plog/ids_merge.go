package plog

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/idrun"
)

const (
	// simulatedMergeSteps is how many steps a Tick makes under a simulated clock, which allows no goroutine.
	simulatedMergeSteps = 8
	// loadMergeSteps is how many steps the loader makes at once. Nobody's writes with ids wait for its flushes.
	loadMergeSteps = 16
	// runsHurried is the number of runs above which merges do not pause: each run slows every lookup.
	runsHurried = 24
	// mergeRetry is how long no merge begins after one has failed.
	mergeRetry = 10 * time.Second
	// mergeSpareBytes is what a merge must leave free above the disk's reserve, or a sixteenth of a small disk. With less
	// it would soon be given up.
	mergeSpareBytes = 16 << 20
)

// idMerger merges the runs of a dedup, beside its checkpoints. It changes only the set in memory; the next checkpoint
// lists the result and removes the runs that went into it.
//
// Merges go in steps, and the one that began last goes first. That one has newer and smaller runs, so a large merge
// holds up no small one.
type idMerger struct {
	d *dedup

	// Of the holder of Log.chore.
	quit, done chan struct{} // of the goroutine; nil: there is none

	// Of the goroutine, or without one of the loader or the holder of Log.chore.
	merges  []*idrun.Merge
	retryAt time.Duration
}

// tick lets the work go on; chore is held.
func (m *idMerger) tick() {
	if clock.Simulated(m.d.l.o.Clock) {
		for i := 0; i < simulatedMergeSteps && m.stepOrReport(); i++ {
		}
		return
	}

	if m.done != nil {
		select {
		case <-m.done:
			m.done = nil
		default:
			return
		}
	}
	if m.d.runs.Peek() != nil || len(m.merges) > 0 {
		m.quit, m.done = make(chan struct{}), make(chan struct{})
		go m.work()
	}
}

// work makes steps until nothing is left to do. The merges of a node take turns, and leave the disk and a processor to
// the logs for half of the time.
func (m *idMerger) work() {
	defer close(m.done)
	l := m.d.l

	for more := true; more; {
		m.warm()
		if !l.ids.node.AwaitTurn(m.quit) {
			return
		}

		began := l.o.Clock.Mono()
		more = !m.quitting() && l.down.Load() == nil && m.stepOrReport()
		if more && len(m.d.runs.Peek().Runs()) <= runsHurried {
			clock.SleepUnless(l.o.Clock, l.o.Clock.Mono()-began, m.quit)
		}
		l.ids.node.EndTurn()
	}
}

func (m *idMerger) quitting() bool {
	select {
	case <-m.quit:
		return true
	default:
		return false
	}
}

// warm reads a leader's filters after a start or an election, and those of new runs, which a long merge or rebuild may
// have pushed out of the page cache. Until then a lookup may wait for the disk in each run.
func (m *idMerger) warm() {
	if !m.d.l.leading() {
		return
	}

	set := m.d.runs.Pin()
	defer set.Unpin()
	for _, run := range set.Runs() {
		for !m.quitting() && run.Warm() {
		}
	}
}

// stop gives up the merges under way; chore is held.
func (m *idMerger) stop() {
	if m.done != nil {
		close(m.quit)
		<-m.done
		m.done = nil
	}
	m.abort(func(*idrun.Merge) bool { return true })
}

func (m *idMerger) abort(which func(*idrun.Merge) bool) {
	m.merges = slices.DeleteFunc(m.merges, func(merge *idrun.Merge) bool {
		if !which(merge) {
			return false
		}
		_ = merge.Abort() // a file that stays is not listed, and goes with a later checkpoint
		return true
	})
}

// finish makes all merges that are due among the runs of a load, but for those to be left alone.
func (m *idMerger) finish(leave func(*idrun.Run) bool) error {
	d := m.d
	defer m.abort(func(*idrun.Merge) bool { return true })

	for more := true; more; {
		if d.halted() {
			return errLoadEnded
		}

		before := d.runs.Peek()
		var err error
		more, err = m.step(loadMergeSteps, leave)
		if err != nil {
			return err
		}

		if after := d.runs.Peek(); after != before {
			kept := func(run *idrun.Run) bool { return slices.Contains(after.Runs(), run) }
			d.l.removeRuns(infosOf(slices.DeleteFunc(slices.Clone(before.Runs()), kept)))
		}
	}
	return nil
}

// stepOrReport makes one step, and reports whether there may be more to do.
func (m *idMerger) stepOrReport() bool {
	l := m.d.l
	more, err := m.step(1, func(*idrun.Run) bool { return l.o.Clock.Mono() < m.retryAt })
	if err == nil {
		return more
	}

	m.retryAt = l.o.Clock.Mono() + mergeRetry
	if !errors.Is(err, idrun.ErrDamaged) || m.d.runs.damage() == nil { // or else the rebuild tells of it
		l.fault(opIDs, fmt.Errorf("a merge of runs was given up: %w", err))
	}
	return false
}

// step begins a merge if one is due, and makes some steps of the latest. It returns false if there is none.
func (m *idMerger) step(steps int, leave func(*idrun.Run) bool) (more bool, err error) {
	d := m.d
	set := d.runs.Pin()
	defer set.Unpin()

	m.abort(func(merge *idrun.Merge) bool { return m.crampsDisk() || placeOf(merge, set) < 0 })
	if err := m.begin(set, leave); err != nil {
		return false, err
	}
	if len(m.merges) == 0 {
		return false, nil
	}

	last := len(m.merges) - 1
	merge := m.merges[last]
	run, err := merge.Step(steps * d.l.ids.node.Sizes.Filled().MergeStep)
	if run != nil || err != nil {
		m.merges = slices.Delete(m.merges, last, last+1)
	}
	if run != nil {
		m.install(merge, run)
	}
	return err == nil, err
}

// crampsDisk reports whether records have stopped or are about to, and need the space more.
func (m *idMerger) crampsDisk() bool {
	load := m.d.l.o.Load
	return load.Full.Load() || load.Space.Low()
}

// placeOf returns where the runs of a merge begin in a set, or -1 if one of them has expired.
func placeOf(merge *idrun.Merge, set *idrun.Set) int {
	runs := set.Runs()
	i := slices.Index(runs, merge.In[0])
	if i < 0 || !slices.Equal(runs[i:min(i+len(merge.In), len(runs))], merge.In) {
		return -1
	}
	return i
}

// begin starts the merge that is due among the runs of a pinned set, if any.
func (m *idMerger) begin(set *idrun.Set, leave func(*idrun.Run) bool) error {
	d, l := m.d, m.d.l
	if set == nil || m.crampsDisk() {
		return nil
	}

	d.mu.Lock()
	floor := d.table.RunFloor()
	d.mu.Unlock()

	policy := idrun.Policy{
		Span:  uint32(max(d.cfg.Load().WindowMs/1000/4, 1)),
		Floor: floor,
		Busy: func(run *idrun.Run) bool {
			merging := func(merge *idrun.Merge) bool { return slices.Contains(merge.In, run) }
			return leave(run) || slices.ContainsFunc(m.merges, merging)
		},
		Fits: l.hasSpaceForRuns,
	}
	in := policy.Choose(set.Runs())
	if in == nil {
		return nil
	}

	merge, err := l.ids.dir.Merge(in)
	if err == nil {
		m.merges = append(m.merges, merge)
	}
	return err
}

// hasSpaceForRuns reports whether the disk can take so many bytes above its reserve, or does not tell.
func (l *Log) hasSpaceForRuns(bytes int64) bool {
	total, usable, err := l.o.Load.Space.ForRecords(l.o.FS).Free(l.o.Dir)
	return err != nil || total <= 0 || usable-bytes > min(mergeSpareBytes, total/16)
}

// install puts the result of a merge in the place of its runs.
func (m *idMerger) install(merge *idrun.Merge, run *idrun.Run) {
	d := m.d
	d.mu.Lock()
	set := d.runs.Peek()
	i := placeOf(merge, set)
	if i >= 0 {
		set = d.setRuns(slices.Replace(slices.Clone(set.Runs()), i, i+len(merge.In), run))
	}
	d.mu.Unlock()

	run.Close()
	if i < 0 {
		d.l.removeRuns(infosOf([]*idrun.Run{run}))
		return
	}

	set.Unpin()
	if slices.ContainsFunc(merge.In, (*idrun.Run).Flawed) {
		d.l.fault(opIDs, fmt.Errorf("%s: %w; the run was written again from its pages", d.l.o.Dir, idrun.ErrFilter))
	}
}
