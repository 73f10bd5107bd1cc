// Package floors runs the benchmarks that have goals, round after round, and writes their table. It is started at the
// top of the repository by `make bench`. A missed goal is a line of the table; one that was not measured is an error.
package floors

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

// Run is the suite.
func Run(ctx context.Context, args []string) (met bool, err error) {
	var names []string
	for _, g := range goals {
		if name, _, _ := strings.Cut(g.benchmark, "/"); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	opt := suite.Options{Rounds: 5, Page: "bench/results/floors.md"}
	err = opt.Parse("floors", args, names...)
	chosen, bad := suite.Matcher(opt.Rows)
	if err != nil || bad != nil {
		return false, errors.Join(err, bad)
	}
	if names = slices.DeleteFunc(names, func(name string) bool { return !chosen.MatchString(name) }); len(names) == 0 {
		return false, suite.ErrNoRow
	}
	var said bytes.Buffer
	for range opt.Rounds {
		cmd := exec.CommandContext(ctx, "go", "test", "-p", "1", "-run", "^$", "-timeout", "1h", "-benchtime", "1s",
			"-bench", "^Benchmark("+strings.Join(names, "|")+")$", "./bench", "./pidmap")
		cmd.Env = append(os.Environ(), "TMPDIR="+opt.Dir)
		cmd.Stdout, cmd.Stderr = io.MultiWriter(&said, os.Stderr), os.Stderr
		if err := cmd.Run(); err != nil {
			return false, err
		}
	}
	values := parse(said.String())
	var results []goal.Result
	for _, g := range goals {
		if name, _, _ := strings.Cut(g.benchmark, "/"); !chosen.MatchString(name) {
			continue
		}
		r := g.bound.Judge(g.id, g.what, values[metric{g.benchmark, g.unit}])
		if r.Verdict == goal.NotMeasured {
			err = errors.Join(err, fmt.Errorf("%s told no %s", g.benchmark, g.unit))
		}
		results = append(results, r)
	}
	r := goal.NewRun(fmt.Sprint("make bench ROUNDS=", opt.Rounds), opt.Sekali, results)
	return true, errors.Join(err, opt.Publish("sekali beside the baselines of the machine", r.Table))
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
