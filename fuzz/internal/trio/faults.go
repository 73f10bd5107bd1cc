package trio

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/node"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// fault is one kind of step.
type fault struct {
	name   string
	inject func(*scene)
}

// scene is a step as it happens.
type scene struct {
	*world
	r       *rand.Rand
	lasts   time.Duration
	key     *cluster.Partition // nil while its topic does not exist
	cast    []*machine         // by role
	victim  *machine
	omitted bool // the fault was not possible
}

var faults = slices.Concat(replicationFaults, txnFaults, moveFaults, evidenceFaults, idFaults, rejectionFaults,
	damageFaults, rollbackFaults, rebuildFaults, runFaults)

var replicationFaults = []fault{
	{"kills", func(s *scene) { s.crash(s.victim, nil, s.lasts) }},
	{"power cuts", func(s *scene) { s.crash(s.victim, s.powerCut(), s.lasts) }},
	{"power cuts of all", (*scene).blackout},
	{"instant restarts", func(s *scene) { s.crash(s.victim, pick(s.r, nil, s.powerCut()), 0) }},
	{"deaths set for a file change", (*scene).doom},
	{"wipes", func(s *scene) { s.omitted = !s.wipe(s.victim, s.lasts/4) }},
	{"orderly stops", (*scene).stop},
	{"failed flushes", func(s *scene) { s.failFlush(s.victim) }},
	{"slow disks", func(s *scene) { s.victim.slowDisk.extend(s.lasts) }},
	{"pauses", (*scene).pause},
	{"one-way cuts", (*scene).cutOneWay},
	{"isolations", (*scene).isolate},
	{"resets", func(s *scene) { s.net.Reset(s.victim.id, s.other().id) }},
	{"slow links", (*scene).slowLink},
	{"false fences", func(s *scene) { s.fence(s.victim) }},
	{"forced elections", (*scene).elect},
	{"held views", func(s *scene) { s.victim.viewHeld.extend(s.lasts) }},
	{"held metadata writes", func(s *scene) { s.victim.txnsHeld.extend(s.lasts) }},
	{"spells of hidden outcomes", func(s *scene) { s.victim.outcomesHidden.extend(s.lasts) }},
	{"compacted watches", (*scene).compactWatch},
	{"cuts from the metadata store", func(s *scene) { s.victim.metaCut.extend(s.lasts) }},
	{"lost quorums", func(s *scene) { s.noQuorum.extend(s.lasts) }},
	{"topic deletions", (*scene).deleteTopic},
	{"unaware leaders", (*scene).unawareLeader},
	{"lost tails", (*scene).lostTail},
	{"stranded tails", (*scene).strandedTail},
	{"held shrinks", (*scene).heldShrink},
	{"held admissions", (*scene).heldAdmission},
	{"long absences", (*scene).longAbsence},
	{"wipes at the floor", (*scene).wipeAtFloor},
	{"trailing successors", (*scene).trailingSuccessor},
}

func (w *world) inject(step step) {
	s := &scene{world: w, r: rand.New(rand.NewPCG(step.dice, 3)), lasts: step.lasts, cast: slices.Clone(w.machines)}
	s.r.Shuffle(len(s.cast), func(i, j int) { s.cast[i], s.cast[j] = s.cast[j], s.cast[i] })
	s.aim(w.script.places[step.partition])
	s.victim = s.cast[step.role]
	w.trace.printf("FAULT %s: node %d, for %v; %v has the cast %d %d %d", step.fault.name, s.victim.id, s.lasts,
		w.script.places[step.partition], s.cast[0].id, s.cast[1].id, s.cast[2].id)
	if step.fault.inject(s); !s.omitted {
		w.count(step.fault.name)
	}
}

// aim casts the machines by their roles for a partition: its leader, its followers, the others.
func (s *scene) aim(at place) {
	if s.key = at.in(s.truth()); s.key == nil {
		return
	}
	rank := func(m *machine) int {
		switch {
		case m.id == s.key.Leader:
			return 0
		case slices.Contains(s.key.Replicas, m.id):
			return 1
		}
		return 2
	}
	slices.SortStableFunc(s.cast, func(a, b *machine) int { return rank(a) - rank(b) })
}

// other returns a machine that is not the victim.
func (s *scene) other() *machine {
	return s.machines[(slices.Index(s.machines, s.victim)+1+s.r.IntN(len(s.machines)-1))%len(s.machines)]
}

func (s *scene) powerCut() *vfs.CrashPlan {
	return &vfs.CrashPlan{Seed: s.r.Uint64(), KeepUnsynced: pick(s.r, 0, 0, 50, 90), Garble: s.r.IntN(2) == 0}
}

func (s *scene) crash(m *machine, plan *vfs.CrashPlan, down time.Duration) {
	m.current().die(plan)
	m.down.extend(down)
}

func (s *scene) blackout() {
	for _, m := range s.machines {
		s.crash(m, s.powerCut(), upTo(s.r, s.lasts))
	}
}

