package trio

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"sekali/coord"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/receipts"
	"sekali/internal/engine"
	"sekali/internal/group"
	"sekali/internal/node"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// span is a condition that holds until some time.
type span struct{ until atomic.Int64 }

func (s *span) extend(d time.Duration) { s.until.Store(time.Now().Add(max(d, s.left())).UnixNano()) }
func (s *span) end()                   { s.until.Store(0) }
func (s *span) left() time.Duration {
	return time.Duration(max(s.until.Load()-time.Now().UnixNano(), 0))
}

// machine is what outlives the processes of one node id.
type machine struct {
	w  *world
	id int32

	down, slowDisk                              span
	metaCut, viewHeld, txnsHeld, outcomesHidden span

	// world.mu guards the rest.
	disk     *vfs.Mem
	proc     *process // the latest
	starts   int
	receipts *receipts.Book // nil after a power cut
	blank    bool           // its disk was wiped, and no process has been live on it since
	restored bool           // its disk went back to an earlier state, and not every copy is proven since
	// replaced: either held since the previous audit, so an acknowledgement of the former disk may have counted.
	replaced bool
}

// process is one run of a node, from its start to its death.
type process struct {
	*machine
	incarnation string
	ctx         context.Context // ends with its death
	cancel      func()
	files       *vfs.Injector
	stop        chan struct{}  // asks for an orderly stop
	calls       sync.WaitGroup // of clients

	paused      span
	compacted   atomic.Bool  // the changes that its watch has not passed on are gone
	changesLeft atomic.Int32 // of files, until it dies; below 1: it does not
	markersLeft atomic.Int32 // messages with markers, likewise
	muted       atomic.Bool  // its replication has stalled, and it is about to die
	deathPlan   atomic.Pointer[vfs.CrashPlan]

	// world.mu guards the rest.
	node    *node.Node // nil unless it serves
	audited *cluster.View
}

var addresses = []string{"one", "two", "three", "four", "five"}

// fileChanges are the operations after which a disk may look different.
var fileChanges = []string{"rename", "remove", "mkdirall", "syncdir", "syncall", "writeat", "writevat", "truncate",
	"datasync"}

// start starts a process unless one is alive.
func (m *machine) start() {
	w := m.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if m.proc != nil && !m.proc.dead() {
		return
	}
	m.checkIDFiles()
	m.starts++
	m.receipts = m.receipts.Clone()
	p := &process{machine: m, incarnation: fmt.Sprint("start-", m.starts), files: vfs.Inject(m.disk),
		stop: make(chan struct{}, 1)}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	for _, op := range fileChanges {
		p.files.Add(vfs.Rule{Op: op, Do: p.beforeChange})
	}
	p.files.Add(vfs.Rule{Op: "datasync", Do: runtime.Gosched}) // others get their turn during a flush
	m.proc = p
	w.trace.printf("node %d starts", m.id)
	c := p.config(w.net.Start(m.id))
	w.running.Go(func() { p.run(c) })
}

func (p *process) config(net peer.Net) node.Config {
	w := p.w
	groups := group.Defaults()
	groups.SnapshotEvery, groups.RewriteEvery = 5, 12
	return node.Config{
		Store: store.Config{
			Dir: "/data", FS: p.files, Syncers: 2, SyncFS: w.script.syncFS, Notice: p.notice,
			WAL: w.script.seed%5 != 0, WALBytes: 16 << 10 << (w.script.seed % 4 * 2),
			Clock: &processClock{clock.Real(), p, w.rand.Int64N(skewMax.Milliseconds())},
			// Pacing would sleep under a mutex.
			Clean: store.CleanConfig{Every: 700 * ms, Bytes: 4 << 10, Rate: math.MaxInt64},
			Scrub: store.ScrubConfig{Rate: math.MaxInt64},

			IDSizes: w.script.idPlan.Sizes, Events: func(tp store.TP) plog.Events { return logEvents{p, tp} },
		},
		Engine: engine.Config{Groups: groups,
			Txns: coord.Config{TimeoutMaxMs: longTimeout.Milliseconds(), IDExpireMs: time.Hour.Milliseconds(),
				SnapshotEvery: 1500, RewriteEvery: int64(w.script.segmentBytes), TV: w.script.tv,
				TwoPhase: w.script.prepares()},
			Fault: func(what string, err error) { p.tracef("%s: %v", what, err) }},
		Cluster: &node.Cluster{
			NodeID: p.id, Nodes: addresses[:w.script.nodes], Incarnation: p.incarnation, Receipts: p.receipts,
			Meta: p.metadata(), Net: processNet{net, p}, Rack: rackOf(p.id), RackReads: w.script.rackReads(),
			Timers: cluster.Timers{Heartbeat: 300 * ms, Silence: 1500 * ms, MetaSilence: 3 * time.Second},
			Lag:    3 * time.Second, Hold: w.script.hold, Timeout: 2 * time.Second, HealAfter: w.rebuilds.healAfter,
			ResumeAfter: w.script.resumeAfter, Roster: w.script.roster,
		},
		Pool: w.pool, IndexCacheBytes: 64 << 10, Log: slog.New(nodeLog{p}),

		// So little that it runs out, and that a few batches are worth a write in the background or past the cache.
		BufferBytes: 64 << 10 << (w.script.seed / 3 % 3 * 2),
	}
}

