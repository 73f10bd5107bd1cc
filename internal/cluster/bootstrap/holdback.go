package bootstrap

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/etcdmeta"
	"sekali/internal/cluster/metacheck"
)

// Raft assumes that a voter keeps what it has flushed. One whose disk has lost a committed entry can form a majority
// with voters that never had it, and the cluster then forgets the entry and the records that followed it. A voter that
// returns after that has another history, whereas one that is there in time wins the election. So a restarting member
// gives the others time, and a doubted one, whose disk may have lost writes, gives them much more.

// A restarting member holds back for so many election timeouts at most: for voters that do not respond, and for those
// that are ahead of it.
const waitForMissing, waitForAhead = 2, 20

// holdPollMax bounds the pause between surveys, each of which costs TLS handshakes with every peer.
const holdPollMax = 100 * time.Millisecond

// leaderLasts is the number of election timeouts after which a peer's report of a leader is believed. A member that was
// just cut off or paused still names the last one for two.
const leaderLasts = 3

// awaitTurn surveys the other nodes until the member may start, and returns the latest survey's step. A doubted member
// first waits for missing voters. Then every member holds back for as long as holdBack says.
func (m *Member) awaitTurn(ctx context.Context, own record, s step) (_ step, err error) {
	voters, election := etcdmeta.VotersOf(m.files), m.etcdCfg.ElectionTimeout()
	timeout := 3 * restartTimeout
	if m.doubted {
		timeout = callTimeout // a distant voter must not pass for a missing one
	}

	began := m.clock.Mono()
	wait := waitClock{last: began, election: election}
	carried := m.carryWait()
	m.absences.begin(began)

	// The time of holding back counts from released, the end of the wait. asked is when the latest survey began.
	released, asked := began, began
	for pause := 2 * pollMin; ; pause = min(2*pause, holdPollMax) {
		now, missing := m.clock.Mono(), witnesses(m.NodeID, m.files.Position, voters, s.from)
		waited, led := wait.observe(m.NodeID, s.from, asked, now)
		waited += carried.earlier(missing)
		m.absences.observe(s.from, now)

		// A lasting leader has a majority without this member, which can then outvote nobody.
		awaits := m.doubted && missing != nil && !led
		limit, why := patience(m.cfg.ResumeAfter, missing, s)
		m.waitedOut = awaits && limit > 0 && waited >= limit
		hold := holdBack(m.NodeID, m.doubted, m.files.Position, voters, s.from)
		if awaits && !m.waitedOut {
			released = now
			if len(s.from) > 0 {
				carried.note(missing, waited)
			}
			doubt := m.doubt(missing, limit)
			m.reportWait(fmt.Sprintf("%s; waited so far: %v", doubt, waited.Round(time.Second)), doubt+"; "+why)
		} else if now-released >= time.Duration(hold)*election {
			if m.waitedOut {
				m.log.Warn("going on without nodes that may hold records which this disk has lost: keep their directories",
					"node", m.NodeID, "missing", missing)
			}
			carried.end()
			return s, nil
		}

		if !clock.SleepUnless(m.clock, pause, ctx.Done()) {
			return s, ctx.Err()
		}
		asked = m.clock.Mono()
		s, err = decide(own, m.instance, m.survey(ctx, timeout))
		if err != nil {
			return s, err
		}
	}
}

// waitClock times a member's wait by its surveys.
type waitClock struct {
	election, waited time.Duration
	last, ledSince   time.Duration
	led              bool // by the previous survey
}

// observe takes the replies to a survey that ran from asked until now. It returns how long the member has waited, and
// whether the others have a lasting leader.
func (w *waitClock) observe(self int32, up []reply, asked, now time.Duration) (waited time.Duration, led bool) {
	if len(up) > 0 { // a lone member could serve nothing, and would later vote with the first node that arrives
		w.waited += now - w.last
	}
	w.last = now

	if !w.led {
		w.ledSince = now
	}
	w.led = slices.ContainsFunc(up, func(r reply) bool { return r.Applied != nil && r.Leader != self })
	// A reply dates from any moment of its survey, so only the time between two surveys shows that a leader lasts.
	return w.waited, w.led && asked-w.ledSince >= leaderLasts*w.election
}

