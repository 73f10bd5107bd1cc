// Command report runs the benchmarks that have goals, round after round, and writes their table. It is started at the
// top of the repository by `make bench`. A missed goal is a line of the table; one that was not measured is an error.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"sekali/bench/goal"
)

func main() {
	rounds := flag.Int("rounds", 5, "how often each benchmark runs")
	flag.Parse()
	if err := run(*rounds); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(rounds int) (err error) {
	var names []string
	for _, g := range goals {
		if name, _, _ := strings.Cut(g.benchmark, "/"); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	var said bytes.Buffer
	for range rounds {
		cmd := exec.Command("go", "test", "./bench", "-run", "^$", "-timeout", "1h", "-benchtime", "1s",
			"-bench", "^Benchmark("+strings.Join(names, "|")+")$")
		cmd.Stdout, cmd.Stderr = io.MultiWriter(&said, os.Stderr), os.Stderr
		if err := cmd.Run(); err != nil {
			return err
		}
	}
	values := parse(said.String())
	var results []goal.Result
	for _, g := range goals {
		r := g.bound.Judge(g.id, g.what, values[metric{g.benchmark, g.unit}])
		if r.Verdict == goal.NotMeasured {
			err = errors.Join(err, fmt.Errorf("%s told no %s", g.benchmark, g.unit))
		}
		results = append(results, r)
	}
	r := goal.NewRun(fmt.Sprint("make bench ROUNDS=", rounds), "./sekali", results)
	page := bytes.NewBufferString("# sekali beside the baselines of the machine\n\n")
	r.Table(io.MultiWriter(page, os.Stdout))
	return errors.Join(err, os.WriteFile("bench/results/floors.md", page.Bytes(), 0o644),
		r.Remember("bench/history.jsonl"))
}

// metric names a column of the output of go test.
type metric struct{ benchmark, unit string }

// parse collects what the benchmarks told, under their names without the number of processors.
func parse(output string) map[metric][]float64 {
	all := map[metric][]float64{}
	for line := range strings.Lines(output) {
		line, ok := strings.CutPrefix(line, "Benchmark")
		f := strings.Fields(line)
		for i := 2; ok && i+1 < len(f); i += 2 {
			name, _, _ := strings.Cut(f[0], "-")
			if v, err := strconv.ParseFloat(f[i], 64); err == nil {
				all[metric{name, f[i+1]}] = append(all[metric{name, f[i+1]}], v)
			}
		}
	}
	return all
}
