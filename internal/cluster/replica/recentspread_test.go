package replica

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/vfs"
)

// Each copy has five batches of two records: "." is sound, "x" has damaged records, and "c" a damaged checksum as well,
// so that its bytes do not show which batch it was.
func TestBatchWithOneSoundCopySurvivesAnyOtherDamage(t *testing.T) {
	const oneFile, twoToAFile, inChecksum = 1 << 20, 7000, 18
	for name, c := range map[string]struct {
		segment int
		copies  string
		marked  int // batches below the stored mark of node 1
	}{
		"a loss spans two files":            {twoToAFile, ".xx.. xxxxx .xx.x", 0},
		"a later loss in another file":      {twoToAFile, ".x.xx .xxxx xxxx.", 0},
		"a gap goes on behind a loss":       {twoToAFile, "xxx.. xxxx. x.x..", 0},
		"a copy cannot place a batch":       {oneFile, "...x. ..cxx xcxx.", 0},
		"only a later file places a batch":  {twoToAFile, "xxxxx .cx.. ..xc.", 2},
		"one copy knows of the commit":      {twoToAFile, "...xc xx.cc x..cx", 4},
		"a copy waits to be replaced":       {twoToAFile, "xxxxx xx.xx x...x", 3},
		"two losses in a gap over the mark": {oneFile, "xxcc. xxxxx x.x.c", 3},
		"damage spans the mark and the end": {oneFile, "xxxxx x.x.. xxx.x", 1},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.segments(c.segment)
				w.recent(0)
				for i := range 5 {
					w.await(w.send(w.key().Leader, strings.Repeat(fmt.Sprint(i), 1500), "second"), nil)
					if i+1 == c.marked {
						w.nodes[1].noTicks.Store(false)
						w.sleep(3 * time.Second)
						w.recent(0)
					}
				}
				w.crashAll()
				for i := range int64(5) {
					sound := false
					for n, batches := range strings.Fields(c.copies) {
						if batches[i] == '.' {
							sound = true
						} else if w.flip(int32(n+1), 2*i, inRecords, 1); batches[i] == 'c' {
							w.flip(int32(n+1), 2*i, inChecksum, 1)
						}
					}
					if !sound {
						delete(w.acked[w.tp], 2*i)
					}
				}
				for id := int32(1); id <= 3; id++ {
					w.start(id).fs.Add(vfs.Rule{Op: "rename", Match: "*.log", Nth: 1, Delay: time.Second})
				}
				w.until("a leader and no loss to accept", 3*time.Minute, func() bool {
					w.sleep(5 * time.Second)
					losses, err := w.nodes[1].m.cfg.Heal.Losses("", true)
					ok(t, err)
					return len(losses) == 0 && w.key().Leader != cluster.NoNode
				})
				w.awaitHealed()
			}, healing)
		})
	}
}
