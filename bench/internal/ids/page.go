package ids

import (
	"flag"
	"fmt"
	"io"
	"os"
	"strings"

	"sekali/bench/goal"
	"sekali/internal/localcluster/idload"
)

const title = "Many message ids"

// The columns of the figures behind a ratio or a difference.
const (
	thisTree   = "this tree"
	theRelease = "the release"
	aNewTopic  = "a new topic"
	withoutIDs = "without ids"
)

// otherSide is the column that rates are compared with.
func (b *bench) otherSide() string {
	if b.released == "" {
		return aNewTopic
	}
	return theRelease
}

// describe is the make command that repeats this run elsewhere.
func (b *bench) describe() string {
	var given []string
	b.Flags.Visit(func(f *flag.Flag) {
		switch f.Name {
		case "sekali", "released", "dir", "page":
		default:
			given = append(given, fmt.Sprintf("-%s %q", f.Name, f.Value))
		}
	})

	if given == nil {
		return "make bench-many-ids"
	}
	return "make bench-many-ids ARGS='" + strings.Join(given, " ") + "'"
}

// judge adds a result and saves the page at once, so that a run which is cut short keeps what it has.
func (b *bench) judge(bound goal.Bound, area, what string, values ...float64) error {
	r := bound.Judge(area, what, values)
	b.results = append(b.results, r)
	fmt.Fprintf(os.Stderr, "== %s: %s: %s %s %s\n", area, what, goal.Cell(r.Values), r.Goal, r.Verdict)
	return b.Save(title, b.write)
}

// note adds a result that has no target.
func (b *bench) note(area, what string, values ...float64) error {
	return b.judge(goal.Bound{}, area, what, values...)
}

func (b *bench) write(w io.Writer) {
	goal.NewRun(b.command, b.Sekali, b.results).Table(w)
	fmt.Fprintf(w, "\nA record is only its id of 8 bytes, and batches at full speed have %d. "+
		"Turns at full speed last %v, and those at\n10,000 ids a second %v. "+
		"[The suite's page](../README.md#many-message-ids) describes the rows.\n\n%s",
		idload.BatchIDs, b.Turn, b.latencyFor, b.figures.Table([]string{thisTree, b.otherSide(), withoutIDs}))
}
