package store

import (
	"path"
	"testing"

	"sekali/internal/feature"
	"sekali/internal/storage/wal"
	"sekali/internal/vfs"
)

func (n *peerNode) startWithRing() {
	n.w.t.Helper()
	c := n.config(n.fs)
	withRing(64)(&c)
	ok(n.w.t, n.open(c))
}

func (n *peerNode) cutPower() {
	after := n.fs.Crash(vfs.CrashPlan{})
	n.stop()
	n.fs = after
}

// inRing gives a test a node whose replica pay-0 has the committed record a and the uncommitted b, both in the ring
// alone.
func inRing(t *testing.T, fn func(t *testing.T, n *peerNode)) {
	inTrio(t, func(t *testing.T, w *trio) {
		n := w.nodes[1]
		n.stop()
		n.startWithRing()
		n.create("pay", 1)
		n.write("pay", 1, 1, "a")
		n.write("pay", 2, 1, "b")
		equal(t, "rounds", n.s.WAL().Rounds, 2)
		fn(t, n)
	})
}

func TestWALOfAReplica(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*testing.T, *peerNode)
		end    int64
	}{
		"is replayed":     {func(*testing.T, *peerNode) {}, 2},
		"keeps a discard": {func(t *testing.T, n *peerNode) { ok(t, n.s.Discard(pay0)) }, 0},
		"keeps a truncation": {func(t *testing.T, n *peerNode) {
			ok(t, n.log("pay", 0).Follow(3))
			ok(t, n.log("pay", 0).Truncate(3, 1))
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			inRing(t, func(t *testing.T, n *peerNode) {
				c.change(t, n)
				n.cutPower()
				n.startWithRing()
				if at := n.log("pay", 0).Offsets(); at.End != c.end || at.High > 1 {
					t.Fatalf("%+v, want the end %d and b uncommitted", at, c.end)
				}
				n.stop()
				features, err := Features(n.fs, dataDir)
				ok(t, err)
				same(t, "features after a stop", features, feature.Cluster)
			})
		})
	}
}

func TestWALDamageLosesAReplica(t *testing.T) {
	inRing(t, func(t *testing.T, n *peerNode) {
		n.cutPower()
		b, err := vfs.ReadFile(n.fs, path.Join(dataDir, wal.RingFile))
		ok(t, err)
		b[120] ^= 1
		ok(t, vfs.WriteFileAtomic(n.fs, dataDir, wal.RingFile, b))
		for range 2 {
			n.startWithRing()
			same(t, "lost", n.lost(), "pay-0 false")
			n.cutPower()
		}
	})
}

func TestNamelessWALDamageOutlastsMoreCrashes(t *testing.T) {
	inRing(t, func(t *testing.T, n *peerNode) {
		n.create("other", 1)
		n.write("pay", 3, 1, "c")
		n.write("other", 1, 1, "d")
		equal(t, "rounds", n.s.WAL().Rounds, 4)
		n.cutPower()
		b, err := vfs.ReadFile(n.fs, path.Join(dataDir, wal.RingFile))
		ok(t, err)
		b[2*wal.BlockBytes] ^= 1 // the header of the round that holds c
		ok(t, vfs.WriteFileAtomic(n.fs, dataDir, wal.RingFile, b))
		n.startWithRing()
		for range 2 {
			equal(t, "the end", n.log("pay", 0).Offsets().End, 2)
			equal(t, "copies that may be short", len(n.s.Shortened()), 2)
			n.cutPower()
			n.startWithRing()
		}
		topics := n.s.Catalog().ByName
		ok(t, n.s.CaughtUp(map[TP]bool{{"other", topics["other"].ID, 0}: true}))
		n.cutPower()
		n.startWithRing()
		same(t, "after one has caught up", n.s.Shortened(), TP{"pay", topics["pay"].ID, 0})
	})
}
