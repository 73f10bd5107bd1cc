package partitions

import (
	"slices"
	"strings"
	"testing"

	"sekali/bench/goal"
)

func TestTargetsAreJudged(t *testing.T) {
	rates := func(mine, theirs []float64) figures {
		return figures{{"p16", ours, turnsPerSecond}: mine, {"p16", apache, turnsPerSecond}: theirs}
	}
	for _, c := range []struct {
		row     string
		found   figures
		verdict string
	}{
		{"p16", rates([]float64{120, 10, 260}, []float64{100, 100, 200}), goal.Met},
		{"p16", rates([]float64{119}, []float64{100}), goal.Missed},
		{"p16", rates([]float64{89}, []float64{100}), goal.Missed + ", and below the floor"},
		{"p16", rates([]float64{200}, nil), goal.NotMeasured},
		{"flushes", figures{{"flushes", ours, flushesPerTxn}: {3.1}}, goal.Met},
		{"flushes", figures{{"flushes", ours, flushesPerTxn}: {3.9}}, goal.Missed},
		{"start", figures{{"start", ours, startFull}: {1.5}, {"start", ours, startEmpty}: {0.6}}, goal.Met},
		{"start", figures{{"start", ours, startFull}: {1.5}, {"start", ours, startEmpty}: {0.4}}, goal.Missed},
	} {
		chosen, err := choose(c.row, allSides)
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		met := printTables(&out, goal.Run{Results: judge(c.found)}, chosen, c.found)
		if met == strings.HasPrefix(c.verdict, goal.Missed) || !strings.Contains(out.String(), "| "+c.verdict+" |\n") {
			t.Errorf("%+v: met is %v:\n%s", c, met, &out)
		}
	}
}

func TestEveryTargetHasItsFigures(t *testing.T) {
	found := figures{}
	for _, r := range rows {
		for _, side := range r.sidesOf(0) {
			for _, unit := range units {
				found[cell{r.name, side, unit}] = []float64{1}
			}
		}
	}
	for _, r := range judge(found) {
		if r.Verdict == goal.NotMeasured {
			t.Errorf("no row measures %s: %s", r.ID, r.What)
		}
	}
}

func TestChoose(t *testing.T) {
	chosen, err := choose("p1|large", []string{apache, apacheFlushed})
	if err != nil || len(chosen) != 1 || !slices.Equal(chosen[0].sidesOf(0), bothKafkas) {
		t.Errorf("chose %+v: %v", chosen, err)
	}
	for pattern, side := range map[string]string{"(": ours, "p2": ours, "p1": "nats"} {
		if _, err := choose(pattern, []string{side}); err == nil {
			t.Errorf("-rows %s -sides %s is accepted", pattern, side)
		}
	}
}

func TestInterruptedFlushCountsOnce(t *testing.T) {
	const trace = "71 fdatasync(9 <unfinished ...>\n7200  fsync(3) = 0\n71 <... fdatasync resumed>) = 0\n"
	if n := len(flushCall.FindAllString(trace, -1)); n != 2 {
		t.Errorf("%d calls, want 2", n)
	}
}
