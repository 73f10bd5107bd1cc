package embedded_test

import (
	"flag"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

var (
	only   = flag.String("sides", "", "measure only these, such as sekali,pebble")
	rounds = flag.Int("rounds", 5, "turns of each side in a row; repeated until -benchtime has passed")
	turn   = flag.Duration("turn", 150*time.Millisecond, "time of a turn; one that only reads has a quarter")
)

const (
	ours = "sekali"
	rate = "krec/s"
)

// side is a store that can be measured.
type side struct {
	name string
	open func(dir string, m mode) (store, error)
}

// sides gets the peers from their own files, which a build tag can leave out.
var sides = []side{{ours, openSekali}}

// chosen returns the sides that the flag names, or all.
func chosen(b *testing.B) []side {
	if *only == "" {
		return slices.Clone(sides)
	}
	var names []string
	for _, s := range sides {
		names = append(names, s.name)
	}
	var some []side
	for _, name := range slices.Compact(slices.Sorted(strings.SplitSeq(*only, ","))) {
		i := slices.Index(names, name)
		if i < 0 {
			b.Fatalf("-sides: %q is none of %s", name, strings.Join(names, ", "))
		}
		some = append(some, sides[i])
	}
	return some
}

// figures are the results of one turn, by their units.
type figures map[string]float64

// timed returns the rate of the records that run reports.
func timed(run func() (records int64, err error)) (figures, error) {
	began := time.Now()
	n, err := run()
	return figures{rate: thousands(n, time.Since(began))}, err
}

func thousands(records int64, took time.Duration) float64 {
	return float64(records) / took.Seconds() / 1000
}

// inTurns gives each log a turn to warm up and then one in each round. It reports the medians, and for each rate the
// ratio of sekali's to the best peer's.
func inTurns(b *testing.B, logs []*log, one func(*log) (figures, error)) {
	if *rounds < 1 || *turn <= 0 {
		b.Fatal("-rounds and -turn must be above zero")
	}
	take := func(l *log) figures {
		settle()
		f, err := one(l)
		if err != nil {
			b.Fatalf("%s: %v", l.name, err)
		}
		return f
	}
	for _, l := range logs {
		take(l)
	}
	byUnit := map[string]map[string][]float64{}
	for b.Loop() {
		for round := range *rounds {
			for _, l := range suite.InTurn(round, logs...) {
				for unit, value := range take(l) {
					if byUnit[unit] == nil {
						byUnit[unit] = map[string][]float64{}
					}
					byUnit[unit][l.name] = append(byUnit[unit][l.name], value)
				}
			}
		}
	}
	b.ReportMetric(0, "ns/op")
	for unit, bySide := range byUnit {
		report(b, unit, bySide)
	}
}

func report(b *testing.B, unit string, bySide map[string][]float64) {
	var own, best float64
	for name, values := range bySide {
		median, _, _ := goal.Spread(values)
		b.ReportMetric(median, name+"-"+unit)
		if name == ours {
			own = median
		} else {
			best = max(best, median)
		}
	}
	if prefix, isRate := strings.CutSuffix(unit, rate); isRate && own > 0 && best > 0 {
		b.ReportMetric(own/best, prefix+"ratio")
	}
}

// settle collects the garbage and waits, for a second at most, until the process is idle, so that no side pays for the
// compactions of the one before.
func settle() {
	const look = 5 * time.Millisecond
	runtime.GC()
	for range time.Second / look {
		before := cpuTime()
		time.Sleep(look)
		if cpuTime()-before < look/10 {
			return
		}
	}
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for invalid arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
