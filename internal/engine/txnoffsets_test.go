package engine

import (
	"testing"

	"sekali/coord"
	"sekali/internal/group"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestOffsetsVerifiedAcrossAReelectionMayBeRetried(t *testing.T) {
	for add, want := range map[bool]*kerr.Error{false: kerr.CoordinatorNotAvailable, true: kerr.ConcurrentTransactions} {
		inPair(t, nil, func(t *testing.T, n, _ *replicaNode) {
			n.lead(1)
			n.e.cluster.Verify = func(_ coord.Part, _ coord.Check, done func(coord.Registration)) {
				if n.epoch == 1 {
					n.lead(2)
				}
				done(coord.Registration{Offset: 7})
			}
			in := group.CommitIn{Member: group.Member{Group: "billing", Generation: -1}, Version: 4, PID: 1, RetainMs: -1,
				TPs: []group.TP{ordersTP}, Offsets: []group.Offset{{Offset: 5}}}
			if got := n.e.CommitTxn(in, "payments", add)[0]; got != want {
				t.Fatalf("add=%v: got %v, want %v", add, got, want)
			}
			retry := make(chan *kerr.Error)
			go func() { retry <- n.e.CommitTxn(in, "payments", add)[0] }()
			n.commitAll()
			if got := <-retry; got != nil {
				t.Fatalf("add=%v: the retry gets %v", add, got)
			}
		})
	}
}
