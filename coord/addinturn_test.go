package coord

import "testing"

func TestRegistrationsOfOneTransactionWaitForEachOther(t *testing.T) {
	r := newRig(t)
	at := r.fresh("a")

	// From within the shard, the second is queued before the append of the first has returned.
	var first, second *reply
	r.s.post(func() {
		_, first = r.add("a", at, 2, tp("x", 0))
		_, second = r.add("a", at, 2, tp("y", 0))
	})

	first.want(t, nil)
	second.want(t, nil)
	if got := r.state("a").tps; len(got) != 2 {
		t.Errorf("the transaction has the partitions %v", got)
	}
}