// patience returns how long the missing voters are awaited, and what the survey shows of them.
func patience(resumeAfter time.Duration, missing []int32, s step) (limit time.Duration, why string) {
	switch {
	case slices.ContainsFunc(s.from, func(r reply) bool { return slices.Contains(missing, r.node) }):
		return 2 * resumeAfter, s.why // that voter's own wait may have begun just before this one's end
	case len(s.from) == 0:
		return resumeAfter, s.why // it names the way out if the others are lost
	}
	return resumeAfter, strings.Join(s.absent, "; ")
}

// doubt says why the member waits for the missing voters, and how that ends.
func (m *Member) doubt(missing []int32, limit time.Duration) string {
	why := fmt.Sprintf("this node's disk may have lost writes, which only nodes %v would know of", missing)
	if m.cfg.ResumeAfter == 0 {
		return fmt.Sprintf("%s; start them, or if they are lost for good, start each remaining node once with %s=1 in "+
			"place of 0", why, cluster.ResumeSetting)
	}

	if m.cfg.PartitionsAwaitAll {
		return fmt.Sprintf("%s; with a second node up, it joins the cluster after %v (%s), but with "+
			"sekali.cluster.trust.flushes=never its partitions wait until those nodes return or are given up",
			why, limit, cluster.ResumeSetting)
	}
	return fmt.Sprintf("%s; with a second node up, it goes on without them after %v (%s)", why, limit,
		cluster.ResumeSetting)
}

// Missing returns the nodes that the start went on without, and for how long each has been awaited.
func (m *Member) Missing() map[int32]time.Duration {
	if !m.waitedOut {
		return nil
	}
	others := slices.DeleteFunc(m.Roster().IDs(), func(id int32) bool { return id == m.NodeID })
	return m.absences.awaited(others, m.cfg.ResumeAfter)
}

// witnesses returns the missing voters if they and self are a majority, and so may have committed what no other has.
// A voter that is ahead of the position at counts as missing until it votes, since it may be waiting too.
func witnesses(self int32, at metacheck.Position, voters []int32, up []reply) []int32 {
	present := func(r reply) bool { return !r.doubted() || !at.Last.Before(r.Position.Committed) }
	missing := slices.DeleteFunc(slices.Clone(voters), func(id int32) bool {
		return id == self || slices.ContainsFunc(up, func(r reply) bool { return r.node == id && present(r) })
	})

	if len(missing) == 0 || len(missing)+1 <= len(voters)/2 || !slices.Contains(voters, self) {
		return nil
	}
	return missing
}

// holdBack returns for how many election timeouts a member should wait before it starts. While etcd has no leader, no
// more voters that lack a committed entry start than a majority needs. If one of them has lost that entry, they could
// otherwise elect each other beside a member that has it. The doubted ones go last, since any other may be starting
// already. The lowest id goes first among equals.
func holdBack(self int32, doubted bool, at metacheck.Position, voters []int32, up []reply) int {
	positions := map[int32]metacheck.Position{self: at}
	precedes := map[int32]bool{}
	responding := 1
	for _, r := range up {
		if r.Applied != nil { // etcd has a leader
			return 0
		}
		if !slices.Contains(voters, r.node) {
			continue
		}
		responding++
		if r.Position == nil {
			continue
		}

		positions[r.node] = *r.Position
		if r.doubted() == doubted {
			precedes[r.node] = r.Running || r.node < self
		} else {
			precedes[r.node] = r.Running || doubted
		}
	}

	// The members that may start first are those that have every committed entry, and those that precede this one.
	latest := at
	for _, p := range positions {
		latest.Reach(p.Committed)
	}
	first := slices.DeleteFunc(slices.Collect(maps.Keys(positions)), func(id int32) bool {
		return positions[id].Last.Before(latest.Committed) && !precedes[id]
	})

	switch {
	case !slices.Contains(first, self) && len(first) > len(voters)/2:
		return waitForAhead
	case responding < len(voters):
		return waitForMissing
	}
	return 0
}
