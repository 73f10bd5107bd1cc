package trio

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/testkit/slow"
)

var (
	seedsFlag = flag.Uint64("seeds", uint64(len(faults)), "how many seeds TestCluster plays")
	firstFlag = flag.Uint64("first", 1, "the first of the seeds")
	seedFlag  = flag.Uint64("seed", 0, "the one seed to play, -seeds times: its interleavings differ")
	faultFlag = flag.String("fault", "", "the one kind of fault that scripts are made of")
	idsFlag   = flag.Bool("ids", false, "play only seeds with message ids, -seeds of them")
	findFlag  = flag.Int64("find", 1, "after how many violations to stop")
	matchFlag = flag.String("match", "", "only violations that match this regular expression count for -find")
	forFlag   = flag.Duration("for", 24*time.Hour, "after how long to begin no further seed")
	showFlag  = flag.Bool("show", false, "print the trace of every run, not only of one that fails")

	lastingFlag = flag.Uint64("lasting", uint64(len(lastingFaults)), "how many seeds TestOneFaultNeedsNoCommand plays")
)

// stuckAfter is far more real time than a run takes on a busy machine.
const stuckAfter = 10 * time.Minute

// extraSeedsMax bounds the seeds that are played beyond -seeds until every event has occurred. A seed fixes the faults
// but not the scheduling of goroutines, so the same seeds can miss a rare event.
const extraSeedsMax = 200

func TestMain(m *testing.M) {
	// Each seed makes and drops several nodes. With a small live heap the collector would run all the time, and memory
	// would go back to the system only to be faulted in again. The ballast is never touched.
	ballast := make([]byte, 64<<20)
	debug.SetMemoryLimit(2 << 30)
	debug.SetTraceback("all")
	_ = os.Setenv("GODEBUG", "tracebacklabels=1") // a panic in a node ends the process: show its seed
	code := m.Run()
	runtime.KeepAlive(ballast)
	os.Exit(code)
}

func play(t *testing.T, s script) (out outcome) {
	watchdog := time.AfterFunc(stuckAfter, func() {
		panic(fmt.Sprintf("seed %d does not end: a deadlock that the bubble cannot see", s.seed))
	})
	defer watchdog.Stop()
	pprof.SetGoroutineLabels(pprof.WithLabels(t.Context(), pprof.Labels("seed", strconv.FormatUint(s.seed, 10))))
	synctest.Test(t, func(*testing.T) { out = run(s) })
	return out
}

func TestCluster(t *testing.T) {
	slow.Sweep(t)
	playSeeds(t, faults, *seedsFlag, stats.missing)
}

func TestOneFaultNeedsNoCommand(t *testing.T) {
	playSeeds(t, lastingFaults, *lastingFlag, func(stats) []string { return nil })
}

// playSeeds plays seeds on all processors until it has found a violation.
func playSeeds(t *testing.T, faults []fault, seeds uint64, unmet func(stats) []string) {
	name := t.Name()
	var mu sync.Mutex
	var begun, drawn atomic.Uint64
	var found atomic.Int64
	sought := regexp.MustCompile(*matchFlag)
	total, played, began := stats{}, 0, time.Now()
	kinds := slices.DeleteFunc(slices.Clone(faults), func(f fault) bool {
		return *faultFlag != "" && f.name != *faultFlag
	})
	if len(kinds) == 0 {
		t.Fatalf("no fault is named %q", *faultFlag)
	}
	missing := func() []string {
		mu.Lock()
		defer mu.Unlock()
		if *seedFlag > 0 || *faultFlag != "" {
			return nil
		}
		return unmet(total)
	}
	t.Run("seeds", func(group *testing.T) {
		for worker := range runtime.GOMAXPROCS(0) {
			group.Run(strconv.Itoa(worker), func(t *testing.T) {
				t.Parallel()
				for found.Load() < *findFlag && time.Since(began) < *forFlag {
					n := begun.Add(1)
					if n > seeds && (n > seeds+extraSeedsMax || len(missing()) == 0) {
						return
					}
					seed := *firstFlag + drawn.Add(1) - 1
					for *idsFlag && !newScript(seed, kinds).ids {
						seed = *firstFlag + drawn.Add(1) - 1
					}
					if *seedFlag > 0 {
						seed = *seedFlag
					}
					out := play(t, newScript(seed, kinds))
					mu.Lock()
					played++
					total.add(out.stats)
					mu.Unlock()
					if out.violation != nil && !sought.MatchString(out.violation.Error()) {
						t.Errorf("seed %d: %v", seed, out.violation)
					} else if out.violation != nil {
						found.Add(1)
						t.Errorf("seed %d: %v\nrepeat: go test ./fuzz/internal/trio -run %s -args -seed=%d -fault=%q\n%v",
							seed, out.violation, name, seed, *faultFlag, out.trace)
					} else if *showFlag {
						fmt.Print(out.trace)
					}
				}
			})
		}
	})
	t.Logf("%d seeds in %.1f s met:\n%v", played, time.Since(began).Seconds(), total)
	if !t.Failed() {
		for _, name := range missing() {
			t.Errorf("%d seeds met no %s", played, name)
		}
	}
}
