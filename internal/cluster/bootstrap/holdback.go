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

// awaitTurn returns the latest survey's step once the member may start.
func (m *Member) awaitTurn(ctx context.Context, own record, s step) (_ step, err error) {
	voters, election := etcdmeta.VotersOf(m.files), m.etcdCfg.ElectionTimeout()
	timeout := 3 * restartTimeout
	if m.doubted {
		timeout = callTimeout // a distant voter must not pass for a missing one
	}
	began := m.clock.Mono()
	for released, ledSince, pause := began, began, 2*pollMin; ; pause = min(2*pause, holdPollMax) {
		now, missing := m.clock.Mono(), witnesses(m.NodeID, voters, s.from)
		if !slices.ContainsFunc(s.from, func(r reply) bool { return r.Applied != nil && r.Leader != m.NodeID }) {
			ledSince = now
		}
		// A lasting leader has a majority without this member, which can then outvote nobody.
		awaits := m.doubted && missing != nil && now-ledSince < leaderLasts*election
		m.waitedOut = awaits && m.cfg.ResumeAfter > 0 && now-began >= m.cfg.ResumeAfter
		hold := holdBack(m.NodeID, m.doubted, m.files.Position, voters, s.from)
		if awaits && !m.waitedOut {
			released = now
			m.logWait(m.doubt(missing) + "; " + strings.Join(s.absent, "; "))
		} else if now-released >= time.Duration(hold)*election {
			return s, nil
		}
		if !clock.SleepUnless(m.clock, pause, ctx.Done()) {
			return s, ctx.Err()
		}
		if s, err = decide(own, m.instance, m.survey(ctx, timeout)); err != nil {
			return s, err
		}
	}
}

// doubt says why the member waits for the missing voters, and how that ends.
func (m *Member) doubt(missing []int32) string {
	why := fmt.Sprintf("this node's disk may have lost writes, which only nodes %v would know of", missing)
	if m.cfg.ResumeAfter == 0 {
		return fmt.Sprintf("%s; start them, or if they are lost for good, start each remaining node once with %s=1 in "+
			"place of 0", why, cluster.ResumeSetting)
	}
	return fmt.Sprintf("%s; it goes on without them after %v (%s)", why, m.cfg.ResumeAfter, cluster.ResumeSetting)
}

// Missing returns the nodes that the start has awaited for Config.ResumeAfter, and that have not called since.
func (m *Member) Missing() []int32 {
	return slices.DeleteFunc(m.Roster().IDs(), func(id int32) bool {
		_, called := m.callers.Load(id)
		return !m.waitedOut || called || id == m.NodeID
	})
}

// witnesses returns the missing voters if they and self are a majority, and so may have committed what no other has.
func witnesses(self int32, voters []int32, up []reply) []int32 {
	missing := slices.DeleteFunc(slices.Clone(voters), func(id int32) bool {
		return id == self || slices.ContainsFunc(up, func(r reply) bool { return r.node == id })
	})
	if len(missing) == 0 || len(missing)+1 <= len(voters)/2 || !slices.Contains(voters, self) {
		return nil
	}
	return missing
}

// holdBack returns for how many election timeouts a member should wait before it starts. While etcd has no leader, no
// more voters that lack a committed entry start than a majority needs. If one of them has lost that entry, they could
// otherwise elect each other beside a member that has it. The doubted ones go last, since any other may be starting
// already, and among equals the lowest id goes first.
func holdBack(self int32, doubted bool, at metacheck.Position, voters []int32, up []reply) int {
	positions, precedes, responding := map[int32]metacheck.Position{self: at}, map[int32]bool{}, 1
	for _, r := range up {
		if r.Applied != nil {
			return 0
		}
		if slices.Contains(voters, r.node) {
			if responding++; r.Position != nil {
				positions[r.node] = *r.Position
				precedes[r.node] = r.Running || doubted && !r.Doubted || doubted == r.Doubted && r.node < self
			}
		}
	}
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
