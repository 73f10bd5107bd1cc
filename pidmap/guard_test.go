package pidmap

import (
	"testing"

	"pgregory.net/rapid"
)

func TestGuardSetIsAMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const pids = 4
		var set guardSet
		model := map[int64]guard{}
		for step := range uint64(50) {
			pid := rapid.Int64Range(0, pids-1).Draw(t, "pid")
			if rapid.Bool().Draw(t, "put") {
				model[pid] = guard{id: step + 1}
				set.put(pid, model[pid])
			} else {
				delete(model, pid)
				set.remove(pid)
			}
			for pid := range int64(pids) {
				want, held := model[pid]
				if got, ok := set.get(pid); got != want || ok != held || set.n != len(model) {
					t.Fatalf("pid %d: %+v, %v of %d; want %+v, %v of %d", pid, got, ok, set.n, want, held, len(model))
				}
			}
		}
	})
}
