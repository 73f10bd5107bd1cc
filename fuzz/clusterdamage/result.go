package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"sekali/fuzz/internal/workload"
)

// The ways in which a round fails, beside the workload's violations.
var (
	errCrash  = errors.New("panic or fault")
	errExit   = errors.New("unexpected exit")
	errAdvice = errors.New("no working advice")
	errStuck  = errors.New("not recovered")
	errDiffer = errors.New("replicas differ")
	errCheck  = errors.New("check fails")
	errSetup  = errors.New("not set up")
)

// failures are all of them, the worst first.
var failures = slices.Concat(workload.Violations,
	[]error{errCrash, errExit, errAdvice, errStuck, errDiffer, errCheck, errSetup})

// failureOf returns the worst failure in err, or nil.
func failureOf(err error) error {
	for _, kind := range failures {
		if errors.Is(err, kind) {
			return kind
		}
	}
	return nil
}

// as makes err a failure of this kind, unless it is nil or has one.
func as(kind, err error) error {
	if err == nil || failureOf(err) != nil {
		return err
	}
	return fmt.Errorf("%w: %w", kind, err)
}

// The outcomes of a round that passes.
const (
	byItself   = "recovered by itself"
	afterAStep = "recovered after the advised step"
)

type result struct {
	plan
	did     string   // to which file
	steps   []string // that the harmed node advised
	records int      // acknowledged
	took    time.Duration
	err     error
}

func (r result) outcome() string {
	switch {
	case r.err != nil:
		return "FAIL: " + failureOf(as(errSetup, r.err)).Error()
	case len(r.steps) > 0:
		return afterAStep
	}
	return byItself
}

func (r result) String() string {
	text := fmt.Sprintf("seed %d: %s (%.0f s): %v; %s", r.seed, r.outcome(), r.took.Seconds(), r.plan, r.did)
	for _, step := range r.steps {
		text += "; advised: " + step
	}
	if r.err != nil {
		text += strings.ReplaceAll("\n"+strings.TrimSpace(r.err.Error()), "\n", "\n    ")
	}
	return text + "\n"
}

// summary is a Markdown table of rounds by harm and outcome. A round counts under its worst failure.
func summary(results []result) string {
	counts, steps, records := map[string]map[string]int{}, map[string]int{}, 0
	const all = "all | "
	for _, r := range results {
		for _, row := range []string{r.target.name + " | " + string(r.harm), all} {
			if counts[row] == nil {
				counts[row] = map[string]int{}
			}
			counts[row][r.outcome()]++
		}
		for _, step := range r.steps {
			steps[step]++
		}
		records += r.records
	}
	columns := []string{byItself, afterAStep}
	for _, kind := range failures {
		if name := (result{err: kind}).outcome(); counts[all][name] > 0 {
			columns = append(columns, name)
		}
	}
	var rows []string
	for _, t := range targets {
		for _, h := range harms {
			if row := t.name + " | " + string(h); counts[row] != nil {
				rows = append(rows, row)
			}
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "| file | harm | %s |\n|---|---|%s\n", strings.Join(columns, " | "),
		strings.Repeat("---:|", len(columns)))
	for _, row := range append(rows, all) {
		fmt.Fprintf(&b, "| %s |", row)
		for _, column := range columns {
			fmt.Fprintf(&b, " %d |", counts[row][column])
		}
		b.WriteByte('\n')
	}
	fmt.Fprintf(&b, "\n%d of %d rounds passed; %d records were acknowledged.",
		counts[all][byItself]+counts[all][afterAStep], len(results), records)
	for _, step := range slices.Sorted(maps.Keys(steps)) {
		fmt.Fprintf(&b, "\nAdvised and followed: %s (%d).", step, steps[step])
	}
	return b.String()
}
