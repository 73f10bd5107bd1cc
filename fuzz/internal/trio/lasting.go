package trio

import (
	"fmt"
	"slices"
	"time"

	"sekali/internal/cluster"
)

// rideOutWithin is how soon every partition must commit again, and every client must finish, under a lasting fault.
const rideOutWithin = 40 * time.Second

// lastingFaults are those that three nodes ride out without a command. Each is the only fault of its script, and
// lasts until the cluster has shown that.
var lastingFaults = []fault{
	{"a dead process", func(s *scene) { s.crash(s.victim, nil, time.Hour); s.rideOut() }},
	{"a lost machine", func(s *scene) { s.crash(s.victim, s.powerCut(), time.Hour); s.rideOut() }},
	{"an emptied disk", func(s *scene) { s.wipe(s.victim, 0); s.rideOut() }},
	{"a frozen node", func(s *scene) { s.cutOff(s.victim, time.Hour); s.rideOut(&s.victim.current().paused) }},
	{"an isolated node", func(s *scene) { s.cutOff(s.victim, time.Hour); s.rideOut(&s.victim.metaCut) }},
	{"a node without the metadata store", func(s *scene) { s.rideOut(&s.victim.metaCut) }},
	{"a broken link", (*scene).breakLink},
	{"a slow disk", func(s *scene) { s.rideOut(&s.victim.slowDisk) }},
	{"a power cut that one machine does not survive", func(s *scene) { s.twoReturn(); s.rideOut() }},
	{"the same with a disk that ignores flushes", (*scene).twoReturnOneForgets},
	{"a power cut during a repair", func(s *scene) { s.fallBehind(s.victim); s.twoReturn(); s.rideOut() }},
	{"a kill and a lost machine during a repair", (*scene).lastMemberIsKilled},
}

func (s *scene) breakLink() {
	other := s.other()
	if s.cut(s.victim, other, time.Hour); s.r.IntN(2) == 0 {
		s.cut(other, s.victim, time.Hour)
	}
	if s.r.IntN(2) == 0 { // the other end leads the store, and hands that over late
		s.victim.metaCut.extend(2 * s.lasts)
	}
	s.rideOut()
}

// twoReturn cuts the power of all machines, and the victim's for good.
func (s *scene) twoReturn() {
	s.blackout()
	s.victim.down.extend(time.Hour)
}

func (s *scene) twoReturnOneForgets() {
	bad := s.other()
	disk := s.snapshot(bad)
	s.busy()
	s.pass(30*ms + upTo(s.r, 300*ms))
	s.twoReturn()
	s.mu.Lock()
	bad.disk, bad.restored = disk, true
	s.mu.Unlock()
	s.rideOut()
}

// fallBehind keeps a machine down, and returns when the others have gone on without it.
func (s *scene) fallBehind(m *machine) {
	s.crash(m, nil, time.Hour)
	s.busy()
	s.pass(time.Second)
}

func (s *scene) lastMemberIsKilled() {
	stale := s.other()
	s.fallBehind(stale)
	s.crash(s.victim, s.powerCut(), time.Hour)
	for _, m := range s.machines {
		s.crash(m, nil, 0)
	}
	stale.down.end()
	s.rideOut()
}

// rideOut keeps up some conditions of the victim until no partition depends on it, the clients have finished their
// transactions, and all records can be read.
func (s *scene) rideOut(conditions ...*span) {
	await := func(lacks func(*cluster.Partition) string) {
		for began := time.Now(); !s.failed(); {
			for _, c := range conditions {
				c.extend(375 * ms) // a flush takes twice what is left
			}
			s.pass(auditEvery)
			lack := s.lacking(lacks)
			if lack == "" {
				return
			}
			if time.Since(began) > rideOutWithin {
				s.failf("the cluster does not ride out the fault within %v: %s", rideOutWithin, lack)
			}
		}
	}
	await(func(key *cluster.Partition) string {
		if l, err := s.victim.log(key.TP); len(conditions) > 0 && (key.Leader == s.victim.id ||
			err == nil && l.Role().Leader && s.victim.proc.paused.left() == 0) {
			return "the victim acts as the leader"
		}
		return ""
	})
	ends := map[cluster.TP]int64{}
	await(func(key *cluster.Partition) string {
		h := s.histories[key.TP]
		if _, noted := ends[key.TP]; !noted {
			ends[key.TP] = h.end()
		}
		if h.place.topic == denseTopic && h.end() == ends[key.TP] {
			return "nothing is committed"
		}
		return ""
	})
	s.healing.Store(true)
	await(func(key *cluster.Partition) string {
		l, _ := s.machine(key.Leader).log(key.TP)
		if at, n := l.Offsets(), s.clients.Load(); n > 0 || at.Stable != at.End {
			return fmt.Sprintf("%d clients are not served, and the leader is at %+v", n, at)
		}
		return ""
	})
}

// lacking says why some partition takes no writes, or what else it lacks. It calls lacks under world.mu.
func (s *scene) lacking(lacks func(*cluster.Partition) string) (why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.views[len(s.views)-1].Partitions() {
		lack := "no leader takes writes"
		if slices.ContainsFunc(s.machines, func(m *machine) bool {
			_, err := m.log(key.TP)
			if m.id != key.Leader || err != nil {
				return false
			}
			l := m.proc.node.Replicas().Leader(key.TP)
			return l != nil && l.Writable() && l.Settled()
		}) {
			lack = lacks(key)
		}
		if lack != "" {
			why = fmt.Sprintf("%v: %s: %+v", s.histories[key.TP].place, lack, key)
		}
	}
	return why
}
