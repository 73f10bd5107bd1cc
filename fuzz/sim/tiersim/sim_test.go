package tiersim

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sekali/internal/base/buf"
	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
	"sekali/meta"
)

var (
	seeds     = flag.Uint64("seeds", 60, "how many seeds to run")
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	onlyRule  = flag.String("rule", "", "report only the violations of this rule")
	keepGoing = flag.Bool("all", false, "go on after a seed has failed")
)

const (
	stepsPerSeed = 100
	deleteDelay  = time.Hour
)

// world is one run.
type world struct {
	rng    *rand.Rand
	clock  *clock.Sim
	shared *plog.Shared
	bucket *bucket
	owner  *cluster
	images []*image
	pids   int64
	ids    bool // the topic has a window, and each record a message id

	quiet bool     // no faults
	depth int      // of steps
	late  []func() // requests that have failed and will still be applied

	spoiled  string // the object that an audit is to find bad
	torn     map[string]bool
	used     []string
	lastUsed map[string]time.Duration
	seen     map[string]int
	trace    []string
}

// violation ends a run, as a panic.
type violation string

func (w *world) fail(rule, format string, args ...any) {
	panic(violation(rule + ": " + fmt.Sprintf(format, args...)))
}

func (w *world) must(err error) {
	if err != nil {
		_, file, line, _ := runtime.Caller(1)
		w.fail("error", "%s:%d: %v", file, line, err)
	}
}

func (w *world) logf(format string, args ...any) {
	w.trace = append(w.trace, strings.Repeat("  ", w.depth)+fmt.Sprintf(format, args...))
}

func (w *world) note(err error) {
	if err != nil {
		w.logf("failed: %v", err)
	}
}

func (w *world) saw(what string) { w.seen[what]++ }

func (w *world) fault(percent int) bool { return !w.quiet && w.rng.IntN(100) < percent }

func (w *world) calmly(run func()) {
	defer func(quiet bool) { w.quiet = quiet }(w.quiet)
	w.quiet = true
	run()
}

func pick[T any](w *world, among ...T) T { return among[w.rng.IntN(len(among))] }

// run returns the world of a seed after its last step, and the rule that it has broken.
func run(seed uint64) (w *world, broken violation) {
	w = &world{
		rng: rand.New(rand.NewPCG(seed, 0)), clock: clock.NewSim(1_800_000_000_000),
		lastUsed: map[string]time.Duration{}, seen: map[string]int{}, torn: map[string]bool{}, ids: seed%4 == 0,
	}
	defer func() {
		p := recover()
		if broken, _ = p.(violation); broken == "" && p != nil {
			broken = violation(fmt.Sprintf("panic: %v\n%s", p, debug.Stack()))
		}
	}()
	var err error
	w.shared, err = plog.NewShared(1<<20, 256, buf.New(64<<20))
	w.must(err)
	defer w.shared.Close()
	c := &cluster{w: w, state: &meta.State{}, place: vfs.Place{Inode: 1}}
	w.bucket, w.owner = w.newBucket(), c
	c.set(meta.Op{Key: topicKey,
		Value: fmt.Appendf(nil, `{"id":"%s","partitions":1,"state":"active"}`, store.TopicID(partition.Topic))})
	c.configure()
	c.rewind(0)
	c.nodes[0] = c.seed(func(plog.PutFile) (store.Marks, error) { return store.Marks{}, nil })
	c.lead(0)
	for range stepsPerSeed {
		w.step()
		w.owner.check()
		w.owner.checkRebuild()
	}
	w.finish()
	return w, ""
}

func TestTieredPartitionReadsLikeItsTwin(t *testing.T) {
	slow.Sweep(t)
	defer debug.SetGCPercent(debug.SetGCPercent(1000))
	var (
		workers sync.WaitGroup
		started atomic.Uint64
		mu      sync.Mutex
		seen    = map[string]int{}
	)
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for i := started.Add(1); i <= *seeds && (!t.Failed() || *keepGoing); i = started.Add(1) {
				seed := *firstSeed + i - 1
				w, broken := run(seed)
				if broken != "" && (*onlyRule == "" || strings.HasPrefix(string(broken), *onlyRule+":")) {
					t.Errorf("-seed=%d %s\n%s", seed, broken, strings.Join(w.trace, "\n"))
				}
				mu.Lock()
				for what, n := range w.seen {
					seen[what] += n
				}
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	t.Log(seen)
	for _, what := range []string{
		"remote reads", "steps within a step", "late requests", "torn objects", "unclean elections", "lost keys",
		"restores", "takeovers", "copies", "snapshots", "moves", "twins that win", "objects replaced", "objects split",
		"objects lost", "windows omitted",
	} {
		if *seeds >= 60 && seen[what] == 0 {
			t.Errorf("no seed had %s", what)
		}
	}
}

// In the first seed a restore goes back behind the replacement of a damaged object. In the others, several attempts of
// one upload differ.
func TestRebuildWhereOnlyTheHashDecides(t *testing.T) {
	for _, seed := range []uint64{1735, 5958, 6569, 9037} {
		if _, broken := run(seed); broken != "" {
			t.Errorf("-seed=%d %s", seed, broken)
		}
	}
}

// In this seed the key is lost after a restore, while it names a page from before that.
func TestALostKeyKeepsWhatARestoreHasNotGivenUp(t *testing.T) {
	w, broken := run(2204)
	if broken != "" || w.seen["restores"] == 0 || w.seen["lost keys"] == 0 {
		t.Errorf("the run breaks %q, after %v", broken, w.seen)
	}
}

func TestSeedRepeats(t *testing.T) {
	for seed := range uint64(3) {
		first, _ := run(seed)
		if second, _ := run(seed); !slices.Equal(first.trace, second.trace) {
			t.Errorf("seed %d has two histories", seed)
		}
	}
}
