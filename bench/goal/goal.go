// Package goal holds measured values against what they should be, and writes them down as a table.
// Nothing in it is shared between calls.
package goal

import (
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Bound is what a median should be, the value included. The zero Bound judges nothing.
type Bound struct {
	sign  string
	value float64
}

// AtLeast is met by v and more.
func AtLeast(v float64) Bound { return Bound{"≥", v} }

// AtMost is met by v and less.
func AtMost(v float64) Bound { return Bound{"≤", v} }

// Result is one line of a table.
type Result struct {
	ID      string
	What    string
	Goal    string
	Values  []float64 // one of each round
	Verdict string
}

// The verdicts of a Result; one without a goal has none.
const (
	Met         = "met"
	Missed      = "**missed**"
	NotMeasured = "**not measured**"
)

// Judge holds the median of values, unrounded, against the bound. Values that are no finite numbers are left out.
func (b Bound) Judge(id, what string, values []float64) Result {
	r := Result{ID: id, What: what}
	r.Values = slices.DeleteFunc(slices.Clone(values), func(v float64) bool { return math.IsNaN(v) || math.IsInf(v, 0) })
	if b.sign != "" {
		r.Goal = fmt.Sprint(b.sign, " ", b.value)
	}
	if len(r.Values) == 0 {
		r.Verdict = NotMeasured
		return r
	}
	switch median, _, _ := Spread(r.Values); {
	case b.sign == "":
	case median == b.value, median > b.value == (b.sign == "≥"):
		r.Verdict = Met
	default:
		r.Verdict = Missed
	}
	return r
}

// Spread is the median of one value or more, with the least and the most.
func Spread(values []float64) (median, least, most float64) {
	v := slices.Sorted(slices.Values(values))
	n := len(v)
	return (v[(n-1)/2] + v[n/2]) / 2, v[0], v[n-1]
}

// Short writes a value with about three digits, thousands apart.
func Short(v float64) string {
	switch {
	case v > 0 && v < 0.1:
		return strconv.FormatFloat(v, 'f', 3, 64)
	case v < 10:
		return strconv.FormatFloat(v, 'f', 2, 64)
	case v < 100:
		return strconv.FormatFloat(v, 'f', 1, 64)
	}
	s := strconv.FormatFloat(v, 'f', 0, 64)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// Cell writes the median of values, and where there are several the least and the most.
func Cell(values []float64) string {
	if len(values) == 0 {
		return "–"
	}
	median, least, most := Spread(values)
	if len(values) == 1 {
		return Short(median)
	}
	return fmt.Sprintf("%s (%s–%s)", Short(median), Short(least), Short(most))
}

// Run is what one command measured.
type Run struct {
	Command string
	Time    time.Time
	Machine string // with the commit
	Results []Result
}

// NewRun describes a run that ends now, of the program sekali on this machine. What cannot be found out is left blank.
func NewRun(command, sekali string, results []Result) Run {
	version, _ := exec.Command(sekali, "version").Output()
	kernel, _ := os.ReadFile("/proc/sys/kernel/osrelease")
	cpu, memory := hardware()
	machine := fmt.Sprintf("%s; %d cores of %s, %d GiB, Linux %s", strings.TrimSpace(string(version)), runtime.NumCPU(),
		cpu, memory>>20, strings.TrimSpace(string(kernel)))
	return Run{command, time.Now().UTC().Truncate(time.Second), machine, results}
}

// Table writes the run in Markdown; errors are w's to keep.
func (r Run) Table(w io.Writer) {
	fmt.Fprintf(w, "Written by `%s` on %s.\n%s.\n\n"+
		"| area | what | target | median (least–most) | |\n|---|---|---|---:|---|\n",
		r.Command, r.Time.Format("2006-01-02 15:04 UTC"), r.Machine)
	for _, x := range r.Results {
		fmt.Fprintf(w, "| %s | %s | %s | %s | %s |\n", x.ID, x.What, x.Goal, Cell(x.Values), x.Verdict)
	}
}
