package trio

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"sekali/internal/base/buf"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer/peertest"
	"sekali/internal/vfs"
	"sekali/meta"
)

const (
	auditEvery = 50 * ms
	patience   = 700 * ms // of a client

	// healWithin lies above the longest pause of a fenced node plus the longest probation of a follower.
	healWithin = 2 * time.Minute
)

// world is one run. The driver's goroutine plays the script and audits; clients and nodes run beside it.
type world struct {
	script   script
	rand     *rand.Rand // for any goroutine
	trace    *trace
	ctx      context.Context // ends with the run
	running  sync.WaitGroup
	pool     *buf.Pool
	net      *peertest.Network
	meta     meta.MetadataStore
	machines []*machine

	rebuilds   rebuilds
	noQuorum   span
	metaWrites atomic.Int32  // on their way to the store
	lateTxns   span          // messages about transactions are late
	straying   atomic.Bool   // the next transactional Produce request is held up until after its abort
	serial     atomic.Int64  // of transactions
	healing    atomic.Bool   // clients finish what they have begun
	clients    atomic.Int32  // that have not finished
	doomed     chan string   // topics to delete and create again
	altered    chan struct{} // a topic is missing

	agenda []appointment // of the driver, by time
	cuts   map[[2]int32]int

	conclusions []func() // of the workloads

	mu        sync.Mutex      // never held while a node is called, but by an audit, when the nodes are at rest
	views     []*cluster.View // the true ones, by revision
	histories map[cluster.TP]*history
	ids       *idOracle

	tally     sync.Mutex
	stats     stats
	violation error
	follows   map[followRequest]int64 // the revision under which each was sent
}

type appointment struct {
	at time.Time
	fn func()
}

type lockedSource struct {
	mu sync.Mutex
	rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Source.Uint64()
}

// outcome is what a run met, and the first violation, if any.
type outcome struct {
	stats     stats
	violation error
	trace     *trace
}

// run plays a script; it must be called in a bubble.
func run(s script) outcome {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	w := &world{
		script: s, rand: rand.New(&lockedSource{Source: rand.NewPCG(s.seed, 2)}), trace: &trace{began: time.Now()},
		ctx: ctx, pool: buf.New(64 << 20), doomed: make(chan string, 1), cuts: map[[2]int32]int{},
		views: []*cluster.View{cluster.NewView(nil, 0)}, histories: map[cluster.TP]*history{},
		follows: map[followRequest]int64{}, altered: make(chan struct{}, 1), stats: stats{}, ids: newIDOracle(&s),
	}
	store, closer, err := meta.Open("/", vfs.NewMem(), clock.Real())
	if err != nil {
		return outcome{violation: err, trace: w.trace}
	}
	w.meta, w.net = store, peertest.New(clock.Real())
	w.net.Filter(w.overhear)
	w.running.Go(w.watch)
	if s.firstID() == 0 { // without a stored roster, the nodes count from 1
		if _, err := store.Txn(ctx, nil, []meta.Op{s.roster().Op()}); err != nil {
			w.failf("the roster is not stored: %v", err)
		}
	}
	for _, id := range s.roster().IDs() {
		w.machines = append(w.machines, &machine{w: w, id: id, disk: vfs.NewMem()})
	}
	w.play()
	for _, m := range w.machines {
		m.current().die(nil)
	}
	cancel()
	w.running.Wait()
	w.net.Close()
	if err := closer.Close(); err != nil {
		w.failf("the metadata store does not close: %v", err)
	}
	return outcome{w.stats, w.violation, w.trace}
}

func (w *world) play() {
	for _, m := range w.machines {
		m.start()
	}
	w.running.Go(w.administer)
	w.settle("start")
	w.startClients()
	w.pass(upTo(w.rand, time.Second))
	for _, s := range w.script.steps {
		if w.pass(s.wait); !w.failed() {
			w.inject(s)
		}
	}
	w.pass(upTo(w.rand, time.Second))
	w.heal()
	if w.settle("heal"); !w.failed() {
		w.compareReplicas()
		w.conclude()
	}
}

// firstID numbers the nodes from 0 in every third seed.
func (s *script) firstID() int32 { return int32(min(s.seed%3, 1)) }

func (s *script) roster() cluster.Roster {
	return cluster.FoundersFrom(s.firstID(), addresses[:s.nodes])
}

func (w *world) machine(id int32) *machine { return w.machines[id-w.script.firstID()] }

// pass lets time pass. It keeps appointments, restarts the machines whose time has come, and audits.
func (w *world) pass(d time.Duration) {
	for end := time.Now().Add(d); !w.failed(); {
		synctest.Wait()
		w.audit()
		for len(w.agenda) > 0 && !w.agenda[0].at.After(time.Now()) {
			w.keepAppointment()
		}
		for _, m := range w.machines {
			if m.down.left() == 0 {
				m.start()
			}
		}
		nap := min(time.Until(end), auditEvery)
		if nap <= 0 {
			synctest.Wait()
			return
		}
		if len(w.agenda) > 0 {
			nap = min(nap, time.Until(w.agenda[0].at))
		}
		time.Sleep(nap)
	}
}

// after has the driver call fn later, at the latest when the faults end.
func (w *world) after(d time.Duration, fn func()) {
	w.agenda = append(w.agenda, appointment{time.Now().Add(d), fn})
	slices.SortStableFunc(w.agenda, func(a, b appointment) int { return a.at.Compare(b.at) })
}

func (w *world) keepAppointment() {
	fn := w.agenda[0].fn
	w.agenda = w.agenda[1:]
	fn()
}

// heal ends all faults.
func (w *world) heal() {
	w.trace.printf("faults end")
	for len(w.agenda) > 0 {
		w.keepAppointment()
	}
	w.noQuorum.end()
	w.lateTxns.end()
	for _, m := range w.machines {
		for _, s := range []*span{&m.down, &m.slowDisk, &m.metaCut, &m.viewHeld, &m.txnsHeld, &m.outcomesHidden} {
			s.end()
		}
		m.current().changesLeft.Store(0)
		m.current().markersLeft.Store(0)
	}
	w.healing.Store(true)
}

// settle waits until the cluster is whole.
func (w *world) settle(what string) {
	for began := time.Now(); !w.failed(); {
		w.pass(auditEvery)
		lack := w.unsettled()
		if lack == "" {
			return
		}
		if time.Since(began) > healWithin {
			w.failf("the cluster does not %s within %v: %s", what, healWithin, lack)
		}
	}
}

func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// sleep returns false when the run is over.
func (w *world) sleep(d time.Duration) bool { return sleep(w.ctx, d) }

// truth is the view of the latest revision.
func (w *world) truth() *cluster.View {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.views[len(w.views)-1]
}

func (w *world) count(event string) { w.add(event, 1) }

func (w *world) add(event string, n int64) {
	w.tally.Lock()
	defer w.tally.Unlock()
	w.stats[event] += n
}

func (w *world) failf(format string, args ...any) {
	w.tally.Lock()
	defer w.tally.Unlock()
	if w.violation == nil {
		w.violation = fmt.Errorf(format, args...)
		w.trace.printf("VIOLATION: %v", w.violation)
	}
}

func (w *world) failed() bool {
	w.tally.Lock()
	defer w.tally.Unlock()
	return w.violation != nil
}
