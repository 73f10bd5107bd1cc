package ledger

import (
	"maps"
	"slices"

	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
)

// What the ledger counts. A sweep that meets one of them nowhere tests less than it says.
const (
	Runs         = "runs of ids written"
	Merges       = "runs of ids merged"
	Marks        = "marks of ids written"
	ExpiredMarks = "marks of ids expired"
	ExpiredRuns  = "runs of ids expired"
	LimitedRuns  = "runs of ids under max.ids"
	DropsInRuns  = "duplicates of ids in runs"
	Starts       = "starts with runs of ids"
	Leftovers    = "starts with an unlisted run of ids"
	Harms        = "runs of ids damaged"
)

// Events lists them.
var Events = [...]string{
	Runs, Merges, Marks, ExpiredMarks, ExpiredRuns, LimitedRuns, DropsInRuns, Starts, Leftovers, Harms,
}

// census follows the id files of all replicas, to count what happens to them.
type census struct {
	met    map[string]int
	latest map[*plog.Log]*idmap.File
	known  map[runKey]bool
	inRuns [Partitions]int64 // the offset after the highest that any run has had
}

// Met returns how often each event has occurred.
func (l *Ledger) Met() map[string]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.met)
}

// Observe counts what has changed in a log's id files since the last call, and returns the runs that they list.
func (l *Ledger) Observe(partition int32, log *plog.Log, fs vfs.FS, dir string) []idmap.RunInfo {
	now, _, err := newestFile(fs, dir)
	if err != nil { // CheckFiles judges the files
		return nil
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	was := l.latest[log]
	if was == nil {
		was = now
	}
	l.latest[log] = now

	for _, run := range now.Listed {
		if !l.known[keyOf(run)] {
			l.known[keyOf(run)] = true
			l.inRuns[partition] = max(l.inRuns[partition], run.High+1)
			l.countRun(run, was.Listed)
		}
	}
	l.met[Marks] += countFunc(now.Marks, func(m idmap.Mark) bool { return !slices.Contains(was.Marks, m) })

	// A rebuild also makes marks and runs go, so these are counted only while nothing calls for one.
	if len(l.harmed) == 0 && l.plan.Policy != KeepAll {
		l.met[ExpiredMarks] += countFunc(was.Marks, func(m idmap.Mark) bool {
			return len(now.Marks) == 0 || m.Serial < now.Marks[0].Serial
		})
		l.met[ExpiredRuns] += countFunc(was.Listed, func(old idmap.RunInfo) bool {
			return !slices.ContainsFunc(now.Listed, func(run idmap.RunInfo) bool { return run.Low <= old.High })
		})
	}
	return now.Listed
}

// countRun counts a new run, which is a merge if it has taken in an earlier one; under mu.
func (l *Ledger) countRun(run idmap.RunInfo, earlier []idmap.RunInfo) {
	l.met[Runs]++
	if l.plan.MaxIDs > 0 {
		l.met[LimitedRuns]++
	}

	takenIn := func(old idmap.RunInfo) bool {
		return old.Secret == run.Secret && old.IDs < run.IDs && run.Low <= old.Low && old.High <= run.High
	}
	if slices.ContainsFunc(earlier, takenIn) {
		l.met[Merges]++
	}
}

func countFunc[T any](all []T, counts func(T) bool) (n int) {
	for _, x := range all {
		if counts(x) {
			n++
		}
	}
	return n
}
