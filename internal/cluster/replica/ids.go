package replica

import (
	"slices"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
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

const (
	// idsPoll is how often a replica that lacks message ids looks whether it has them, or another replica has.
	idsPoll = 500 * time.Millisecond

	// The pauses before a leader that lacks message ids hands over. Within the first, a small rebuild ends, and the
	// followers report a rebuild that a new setting has begun on all replicas. They grow in case the successor cannot
	// lead, and gives the partition back.
	idsYieldMin = 2 * time.Second
	idsYieldMax = time.Minute
)

// idReport is what a replica does about its own message ids.
type idReport struct {
	writing  bool // a report is on its way into the partition's key
	handOver backoff
}

// reportIDs keeps cluster.Partition.LacksIDs true of a replica, and has a leader that lacks ids hand over. A rebuild
// can take half an hour, in which that leader would reject ids although the others have theirs.
func (m *Manager) reportIDs(p *partition) {
	state, listed := p.log.IDState(), p.key.LacksIDs(m.cfg.ID)

	// The reading of id files, as at each start, is brief and not worth a report. But it does not end one.
	lacks := state.NeedsRebuild() || (listed && state.Loading)
	if lacks != listed && !p.ids.writing {
		p.ids.writing = true
		m.cfg.Agent.ReportIDs(p.tp, lacks, func(error) { // the next poll sees the outcome
			m.call(func() { p.ids.writing = false })
		})
	}
	if lacks || listed {
		p.troubled = true
		m.wakeAt(p, m.now+idsPoll)
	}

	switch wait := &p.ids.handOver; {
	case !lacks:
		*wait = backoff{}
	case wait.pause == 0:
		wait.fail(m.now, idsYieldMin, idsYieldMax)
	case p.lead != nil && m.now >= wait.until && m.view.SuccessorWithIDs(p.key) != cluster.NoNode:
		wait.fail(m.now, idsYieldMin, idsYieldMax)
		m.resignFrom(p, cluster.NoIDs, "it is rebuilding its message ids")
	}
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
