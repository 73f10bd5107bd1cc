package trio

import "testing"

// Every script's last transaction must commit, so a reopened log that keeps transactions out fails its run.
func TestTransactionsGoOnAfterALogIsReopened(t *testing.T) {
	reopened := []fault{{"failed flushes of all", func(s *scene) {
		for _, m := range s.machines {
			s.failFlush(m)
		}
	}}}
	total := stats{}
	for seed := range uint64(5) {
		out := play(t, newScript(seed, reopened))
		if out.violation != nil {
			t.Fatalf("seed %d: %v\n%v", seed, out.violation, out.trace)
		}
		total.add(out.stats)
	}
	if total[reopenings] == 0 {
		t.Error("no log was reopened")
	}
}
