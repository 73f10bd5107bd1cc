package campaign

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
	ErrCrash  = errors.New("panic or fault")
	ErrExit   = errors.New("unexpected exit")
	ErrAdvice = errors.New("no working advice")
	ErrSilent = errors.New("no finding")
	ErrStuck  = errors.New("not recovered")
	ErrDiffer = errors.New("replicas differ")
	ErrCheck  = errors.New("check fails")
	ErrSetup  = errors.New("not set up")
)

// failures are all of them, the worst first.
var failures = slices.Concat(workload.Violations,
	[]error{ErrCrash, ErrExit, ErrAdvice, ErrSilent, ErrStuck, ErrDiffer, ErrCheck, ErrSetup})

// failureOf returns the worst failure in err, or nil.
func failureOf(err error) error {
	for _, kind := range failures {
		if errors.Is(err, kind) {
			return kind
		}
	}
	return nil
}

// As makes err a failure of this kind, unless it is nil or has one.
func As(kind, err error) error {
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

// Result is how a round went. Its steps fill in the exported fields.
type Result struct {
	Row      string   // of the table
	Did      string   // what the plan left open, such as the file that was harmed
	Followed []string // the advice that was followed

	seed    uint64
	plan    string
	records int // acknowledged
	took    time.Duration
	err     error
}

func (r Result) outcome() string {
	switch {
	case r.err != nil:
		return "FAIL: " + failureOf(As(ErrSetup, r.err)).Error()
	case len(r.Followed) > 0:
		return afterAStep
	}
	return byItself
}

// String is one line, and the errors below it.
func (r Result) String() string {
	text := fmt.Sprintf("seed %d: %s (%.0f s): %s", r.seed, r.outcome(), r.took.Seconds(), r.plan)
	if r.Did != "" {
		text += "; " + r.Did
	}
	for _, step := range r.Followed {
		text += "; advised: " + step
	}
	if r.err != nil {
		text += strings.ReplaceAll("\n"+strings.TrimSpace(r.err.Error()), "\n", "\n    ")
	}
	return text + "\n"
}

// summary is a Markdown table of rounds by row and outcome. A round counts under its worst failure.
func summary(header string, rows []string, results []Result) string {
	counts, steps, records := map[string]map[string]int{}, map[string]int{}, 0
	const all = "all | "
	for _, r := range results {
		for _, row := range []string{r.Row, all} {
			if counts[row] == nil {
				counts[row] = map[string]int{}
			}
			counts[row][r.outcome()]++
		}
		for _, step := range r.Followed {
			steps[step]++
		}
		records += r.records
	}
	columns := []string{byItself, afterAStep}
	for _, kind := range failures {
		if name := (Result{err: kind}).outcome(); counts[all][name] > 0 {
			columns = append(columns, name)
		}
	}
	rows = slices.DeleteFunc(slices.Clone(rows), func(row string) bool { return counts[row] == nil })
	var b strings.Builder
	fmt.Fprintf(&b, "| %s | %s |\n|---|---|%s\n", header, strings.Join(columns, " | "),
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
