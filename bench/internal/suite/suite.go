// Package suite is what the benchmark suites share: flags, brokers, the order of turns and the page of results.
// Statistics and targets are in bench/goal. A suite is a package with a Run function and a row in bench/run.
package suite

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Run measures a suite, and reports whether sekali met its targets.
type Run func(ctx context.Context, args []string) (met bool, err error)

// Main runs a suite until a signal comes. It exits with status 1 if a target is missed, and with 2 after an error.
func Main(run Run, args []string) {
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	met, err := run(ctx, args)
	cancel()
	switch {
	case err != nil:
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(2)
	case !met:
		os.Exit(1)
	}
}

// Options are a suite's defaults before Parse, and the user's choice after it. A suite that leaves Turn, Warm, Sides or
// Page empty has no such flag.
type Options struct {
	Flags      flag.FlagSet // the suite adds its own
	Rounds     int
	Turn, Warm time.Duration
	Sides      []string
	Page       string // file of the results
	Operands   int    // arguments after the flags

	Sekali, Kafka, Dir, Rows string
}

// Parse reads the command line of a suite that has these rows.
func (o *Options) Parse(usage string, args []string, rows ...string) error {
	f, sides := &o.Flags, strings.Join(o.Sides, ",")
	f.Init(usage, flag.ExitOnError)
	f.IntVar(&o.Rounds, "rounds", o.Rounds, "how often each figure is measured")
	f.StringVar(&o.Sekali, "sekali", "./sekali", "the build of this tree")
	f.StringVar(&o.Dir, "dir", os.TempDir(), "where data are kept meanwhile, on a disk")
	if o.Turn > 0 {
		f.DurationVar(&o.Turn, "turn", o.Turn, "of one load")
	}
	if o.Warm > 0 {
		f.DurationVar(&o.Warm, "warm", o.Warm, "of load before Kafka is measured, for its JIT compiler")
	}
	if o.Kafka = "compat/kafka"; sides != "" {
		f.StringVar(&sides, "sides", sides, "what to measure")
		f.StringVar(&o.Kafka, "kafka", o.Kafka, "the folder whose libraries.sh fetches Apache Kafka")
	}
	if rows != nil {
		f.StringVar(&o.Rows, "rows", "", "regular expression for rows: "+strings.Join(rows, ", "))
	}
	if o.Page != "" {
		f.String("page", "", "file for the results; default: "+o.Page+", which a trial run leaves alone")
	}
	err := f.Parse(args)
	o.Sides = strings.Split(sides, ",")
	f.Visit(func(given *flag.Flag) {
		switch v := given.Value.(flag.Getter).Get().(type) {
		case int, int64, time.Duration:
			if reflect.ValueOf(v).Int() <= 0 {
				err = fmt.Errorf("-%s must be above 0", given.Name)
			}
		}
	})
	if f.NArg() != o.Operands {
		return fmt.Errorf("usage: %s; -h lists the flags", usage)
	}
	return err
}

// ErrNoRow rejects a choice that leaves nothing to measure.
var ErrNoRow = errors.New("-rows matches no row of these sides; -h lists them")

// Matcher compiles the value of -rows, which must match a whole name. The empty one matches all.
func Matcher(rows string) (*regexp.Regexp, error) {
	return regexp.Compile("^(" + cmp.Or(rows, ".*") + ")$")
}

// Choose is Matcher for a suite with sides. It rejects a side that is not known.
func Choose(rows string, sides, known []string) (*regexp.Regexp, error) {
	for _, side := range sides {
		if !slices.Contains(known, side) {
			return nil, fmt.Errorf("-sides: %q is none of %s", side, strings.Join(known, ", "))
		}
	}

	matcher, err := Matcher(rows)
	if err != nil {
		return nil, fmt.Errorf("-rows: %w", err)
	}
	return matcher, nil
}

// InTurn is the order of the sides in a round. It alternates, so that a drift of the machine favours no side.
func InTurn[S any](round int, sides ...S) []S {
	if sides = slices.Clone(sides); round%2 == 1 {
		slices.Reverse(sides)
	}
	return sides
}

// Publish prints what write gives it, and saves that.
func (o *Options) Publish(title string, write func(io.Writer)) error {
	return o.Save(title, func(page io.Writer) { write(io.MultiWriter(page, os.Stdout)) })
}

// Destination is the file of this run's page, or "". A run of only some rows or sides leaves the page of a whole run
// alone.
func (o *Options) Destination() string {
	page := o.Page
	o.Flags.Visit(func(given *flag.Flag) {
		if given.Name == "rows" || given.Name == "sides" || given.Name == "page" {
			page = o.Flags.Lookup("page").Value.String()
		}
	})
	return page
}

// Save writes the page under a title, if it has a Destination.
func (o *Options) Save(title string, write func(io.Writer)) error {
	text := bytes.NewBufferString("# " + title + "\n\n")
	write(text)
	if o.Destination() == "" {
		return nil
	}
	return os.WriteFile(o.Destination(), text.Bytes(), 0o644)
}
