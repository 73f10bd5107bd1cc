package trio

import (
	"fmt"
	"slices"
	"syscall"
	"time"

	"sekali/fuzz/internal/ledger"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/pidmap"
	"sekali/segment"
)

const (
	cutsAfterRuns = "power cuts after a run of ids"
	wipesWithRuns = "wipes beside runs of ids"
	idBursts      = "bursts of ids"
)

// runFaults aim at the runs into which message ids move.
var runFaults = []fault{
	{cutsAfterRuns, withRuns(func(s *scene) { s.crash(s.victim, s.powerCut(), s.lasts/4) })},
	{"deaths amid id files", withRuns((*scene).dieAmidIDFiles)},
	{"failing id files", withRuns((*scene).failIDFiles)},
	{"harmed runs of ids", withRuns((*scene).harmRun)},
	{wipesWithRuns, withRuns((*scene).wipeForImage)},
	{idBursts, withRuns((*scene).burst)},
}

var (
	runEvents      = eventsOf(ledger.Events[:])
	imagesWithRuns = event("replicas that start from copied runs of ids")
	fullTables     = event("batches rejected for a full table of ids")
)

func eventsOf(names []string) []string {
	for _, name := range names {
		event(name)
	}
	return names
}

func among(faults []fault, name string) bool {
	return slices.ContainsFunc(faults, func(f fault) bool { return f.name == name })
}

func idDir(partition int32) string { return fmt.Sprint("/data/", idTopic, "-", partition) }

// withRuns waits a while for the victim to have a run, and omits the fault if it gets none.
func withRuns(inject func(*scene)) func(*scene) {
	return func(s *scene) {
		hasRuns := func(l *plog.Log) bool { return l.IDState().Runs > 0 }
		s.omitted = !s.script.ids || !s.awaitIDLog(s.victim, 2*time.Second, hasRuns)
		if !s.omitted {
			inject(s)
		}
	}
}

// awaitIDLog lets time pass until one of a machine's logs with message ids is as wanted, and reports whether it is.
func (s *scene) awaitIDLog(m *machine, most time.Duration, wanted func(*plog.Log) bool) bool {
	found := func(at place) bool {
		key := at.in(s.truth())
		if key == nil {
			return false
		}

		s.mu.Lock()
		defer s.mu.Unlock()
		l, err := m.log(key.TP)
		return err == nil && wanted(l)
	}

	for end := time.Now().Add(most); !slices.ContainsFunc(idPlaces, found); s.pass(auditEvery) {
		if s.failed() || time.Now().After(end) {
			return false
		}
	}
	return true
}

// atIDFiles applies a rule to one of the victim's next changes of its id files.
func (s *scene) atIDFiles(p *process, rule vfs.Rule) {
	rule.Op, rule.Match = pick(s.r, "writeat", "datasync", "rename", "remove"), ledger.IDFiles
	rule.Nth = 1 + s.r.IntN(3)
	s.after(time.Second+s.lasts, p.files.Add(rule).Remove)
}

func (s *scene) dieAmidIDFiles() {
	p, plan := s.victim.current(), pick(s.r, nil, s.powerCut(), s.powerCut())
	s.atIDFiles(p, vfs.Rule{Do: func() { p.die(plan) }})
}

func (s *scene) failIDFiles() {
	s.atIDFiles(s.victim.current(), vfs.Rule{Err: pick(s.r, syscall.EIO, syscall.ENOSPC), Times: 1 + s.r.IntN(3)})
}

// harmRun damages a run of the victim, which goes on with it or starts again.
func (s *scene) harmRun() {
	s.mu.Lock()
	how, err := s.ids.Harm(s.victim.disk, idDir(s.r.Int32N(ledger.Partitions)), s.r)
	s.mu.Unlock()
	if err != nil {
		s.failf("cannot damage a run of node %d: %v", s.victim.id, err)
	}

	s.trace.printf("node %d: damage: %s", s.victim.id, how)
	if s.r.IntN(3) == 0 {
		s.crash(s.victim, nil, 0)
	}
}

// wipeForImage empties a follower once the leader's log start has moved, for only then does it get an image.
func (s *scene) wipeForImage() {
	s.aim(idPlaces[0])
	head, follower := s.cast[leader], s.cast[firstFollower]
	trimmed := func(l *plog.Log) bool { return l.Offsets().Start > 0 && l.IDState().Runs > 0 }
	s.omitted = s.script.idPlan.Policy != ledger.Retention || !s.awaitIDLog(head, 4*time.Second, trimmed) ||
		!s.wipe(follower, 0)
}

// burst sends more new messages at once than a limit allows.
func (s *scene) burst() {
	partition := s.r.Int32N(ledger.Partitions)
	for range ledger.FewIDs + 1 {
		s.send(partition, s.ids.Fresh(), 3)
	}
}

// checkIDFiles looks at a machine's disk before a process starts on it; under world.mu.
func (m *machine) checkIDFiles() {
	for _, at := range idPlaces {
		if err := m.w.ids.CheckFiles(m.disk, idDir(at.partition)); err != nil {
			m.w.failf("node %d: %v", m.id, err)
		}
	}
}

// observeRuns counts what happens to the id files of a replica; under world.mu.
func (w *world) observeRuns(m *machine, partition int32, l *plog.Log) {
	listed := w.ids.Observe(partition, l, m.disk, idDir(partition))
	if len(listed) == 0 {
		return
	}

	// Each replica draws a secret for its runs, so one that has another's has got them in an image.
	secret := listed[0].Secret
	holders := w.ids.holders[secret]
	if slices.Contains(holders, m) {
		return
	}
	w.ids.holders[secret] = append(holders, m)
	if len(holders) > 0 {
		w.count(imagesWithRuns)
	}
}

// countRuns adds what the ledger has counted to the events of the run.
func (w *world) countRuns() {
	met := w.ids.Met()
	for _, name := range runEvents {
		w.add(name, int64(met[name]))
	}
}

// logEvents hears what the logs of a process tell an operator.
type logEvents struct {
	p  *process
	tp store.TP
}

// Fault fails the run for a damaged run of ids that nobody has harmed.
func (e logEvents) Fault(op string, err error) {
	e.p.tracef("fault of %v: %s: %v", e.tp, op, err)
	wrong := e.p.w.ids.Fault(err)
	if wrong != nil && !e.p.dead() {
		e.p.w.failf("node %d: %v", e.p.id, wrong)
	}
}

func (logEvents) Cut(segment.Cut)                       {}
func (logEvents) Rolled(int64)                          {}
func (logEvents) Synced(time.Duration, int64)           {}
func (logEvents) Duplicate(bool)                        {}
func (logEvents) Reject(pidmap.Verdict)                 {}
func (logEvents) Evicted(int, bool)                     {}
func (logEvents) Cleaned(plog.Cleaned)                  {}
func (logEvents) Deleting(*plog.Log, int64)             {}
func (logEvents) Retired(_, _, _ int64, _ *plog.Config) {}
