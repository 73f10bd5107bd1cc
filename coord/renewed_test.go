package coord

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// TestRenewed: after a restore from a backup a producer of the earlier life is fenced whatever epoch it comes with, for
// it may have gone on after the backup; its id goes on with a new producer id. What was decided stays decided.
func TestRenewed(t *testing.T) {
	for _, tv := range []int8{1, 2} {
		t.Run(fmt.Sprint("transaction version ", tv), func(t *testing.T) {
			r := newRig(t, func(c *Config) { c.TV = tv })
			idle, open, late, decided := r.fresh("idle"), r.fresh("open"), r.fresh("late"), r.fresh("decided")
			for id, at := range map[string]InitOut{"open": open, "late": late, "decided": decided} {
				_, done := r.add(id, at, tv, tp("a", 0))
				done.want(t, nil)
			}
			r.sink.hold = true
			r.end("decided", decided, tv, true)
			r.c.cfg.RenewedBelow = 9000
			n := r.restart(t, nil, r.j.prefix(r.j.end()))
			n.sink.flush()
			n.sink.hold = false
			if m := n.sink.markers(); len(m) != 1 || !m[0].m.Commit || m[0].m.PID != decided.PID {
				t.Fatalf("markers %v, want the commit that was decided", m)
			}
			for id, at := range map[string]InitOut{"idle": idle, "open": open, "decided": decided} {
				for range 3 { // epochs of the backup and of after it
					_, done := n.add(id, at, tv, tp("b", 0))
					done.want(t, kerr.ProducerFenced)
					n.end(id, at, tv, true).want(t, kerr.ProducerFenced)
					n.init(InitIn{TxnID: id, PID: at.PID, Epoch: at.Epoch}).want(t, kerr.ProducerFenced)
					n.c.Verify(Part{id, at.PID, at.Epoch, tv, []TP{tp("a", 0)}}, func(codes []*kerr.Error) {
						if codes[0] != kerr.ProducerFenced {
							t.Errorf("%s, epoch %d: verified with %v", id, at.Epoch, codes[0])
						}
					})
					at.Epoch++
				}
			}
			n.init(InitIn{TxnID: "open", PID: -1, Epoch: -1}).want(t, kerr.ConcurrentTransactions)
			n.tick(time.Millisecond) // the one nobody asks for is aborted at once, not after its timeout
			aborts := map[int64]bool{}
			for _, m := range n.sink.markers()[1:] {
				aborts[m.m.PID] = !m.m.Commit
			}
			if !aborts[open.PID] || !aborts[late.PID] || len(aborts) != 2 {
				t.Errorf("aborted %v, want %d and %d", aborts, open.PID, late.PID)
			}
			_, added := n.add("late", late, tv, tp("b", 0))
			added.want(t, kerr.ProducerFenced)
			n.end("late", late, tv, true).want(t, kerr.ProducerFenced)
			n.c.Verify(Part{"late", late.PID, late.Epoch, tv, []TP{tp("a", 0)}}, func(codes []*kerr.Error) {
				if codes[0] != kerr.ProducerFenced {
					t.Errorf("after the abort: verified with %v", codes[0])
				}
			})
			for _, id := range []string{"idle", "open", "late", "decided"} {
				at := n.fresh(id)
				if at.PID < 9000 {
					t.Errorf("%s goes on with %+v", id, at)
				}
				_, done := n.add(id, at, tv, tp("b", 0))
				done.want(t, nil)
				n.end(id, at, tv, true).want(t, nil)
			}
		})
	}
}
