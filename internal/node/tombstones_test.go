package node

import (
	"slices"
	"testing"
	"time"

	"sekali/internal/cluster/status"
	"sekali/internal/storage/store"
	"sekali/meta"
)

func TestTombstoneStaysUntilTheCopyIsGone(t *testing.T) {
	withLone(t, func(l *lone) {
		n, err := l.open(l.meta)
		must(l.t, err)
		defer func() { must(l.t, n.Close(l.t.Context())) }()
		time.Sleep(tombstonesEvery / 2)
		held, gone := store.TopicID{1}, store.TopicID{2}
		ledger, err := store.ReadReplicas(l.fs, "/data")
		must(l.t, err)
		ledger.Copies[store.Replica{ID: held, Partition: 3}] = false
		must(l.t, store.WriteReplicas(l.fs, "/data", ledger))
		var ops []meta.Op
		for _, name := range []string{
			"1/" + held.String(), "1/" + held.String() + "/3", // these two stay
			"1/" + held.String() + "/4", "1/" + gone.String(), "7/" + held.String(),
		} {
			ops = append(ops, meta.Op{Key: "drop/" + name, Value: []byte("{}")})
		}
		_, err = l.meta.Txn(l.t.Context(), nil, ops)
		must(l.t, err)
		for _, want := range []int{5, 2, 2} {
			time.Sleep(tombstonesEvery)
			if left := n.View().Tombstones(); len(left) != want || left[0].Key != ops[0].Key || left[1].Key != ops[1].Key {
				l.t.Fatalf("left: %v, want %d", left, want)
			}
		}
	})
}

func TestStrayIsReportedUntilItIsMoved(t *testing.T) {
	withLone(t, func(l *lone) {
		const dir = "/data/pay-0.00112233445566778899aabbccddeeff-stray"
		l.run()
		must(l.t, l.fs.MkdirAll(dir, 0o700))
		n, err := l.open(l.meta)
		must(l.t, err)
		defer func() { must(l.t, n.Close(l.t.Context())) }()
		open := func(f status.Finding) bool { return f.Partition == "pay-0" && !f.Resolved }
		if !slices.ContainsFunc(n.Findings(), open) {
			l.t.Errorf("findings: %v", n.Findings())
		}
		must(l.t, l.fs.Rename(dir, "/kept"))
		if time.Sleep(2 * straysEvery); slices.ContainsFunc(n.Findings(), open) {
			l.t.Error("it is still reported")
		}
	})
}
