package load

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

// result is the figures of a row, and how they were taken.
type result struct {
	Build, Machine string
	Time           time.Time
	Rounds         int
	Turn, Warm     time.Duration
	Figures        suite.Figures
}

// results are by the name of the row. A JSON file beside the page keeps them from run to run.
type results map[string]result

func newResult(r row, figures suite.Figures) result {
	now := goal.NewRun("", opt.Sekali, nil)
	build, machine, _ := strings.Cut(now.Machine, "; ")
	if strings.Contains(build, "devel") { // only make build puts the commit into the daemon
		if commit, err := exec.Command("git", "rev-parse", "--short", "HEAD").Output(); err == nil {
			build += " in a checkout of " + strings.TrimSpace(string(commit))
		}
	}
	return result{build, machine, now.Time, opt.Rounds, r.turn(), opt.Warm, figures}
}

// withoutRelease is what the page keeps of a row. The comparison with a release guards a change, and is only printed.
func (got result) withoutRelease() result {
	got.Figures = slices.Clone(got.Figures)
	for i, f := range got.Figures {
		got.Figures[i].Sides = maps.Clone(f.Sides)
		delete(got.Figures[i].Sides, release)
	}
	return got
}

// cold reports whether a ratio is against a side of Kafka whose rate was still rising when the warm-up ended, or
// whose compilers were still at work in the median round.
func (got result) cold(r row, ratio string) bool {
	var busy []float64
	switch {
	case strings.Contains(ratio, "Kafka that flushes"):
		busy = got.Figures.Of(r.name, compilerCores, apacheFlushed)
	case strings.Contains(ratio, "Kafka"):
		busy = got.Figures.Of(r.name, compilerCores, apache)
	}
	if len(busy) == 0 {
		return false
	}

	median, _, _ := goal.Spread(busy)
	rising := func(rise float64) bool { return rise > suite.WarmRise }
	return median >= suite.WarmCores || slices.ContainsFunc(got.Figures.Of(r.name, suite.Rise, apache), rising)
}

func (all results) met() bool {
	return !slices.ContainsFunc(rows, func(r row) bool {
		return slices.ContainsFunc(r.judge(all[r.name].Figures), func(x goal.Result) bool { return x.Verdict == goal.Missed })
	})
}

const introduction = "# Heavy load, consumers and stalls beside Apache Kafka\n\n" +
	"Written by `make bench-load`. sekali flushes every write, except as `written`. Kafka 4.4.0 flushes none,\n" +
	"except as `kafka-flush`.\n" +
	"[The suite's page](../README.md#heavy-load-consumers-and-stalls) describes the rows.\n" +
	"[Runs](#runs) tells how long each was measured, and [another page](../README.md#causes) why targets\n" +
	"are missed.\n\n"

// save replaces one row of the page, and of the files beside it.
func save(page string, r row, got result) error {
	base, all := strings.TrimSuffix(page, ".md"), results{}
	kept, err := os.ReadFile(base + ".json")
	if err == nil {
		err = json.Unmarshal(kept, &all)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read %s.json: %w", base, err)
	}
	all[r.name] = got.withoutRelease()
	if kept, err = json.Marshal(all); err != nil {
		return err
	}
	if err := os.WriteFile(base+".json.new", append(kept, '\n'), 0o644); err != nil {
		return err
	}
	if err := os.Rename(base+".json.new", base+".json"); err != nil {
		return err
	}
	if r.plotted {
		err = all.plot().Save(base + ".svg")
	}
	text := introduction
	if _, missing := os.Stat(base + ".svg"); missing == nil {
		text += "![Latency against offered rate](" + filepath.Base(base) + ".svg)\n\n"
	}
	return errors.Join(err, os.WriteFile(page, []byte(text+all.tables(rows)), 0o644))
}

// tables is Markdown with the targets, the figures and the origin of these rows.
func (all results) tables(rows []row) string {
	verdicts := "## Targets\n\n| row | load | what | target | median (least–most) | |\n|---|---|---|---|---:|---|\n"
	runs := "\n## Runs\n\n| row | load | rounds | Kafka's warm-up, at most | build | UTC | machine |\n" +
		"|---|---|---|---|---|---|---|\n"
	var figures suite.Figures
	var missing []string
	for _, r := range rows {
		got, measured := all[r.name]
		if !measured {
			missing = append(missing, r.name)
			continue
		}

		for _, x := range r.judge(got.Figures) {
			ratio := goal.Cell(x.Values)
			if n := len(x.Values); n > 0 && n < fullRounds {
				ratio += ", too few rounds"
			}
			if got.cold(r, x.What) {
				ratio += ", Kafka not warm"
			}
			verdicts += fmt.Sprintf("| %s | %s | %s | %s | %s | %s |\n", r.name, r.title, x.What, x.Goal, ratio, x.Verdict)
		}
		figures = append(figures, got.Figures...)
		runs += fmt.Sprintf("| %s | %s | %d of %v | %v | %s | %s | %s |\n", r.name, r.title,
			got.Rounds, got.Turn, got.Warm, got.Build, got.Time.Format("2006-01-02 15:04"), got.Machine)
	}
	if len(missing) > 0 {
		runs += "\nNot measured: " + strings.Join(missing, ", ") + ".\n"
	}

	sides := slices.DeleteFunc([]string{ours, apache, apacheFlushed, release, written}, func(side string) bool {
		return !slices.ContainsFunc(figures, func(f suite.Figure) bool { return len(f.Sides[side]) > 0 })
	})
	return verdicts + "\n## Figures\n\n" + figures.Table(sides) + runs
}

func (all results) plot() suite.Plot {
	p := suite.Plot{Title: "From due to consumed; only sekali flushes",
		X: "offered records/s (1 KiB, 100 partitions)", Y: "latency, ms"}
	for hue, name := range []string{"sekali", "Kafka 4.4.0"} {
		for _, unit := range []string{p99, p50} {
			l := suite.Line{Name: name + ", " + strings.TrimPrefix(unit, "ms at "), Hue: hue, Dashed: unit == p50,
				Points: map[int][]float64{}}
			for _, r := range rows {
				if r.plotted {
					l.Points[r.rate] = all[r.name].Figures.Of(r.name, unit, []string{ours, apache}[hue])
				}
			}
			p.Lines = append(p.Lines, l)
		}
	}
	return p
}
