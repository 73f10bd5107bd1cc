package fsck

import (
	"math/rand/v2"
	"testing"

	"sekali/batch"
)

// Random histories of one epoch under a coarse clock, with transactions that left no marker and with lost offsets: a
// ruling is never wrong, and few are missing.
func TestRulingsAreNeverWrong(t *testing.T) {
	t.Parallel()
	asked, found := 0, 0
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 2))
		h, truth := history{trail: new(markerTrail)}, map[*openTxn]bool{}
		var offset, ms int64
		for range r.IntN(40) {
			ms += int64(btoi(r.IntN(3) == 0))
			d := decided{commit: r.IntN(2) == 0, fromMs: ms, toMs: ms, resent: r.IntN(10) == 0}
			if h.list = append(h.list, d); d.resent && r.IntN(2) == 0 {
				continue
			}
			// A transaction has two batches and its marker. The second batch, the marker or both may be lost.
			batchLost, markerLost := r.IntN(10) == 0, r.IntN(8) == 0
			if batchLost || markerLost {
				o := &openTxn{first: offset, overAt: never, before: append([]seenMarker(nil), h.trail.last[0]...)}
				truth[o] = d.commit
				h.trail.await(o)
				h.trail.lose(offset+2-int64(btoi(batchLost)), offset+2+int64(btoi(markerLost)))
			}
			if offset += 3; !markerLost {
				h.trail.add(batch.Marker{Commit: d.commit, Time: ms}, offset-1)
			}
		}
		for o, commit := range truth {
			v, ok := h.rulingOn(o)
			if ok && (!v.decided || v.commit != commit) {
				t.Fatalf("seed %d, offset %d: %+v, but commit is %v", seed, o.first, v, commit)
			}
			asked, found = asked+1, found+btoi(ok)
		}
	}
	if 4*found < 3*asked {
		t.Errorf("%d of %d outcomes were found", found, asked)
	}
}
