package replica

import (
	"slices"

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
