package replica

import (
	"cmp"
	"slices"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// A leader deletes its oldest records before its followers do. If it fails in between, its successor keeps records
// that another copy has lost, and may go on keeping them, as when the retention is raised. Elected, that copy would
// take them from all others. So it is replaced (R25).

// headGrace is how long an ISR member waits for a new leader to delete the same records, which it usually does within
// two ticks of its store.
const headGrace = 10 * time.Second

// graceOf gives each follower in the ISR another multiple of headGrace. Two that gave up at the same moment would each
// count on the other, and writes would stop until one of them had a whole copy again.
func graceOf(key *cluster.Partition, id int32) time.Duration {
	grace := headGrace
	for _, other := range key.ISR {
		if other < id && other != key.Leader {
			grace += headGrace
		}
	}
	return grace
}

// lacksHead reports whether a follower has deleted records that its leader keeps. What a coordinator deletes is
// outdated, and a tiered log deletes only what the bucket has.
func (p *partition) lacksHead() bool {
	if p.log.Offsets().Start <= p.follow.leaderStart || store.IsInternalName(p.place.Topic) {
		return false
	}

	mark := plog.Tiered(p.log).Mark()
	return !mark.Holds() && p.log.Offsets().Start > mark.Start
}

// replacesForHead has a copy replaced that lacks the head of its leader's log, and reports whether it does. A replica
// outside the ISR is replaced before it acknowledges anything, so it is never admitted. A member follows on for as long
// as writes would stop without it.
func (m *Manager) replacesForHead(p *partition) bool {
	f := p.follow
	if !p.lacksHead() {
		f.headDue = 0
		return false
	}

	if p.key.InISR(m.cfg.ID) {
		f.headDue = cmp.Or(f.headDue, m.now+graceOf(p.key, m.cfg.ID))
		if m.now < f.headDue {
			m.wakeAt(p, f.headDue)
			return false
		}
		if !m.committableWithout(p) {
			return false
		}
	}

	m.warn("this copy has deleted records that its leader keeps", p,
		"start", p.log.Offsets().Start, "leader_start", f.leaderStart)
	m.withdraw(p)
	m.outrun(p)
	m.assign(p.tp)
	return true
}

// committableWithout reports whether the other members of the ISR can commit without this node, under a sound leader.
func (m *Manager) committableWithout(p *partition) bool {
	live, _ := m.view.SplitISR(p.key)
	others := len(live)
	if slices.Contains(live, m.cfg.ID) {
		others--
	}
	return others >= p.key.Floor && otherSoundLeader(p.key, m.cfg.ID)
}