func (p *process) run(c node.Config) {
	w := p.w
	defer p.die(nil)
	n, err := node.Open(p.ctx, c)
	if err != nil {
		if !p.dead() {
			w.failf("node %d does not start: %v", p.id, err)
		}
		return
	}
	p.serve(n)
	select {
	case <-p.ctx.Done():
	case <-n.Lost():
		if !p.dead() {
			w.failf("node %d has lost its place: %v", p.id, n.Err())
		}
	case <-p.stop:
		ctx, cancel := context.WithTimeout(p.ctx, 2*time.Second)
		p.tracef("handed over: %v", n.Handover(ctx))
		cancel()
	}
	p.serve(nil)
	p.calls.Wait()
	counted := n.Replicas().Stats()
	w.add(truncations, counted.Truncations)
	w.add(seedings, counted.Seeds)
	p.tracef("closed: %v", n.Close(context.Background())) // fails after a fault of the disk
}

func (p *process) serve(n *node.Node) {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	p.node = n
}

func (p *process) dead() bool { return p.ctx.Err() != nil }

// die ends the process: alone, or by a power cut if there is a plan. Its goroutines run on until the node is closed,
// but reach nothing any more.
func (p *process) die(plan *vfs.CrashPlan) {
	w := p.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.dead() {
		return
	}
	w.trace.printf("node %d ends; power cut: %v", p.id, plan)
	if plan == nil {
		w.net.Kill(p.id)
		p.cancel()
		p.receipts = p.receipts.Clone()
		p.disk = p.disk.Kill()
	} else {
		w.net.PowerOff(p.id)
		p.receipts = nil
		p.cancel()
		p.disk = p.disk.Crash(*plan)
	}
}

func (p *process) beforeChange() {
	if p.changesLeft.Load() > 0 && p.changesLeft.Add(-1) == 0 {
		p.w.count(deathsInWrite)
		p.die(p.deathPlan.Load())
	}
}

func (p *process) notice(n store.Notice) {
	if p.dead() {
		return
	}
	p.tracef("notice %v %v %s: %v", n.Kind, n.TP, n.Text, n.Err)
	switch n.Kind {
	case store.NoticeReopened:
		p.w.count(reopenings)
	case store.NoticeStray:
		p.noteStray(n)
	case store.NoticeLoss:
		p.w.failf("node %d reports lost records of %v: %s", p.id, n.TP, n.Text)
	}
}

func (p *process) tracef(format string, args ...any) {
	if !p.dead() {
		p.w.trace.printf("  node %d: "+format, append([]any{p.id}, args...)...)
	}
}

// sleep ends early when the process dies, and late while it is paused.
func (p *process) sleep(d time.Duration) {
	for ; d > 0 && !p.dead(); d = p.paused.left() {
		sleep(p.ctx, d)
	}
}

// awake returns when the process is not paused.
func (p *process) awake() { p.sleep(p.paused.left()) }

func (p *process) flushTime() time.Duration {
	d := 1 + upTo(p.w.rand, 6*ms)
	if left := p.slowDisk.left(); left > 0 {
		p.w.count(slowRounds)
		d += 2 * left
	}
	return d
}

// processNet tells a process nothing while it is paused.
type processNet struct {
	peer.Net
	p *process
}

func (n processNet) Listen(h peer.Handler) {
	n.Net.Listen(peer.Handler{
		Message: func(from int32, m peer.Message) { n.p.awake(); n.p.meet(m); h.Message(from, m) },
		Up:      func(id int32) { n.p.awake(); h.Up(id) },
		Broke:   func(id int32, gone bool) { n.p.awake(); h.Broke(id, gone) },
	})
}

// current returns the latest process, dead or alive.
func (m *machine) current() *process {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	return m.proc
}

// call runs a client's request if the process serves, and reports whether it lived to respond.
func (p *process) call(request func(*node.Node)) bool {
	n := p.enter()
	if n == nil {
		return false
	}
	defer p.calls.Done()
	request(n)
	return !p.dead()
}

// enter returns the node if the process serves, and keeps it open until calls.Done.
func (p *process) enter() *node.Node {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	if p.node == nil || p.dead() || p.paused.left() > 0 {
		return nil
	}
	p.calls.Add(1)
	return p.node
}

// await returns the response of a process, unless it dies first or a client's patience ends.
func await[T any](p *process, response <-chan T) (v T, ok bool) {
	return awaitWithin(patience, p, response)
}

func awaitWithin[T any](timeout time.Duration, p *process, response <-chan T) (v T, ok bool) {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case v = <-response:
		return v, true
	case <-timer.C:
	case <-p.ctx.Done():
	}
	return v, false
}

// respond passes a response on if the process is alive. There must be room for it.
func respond[T any](p *process, response chan<- T, v T) {
	if !p.dead() {
		response <- v
	}
}
