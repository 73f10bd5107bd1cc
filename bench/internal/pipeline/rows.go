package pipeline

import (
	"fmt"
	"slices"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

// The sides.
const (
	ours          = "sekali"      // this tree, with message ids
	withoutIDs    = "no-ids"      // this tree with the load of Kafka, which has no ids
	release       = "release"     // an earlier daemon and Go API, with message ids
	apache        = "kafka"       // at its defaults: nothing is flushed
	apacheFlushed = "kafka-flush" // every write is flushed, as on sekali
)

var (
	allSides  = []string{release, ours, withoutIDs, apache, apacheFlushed}
	workSides = []string{release, ours}
)

func isKafka(side string) bool { return side == apache || side == apacheFlushed }

// comparison is the ratio of a side's figure to that of another, round by round.
type comparison struct {
	unit, side, against string
	bound               goal.Bound
}

var (
	// The targets against the release are set for 0.8.0. A loss of 5 % is less than this suite can resolve.
	noLoss    = []comparison{{perSecond, ours, release, goal.AtLeast(0.95)}}
	cheapJobs = []comparison{
		{perSecond, ours, release, goal.AtLeast(1.15)},
		{workerCPU, ours, release, goal.Bound{}},
		{nodesCPU, ours, release, goal.Bound{}},
	}

	// The slots of 0.8.0 wait for each take and each commit.
	takesAhead = []comparison{{perSecond, ours, release, goal.AtLeast(20)}}

	// The followers of 0.8.0 write through the page cache, which costs most under the heaviest load.
	writesDirectly = []comparison{{perSecond, ours, release, goal.AtLeast(1.15)}}

	// Memory is compared at a fixed rate, since a faster side has more ids to remember.
	noMoreMemory = []comparison{
		{nodeMemory, ours, release, goal.AtMost(1.05)},
		{workerMemory, ours, release, goal.AtMost(1.05)},
	}

	besideKafka = []comparison{
		{perSecond, ours, apacheFlushed, goal.AtLeast(3)},
		{perSecond, ours, apache, goal.AtLeast(1.2)},
		{perSecond, withoutIDs, apacheFlushed, goal.AtLeast(3)},
		{perSecond, withoutIDs, apache, goal.AtLeast(1.2)},
	}
)

// row is a load of the page.
type row struct {
	name string
	load
	sides       []string
	comparisons []comparison
}

// The rows with Kafka come last, so that its JVMs do not run beside the others. The loop has two backlogs, since a
// small one would hold back a side whose commits are slow.
var rows = []row{
	{"work-8", load{jobs: 8, backlog: 200}, workSides, noLoss},
	{"work-8-deep", load{jobs: 8, backlog: 4000}, workSides, takesAhead},
	{"work-256", load{jobs: 256, backlog: 4000}, workSides, noLoss},
	{"work-1024", load{jobs: 1024, backlog: 8000}, workSides, noLoss},
	{"work-2048", load{jobs: 2048, backlog: 16_000}, workSides, cheapJobs},
	{"work-8-at-200", load{jobs: 8, rate: 200, backlog: 400}, workSides, noMoreMemory},
	{"work-256-at-4000", load{jobs: 256, rate: 4000, backlog: 8000}, workSides, noMoreMemory},
	{"work-1024-at-10000", load{jobs: 1024, rate: 10_000, backlog: 20_000}, workSides, noMoreMemory},
	{"loop", load{backlog: 20_000}, allSides, slices.Concat(besideKafka, noLoss)},
	{"loop-deep", load{backlog: 100_000}, allSides, slices.Concat(besideKafka, writesDirectly)},
	{"loop-at-10000", load{rate: 10_000, backlog: 20_000}, allSides, noMoreMemory},
}

// choose returns the rows whose names match, with only these sides.
func choose(pattern string, sides []string) (chosen []row, _ error) {
	matcher, err := suite.Choose(pattern, sides, allSides)
	if err != nil {
		return nil, err
	}

	for _, r := range rows {
		r.sides = slices.DeleteFunc(slices.Clone(r.sides), func(side string) bool { return !slices.Contains(sides, side) })
		if matcher.MatchString(r.name) && len(r.sides) > 0 {
			chosen = append(chosen, r)
		}
	}
	if len(chosen) == 0 {
		return nil, suite.ErrNoRow
	}
	return chosen, nil
}

// judge holds the figures of the row's sides against their targets.
func (r row) judge(f suite.Figures) (results []goal.Result) {
	ran := func(side string) bool { return slices.Contains(r.sides, side) }

	if r.rate > 0 && ran(ours) { // the waits of a worker that falls behind grow with the length of the turn
		held := goal.AtLeast(0.95 * float64(r.rate))
		results = append(results, held.Judge(r.name, perSecond, f.Of(r.name, perSecond, ours)))
	}

	for _, c := range r.comparisons {
		if ran(c.side) && ran(c.against) {
			what := fmt.Sprintf("%s: `%s` against `%s`", c.unit, c.side, c.against)
			ratios := suite.Ratios(f.Of(r.name, c.unit, c.side), f.Of(r.name, c.unit, c.against))
			results = append(results, c.bound.Judge(r.name, what, ratios))
		}
	}

	for _, side := range r.sides {
		if isKafka(side) {
			what := fmt.Sprintf("`%s` is warm: %s", side, compilerCores)
			results = append(results, goal.AtMost(suite.WarmCores).Judge(r.name, what, f.Of(r.name, compilerCores, side)))
		}
		if rise := f.Of(r.name, suite.Rise, side); rise != nil {
			what := fmt.Sprintf("`%s` is warm: %s", side, suite.Rise)
			results = append(results, goal.AtMost(suite.WarmRise).Judge(r.name, what, rise))
		}
	}
	return results
}
