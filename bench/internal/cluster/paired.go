package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

const earlier = "release"

var released = opt.Flags.String("released", "", "the daemon of an earlier release, to compare with in place of Kafka; "+
	"the rows are then kill, throughput, restart and heal")

// pairing is a row that is measured on this build and on a release in turn, each time on a new cluster.
type pairing struct {
	row
	pairs int
	judge func(ours, theirs *result) []goal.Result
}

func rowNamed(name string) row {
	return rows[slices.IndexFunc(rows, func(r row) bool { return r.name == name })]
}

var pairings = []pairing{
	{rowNamed("kill"), 2, func(ours, theirs *result) []goal.Result {
		return append(sideBySide("pause after `kill -9` of a leader, s", goal.Bound{}, ours.values, theirs.values),
			ratio(goal.AtMost((100+noise(ours, theirs))/100), ours, theirs))
	}},
	{rowNamed("throughput"), 3, func(ours, theirs *result) []goal.Result {
		return append(sideBySide("records a second of 16 clients", goal.Bound{}, ours.values, theirs.values),
			ratio(goal.AtLeast((100-noise(ours, theirs))/100), ours, theirs))
	}},
	{row{name: "restart", partitions: 1000, measure: restartAll}, 2, func(ours, theirs *result) []goal.Result {
		return slices.Concat(
			sideBySide("all three killed, 1,000 partitions: from the start to the first acknowledgement, s",
				goal.Bound{}, ours.values, theirs.values),
			[]goal.Result{goal.AtMost(1).Judge("", "longer by, s", []float64{ours.median() - theirs.median()})},
			sideBySide("until every partition has acknowledged, s", goal.Bound{}, ours.second, theirs.second))
	}},
	{row{name: "heal", partitions: 1, metrics: true, measure: healOneBatch}, 1, func(ours, theirs *result) []goal.Result {
		return slices.Concat(
			sideBySide(fmt.Sprintf("one damaged batch in %d MiB: sent between nodes until it is healed, MiB", *healMiB),
				goal.AtMost(16), ours.values, theirs.values),
			sideBySide("longest wait for an acknowledgement meanwhile, s", goal.AtMost(2), ours.second, theirs.second))
	}},
}

func sideBySide(what string, target goal.Bound, ours, theirs []float64) []goal.Result {
	return []goal.Result{target.Judge("", what, ours), goal.Bound{}.Judge("", "the same of the release", theirs)}
}

func ratio(target goal.Bound, ours, theirs *result) goal.Result {
	return target.Judge("", "ratio of the medians; the target is the noise", []float64{ours.median() / theirs.median()})
}

// noise is by how many percent two medians may differ by chance: two standard errors of their difference, and at
// least 5. It goes by the median deviation, so that a few outliers excuse nothing.
func noise(ours, theirs *result) float64 {
	standardError := func(r *result) float64 {
		var deviations result
		for _, v := range r.values {
			deviations.values = append(deviations.values, math.Abs(v-r.median()))
		}
		const sigmaPerDeviation, medianPerMean = 1.4826, 1.2533 // of a normal distribution
		return medianPerMean * sigmaPerDeviation * deviations.median() / math.Sqrt(float64(len(r.values)))
	}
	return max(5, math.Round(100*2*math.Hypot(standardError(ours), standardError(theirs))/theirs.median()))
}

// run lets the sides take turns to go first, so that a drift of the machine favours neither.
func (p pairing) run(ctx context.Context) ([]goal.Result, error) {
	all := map[string]*result{ours: {}, earlier: {}}
	for pair := range min(p.pairs, opt.Rounds) {
		for _, side := range suite.InTurn(pair, ours, earlier) {
			got, err := measure(ctx, side, p.row)
			if err != nil {
				return []goal.Result{{Verdict: goal.NotMeasured}}, fmt.Errorf("%s, %s: %w", p.name, side, err)
			}
			fmt.Fprintf(os.Stderr, "%s, %s: %.3g %.3g\n", p.name, side, got.values, got.second)
			sum := all[side]
			sum.values, sum.second = append(sum.values, got.values...), append(sum.second, got.second...)
		}
	}
	return p.judge(all[ours], all[earlier]), nil
}

func runPaired(ctx context.Context, pattern *regexp.Regexp) (met bool, err error) {
	var lines []goal.Result
	for _, p := range pairings {
		if !pattern.MatchString(p.name) {
			continue
		}
		got, failure := p.run(ctx)
		if ctx.Err() != nil {
			return false, ctx.Err()
		}
		for _, line := range got {
			line.ID = p.name
			lines = append(lines, line)
		}
		err = errors.Join(err, failure)
	}
	if len(lines) == 0 {
		return false, suite.ErrNoRow
	}
	opt.Page = "bench/results/cluster.md"
	run := goal.NewRun("make bench-cluster-release", opt.Sekali, lines)
	err = errors.Join(err, opt.Publish("Three nodes beside the latest release", run.Table))
	return !slices.ContainsFunc(lines, func(r goal.Result) bool { return r.Verdict == goal.Missed }), err
}
