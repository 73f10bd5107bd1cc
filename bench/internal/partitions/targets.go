package partitions

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"sekali/bench/goal"
)

type cell struct{ row, side, unit string }

// figures has a value for each round.
type figures map[cell][]float64

// pair combines two figures round by round; a round that one of them lacks is left out.
func (f figures) pair(a, b cell, combine func(a, b float64) float64) []float64 {
	var values []float64
	for i := range min(len(f[a]), len(f[b])) {
		values = append(values, combine(f[a][i], f[b][i]))
	}
	return values
}

func over(a, b float64) float64  { return a / b }
func minus(a, b float64) float64 { return a - b }

// judge holds the figures against all targets.
func judge(f figures) []goal.Result {
	against := func(row, side, unit string, combine func(a, b float64) float64) []float64 {
		return f.pair(cell{row, ours, unit}, cell{row, side, unit}, combine)
	}
	timesKafka := func(row, what string, target, floor float64) goal.Result {
		r := goal.AtLeast(target).Judge(row, what, against(row, apache, turnsPerSecond, over))
		r.Goal += fmt.Sprint("; not below ", floor)
		if goal.AtLeast(floor).Judge(row, what, r.Values).Verdict == goal.Missed {
			r.Verdict += ", and below the floor"
		}
		return r
	}
	// The background flushes add a fraction, which the target of whole calls does not count.
	calls := func(row string) []float64 {
		values := slices.Clone(f[cell{row, ours, flushesPerTxn}])
		for i := range values {
			values[i] = math.Round(values[i])
		}
		return values
	}
	least, most := goal.AtLeast, goal.AtMost
	return []goal.Result{
		timesKafka("p1", "16 clients, 8 records of 1 KiB a write, against Kafka: 1 partition", 1.2, 0.85),
		timesKafka("p16", "16 partitions", 1.2, 0.9),
		timesKafka("p128", "128 partitions", 1.2, 1),
		timesKafka("p1000", "1,000 partitions", 1.2, 1),
		least(0.65).Judge("p128", "against `durability=written`: 128 partitions",
			against("p128", written, turnsPerSecond, over)),
		least(0.65).Judge("p1000", "1,000 partitions", against("p1000", written, turnsPerSecond, over)),
		least(0.7).Judge("slow-1000", "slow disk: 1,000 partitions against 16",
			f.pair(cell{"slow-1000", ours, turnsPerSecond}, cell{"slow-16", ours, turnsPerSecond}, over)),
		timesKafka("txn-16", "16 clients, transactions of 16 records over 64 partitions, against Kafka", 4, 3.5),
		most(3).Judge("flushes", "flush calls for a transaction of a lone client, rounded", calls("flushes")),
		most(4).Judge("flushes-tv1", "the same in protocol 1", calls("flushes-tv1")),
		least(1).Judge("three-128", "three nodes, three replicas, 128 partitions, against three Kafka nodes",
			against("three-128", apache, turnsPerSecond, over)),
		least(0.95).Judge("large", "large batches: rate against the baseline", against("large", baseline, megabytes, over)),
		most(1.1).Judge("large", "device bytes for each byte", f[cell{"large", ours, amplification}]),
		most(1).Judge("start", "start after `kill -9` with a full ring: seconds more than with an empty one",
			f.pair(cell{"start", ours, startFull}, cell{"start", ours, startEmpty}, minus)),
		most(16).Judge("memory", "resident MiB more than the baseline", against("memory", baseline, resident, minus)),
		most(16).Judge("memory", "the same without pages of files", against("memory", baseline, anonymous, minus)),
	}
}

// printTables writes Markdown: the targets of the rows, then their figures. It reports whether no target was missed.
func printTables(w io.Writer, run goal.Run, rows []row, f figures) (met bool) {
	run.Results = slices.DeleteFunc(run.Results, func(x goal.Result) bool {
		return !slices.ContainsFunc(rows, func(r row) bool { return r.name == x.ID })
	})
	run.Table(w)
	fmt.Fprintf(w, "\n| | | %s |\n|---|---|%s\n", strings.Join(allSides, " | "), strings.Repeat("---:|", len(allSides)))
	for _, r := range rows {
		for _, unit := range units {
			cells, measured := make([]string, len(allSides)), false
			for i, side := range allSides {
				values := f[cell{r.name, side, unit}]
				cells[i], measured = goal.Cell(values), measured || len(values) > 0
			}
			if measured {
				fmt.Fprintf(w, "| %s | %s | %s |\n", r.title, unit, strings.Join(cells, " | "))
			}
		}
	}
	return !slices.ContainsFunc(run.Results, func(x goal.Result) bool { return strings.HasPrefix(x.Verdict, goal.Missed) })
}
