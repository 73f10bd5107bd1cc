package replica

import (
	"slices"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/plog"
)

// fenced reports whether every replica that could be elected has passed the prefix test in this epoch, and so has cut
// whatever the leader lacks. Until then an old copy of a message id could come back beside a new one. It must
// also have reached the start of the epoch, so that it wins against a disk that brings such a copy back (R16).
func (l *leader) fenced() bool {
	return !l.exposed() && !slices.ContainsFunc(l.followers, func(f *progress) bool {
		return l.counts(f) && (!f.fetched || f.needs < l.start)
	})
}

// gateIDs opens or closes a leader's gate for message ids. It is called only after a whole view was applied, so the
// logs of a topic have their gates open together only if one revision shows this node as the leader of them all.
func (t *term) gateIDs() {
	switch open := t.fenced(); {
	case open == t.gateOpen:
	case open:
		t.gateOpen = true
		t.shown.Log.OpenIDGate(t.shown.Epoch)
	default:
		t.gateOpen = false
		t.shown.Log.CloseIDGate()
	}
}

// The pauses of yieldIfRebuildingIDs. A small rebuild ends within the first. They grow because all replicas may be
// rebuilding, and would pass the partition round without gain.
const (
	loadingMin = 2 * time.Second
	loadingMax = time.Minute
)

// yieldIfRebuildingIDs hands a partition to another replica while its leader reads a whole window of ids from the log.
// That leader rejects every id, for as much as half an hour, although the others have theirs. If all replicas
// read a new window, it hands over only when its own reading has failed, as for lack of space.
func (m *Manager) yieldIfRebuildingIDs(p *partition) {
	ids := p.log.IDState()
	if !ids.Loading {
		p.loading = backoff{}
		return
	}

	if m.now >= p.loading.until {
		waited := p.loading.pause > 0
		behindOthers := ids.Stalled || (ids.Rebuilding && !ids.Everywhere)
		if waited && behindOthers && len(p.key.ISR) > 1 {
			m.resignFrom(p, cluster.Renew, "it is rebuilding its message ids")
		}
		p.loading.fail(m.now, loadingMin, loadingMax)
	}

	p.troubled = true
	m.wakeAt(p, p.loading.until)
}

// addIDs puts the leader's progress into an entry.
func addIDs(b *peer.Batches, log *plog.Log) {
	p := log.IDProgress(b.From, b.Next)
	b.IDFloor = p.Floor
	b.IDsHeld = p.Held
	b.AgeMs = p.AgeMs
}

func followIDs(b *peer.Batches, log *plog.Log) {
	log.FollowIDs(b.Epoch, plog.IDProgress{Floor: b.IDFloor, Held: b.IDsHeld, AgeMs: b.AgeMs})
}