// doom lets a process die amid its changes of files, which may be those of its start.
func (s *scene) doom() {
	if s.r.IntN(3) == 0 {
		s.crash(s.victim, s.powerCut(), 0)
		s.victim.start()
	}
	p := s.victim.current()
	p.deathPlan.Store(pick(s.r, nil, s.powerCut()))
	p.changesLeft.Store(1 + s.r.Int32N(pick[int32](s.r, 10, 60)))
}

// wipe replaces a disk by an empty one, unless that could take the last in-sync copy of a partition.
func (s *scene) wipe(m *machine, down time.Duration) bool {
	if !s.spare(m) {
		return false
	}
	s.crash(m, pick(s.r, nil, s.powerCut()), down)
	s.trace.printf("node %d is wiped", m.id)
	s.mu.Lock()
	defer s.mu.Unlock()
	m.disk, m.blank = vfs.NewMem(), true
	return true
}

func (s *scene) stop() {
	s.victim.down.extend(s.lasts)
	select {
	case s.victim.current().stop <- struct{}{}:
	default:
	}
}

// failFlush fails one of the next flushes, or writes from memory. The store would reopen the log after some seconds;
// mostly that is hastened.
func (s *scene) failFlush(m *machine) {
	p := m.current()
	s.omitted = !p.call(func(*node.Node) {
		rule := p.files.Add(vfs.Rule{
			Op:    pick(s.r, "datasync", "datasync", "writevat"),
			Match: pick(s.r, "*.log", "*.log", ""), Nth: 1 + s.r.IntN(3), Err: syscall.EIO,
		})
		s.after(time.Second, rule.Remove)
	})
	if s.r.IntN(8) == 0 {
		return
	}
	for _, wait := range []time.Duration{upTo(s.r, time.Second), time.Second} {
		s.after(wait, func() { s.running.Go(func() { p.call(reopenLogs) }) })
	}
}

func reopenLogs(n *node.Node) {
	for _, t := range n.Store().Catalog().ByID {
		for i, l := range t.Partitions {
			if l != nil && l.Err() != nil {
				_ = n.Store().Reopen(store.TP{ID: t.ID, Partition: int32(i)}) // if not, the store tries again
			}
		}
	}
}

// cut holds back what one machine sends to another. Cuts may overlap.
func (s *scene) cut(from, to *machine, d time.Duration) {
	route := [2]int32{from.id, to.id}
	s.cuts[route]++
	s.net.Cut(from.id, to.id)
	s.after(d, func() {
		if s.cuts[route]--; s.cuts[route] == 0 {
			s.net.Heal(from.id, to.id)
		}
	})
}

func (s *scene) cutOneWay() {
	if other := s.other(); s.r.IntN(2) == 0 {
		s.cut(s.victim, other, s.lasts)
	} else {
		s.cut(other, s.victim, s.lasts)
	}
}

func (s *scene) cutOff(m *machine, d time.Duration) {
	for _, other := range s.machines {
		if other != m {
			s.cut(m, other, d)
			s.cut(other, m, d)
		}
	}
}

func (s *scene) isolate() {
	if s.cutOff(s.victim, s.lasts); s.r.IntN(2) == 0 {
		s.victim.metaCut.extend(s.lasts)
	}
}

func (s *scene) pause() {
	s.victim.current().paused.extend(s.lasts)
	s.cutOff(s.victim, s.lasts)
}

func (s *scene) slowLink() {
	from, to := s.victim.id, s.other().id
	s.net.Delay(from, to, upTo(s.r, 400*ms))
	s.after(s.lasts, func() { s.net.Delay(from, to, 0) })
}

// fence does what a node with a false suspicion does; elections follow.
func (s *scene) fence(m *machine) {
	if _, err := s.meta.Txn(s.ctx, nil, []meta.Op{{Key: fmt.Sprint("live/", m.id)}}); err != nil {
		s.failf("the metadata store fails: %v", err)
	}
}

// elect has the leader resign although it could go on, or any node elect the preferred leader.
func (s *scene) elect() {
	key := s.key // the scene may be aimed elsewhere before the election runs
	s.omitted = key == nil || !s.victim.current().call(func(n *node.Node) {
		if s.victim.id == key.Leader {
			n.Agent().Resign(key.TP, key.LeaderEpoch, cluster.Reopened, nil)
		} else {
			s.running.Go(func() { n.Elect([]cluster.TP{key.TP}, false) })
		}
	})
}

// compactWatch makes a node miss changes. Sometimes it sees to it that there are many.
func (s *scene) compactWatch() {
	s.victim.viewHeld.extend(s.lasts)
	s.victim.current().compacted.Store(true)
	if s.r.IntN(2) == 0 {
		s.fence(s.other())
	}
}

func (s *scene) deleteTopic() {
	select {
	case s.doomed <- pick(s.r, denseTopic, compactedTopic):
	default:
		s.omitted = true
	}
}
