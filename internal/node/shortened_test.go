package node

import (
	"strings"
	"testing"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/storage/store"
)

func TestShortCopyIsRegisteredUntilItHasCaughtUp(t *testing.T) {
	shortCopyIsRegistered(t, cluster.LevelVerified-1, [3]bool{true, true, false})
}

func TestShortCopyIsRegisteredUntilItIsProven(t *testing.T) {
	shortCopyIsRegistered(t, cluster.LevelVerified, [3]bool{true, false, false})
}

func shortCopyIsRegistered(t *testing.T, level int, want [3]bool) {
	withLone(t, func(l *lone) {
		l.levelMax = level
		t := l.t
		// run reports whether its registration names a short copy.
		run := func(use func(*Node)) bool {
			n, err := l.open(l.meta)
			must(t, err)
			<-n.Ready()
			use(n)
			registered, _ := n.View().State().Get("node/1")
			must(t, n.Close(t.Context()))
			return strings.Contains(string(registered.Value), `"cut"`)
		}
		lasting := func(d time.Duration) func(*Node) { return func(*Node) { time.Sleep(d) } }
		run(func(n *Node) {
			_, err := n.store.CreateTopics(store.NewTopic{Name: "pay", Partitions: 1, Config: n.store.Defaults()})
			must(t, err)
			time.Sleep(time.Second)
		})
		ledger, err := store.ReadReplicas(l.fs, "/data")
		must(t, err)
		ledger.Short = map[store.Replica]bool{}
		for c := range ledger.Copies {
			ledger.Short[c] = true
		}
		must(t, store.WriteReplicas(l.fs, "/data", ledger))

		l.runUnregistered()
		got := [3]bool{run(lasting(caughtUpAfter / 2)), run(lasting(2 * caughtUpAfter)), run(lasting(0))}
		if got != want {
			t.Errorf("three starts name a short copy: %v, want %v", got, want)
		}
	})
}
