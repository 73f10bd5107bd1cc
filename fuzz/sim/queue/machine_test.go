package queue

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/broker"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/front"
	"sekali/internal/testkit/memnet"
	"sekali/internal/testkit/metahook"
	"sekali/internal/vfs"
	"sekali/meta"
)

const dataDir = "/data"

// machine is what outlives the processes of a node.
type machine struct {
	w                *world
	id               int32
	slow, cutOff     atomic.Int32 // how many such faults are in force
	paused, diskFull atomic.Int32

	mu   sync.Mutex
	disk *vfs.Mem
	proc *process // the latest
}

// process is a node from its start to its death. Its goroutines run on after that, so a client believes no response of
// a process that is dead.
type process struct {
	*machine
	ctx         context.Context // ends with its death
	cancel      func()
	stop        chan struct{} // asks for a clean shutdown
	kafka, web  *memnet.Listener
	server      atomic.Pointer[broker.Server] // nil unless it serves
	changesLeft atomic.Int32                  // of files, until it dies; below 1 it does not
	harmed      atomic.Bool                   // its disk has failed, so it need not start
}

func (p *process) dead() bool { return p.ctx.Err() != nil }

func (m *machine) current() *process {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.proc
}

// supervise restarts the node until the run ends.
func (m *machine) supervise() {
	for pause := time.Duration(0); sleep(m.w.ctx, pause); pause = m.w.upTo(m.w.downtime) {
		p := &process{machine: m, stop: make(chan struct{}, 1), kafka: memnet.Listen(), web: memnet.Listen()}
		p.ctx, p.cancel = context.WithCancel(context.Background())
		m.mu.Lock()
		m.proc = p
		c := p.config()
		m.mu.Unlock()
		release := context.AfterFunc(m.w.ctx, func() { p.die(false) })
		m.w.running.Go(func() { p.run(c) })
		<-p.ctx.Done()
		release()
	}
}

func (p *process) config() broker.Config {
	w, c := p.w, p.w.config
	files := vfs.Inject(p.disk)
	for _, op := range []string{"rename", "remove", "writeat", "writevat", "datasync"} {
		files.Add(vfs.Rule{Op: op, Do: func() {
			if p.changesLeft.Load() > 0 && p.changesLeft.Add(-1) == 0 {
				p.die(w.oneIn(2))
			}
		}})
	}
	p.harmed.Store(p.diskFull.Load() > 0)
	c.Store.Dir, c.Store.FS = dataDir, files
	c.Store.Clean.Rate, c.Store.Scrub.Rate = math.MaxInt64, math.MaxInt64 // pacing would sleep under a mutex
	c.Clock, c.Log = processClock{clock.Real(), p}, slog.New(slog.NewTextHandler(p, logOptions))
	addr := fmt.Sprintf("127.0.0.1:%d", p.id)
	c.Listeners = []broker.Listener{{Name: "PLAINTEXT", Addr: addr, Advertise: addr, Ln: p.kafka}}
	c.HTTP.Listeners = []broker.Listener{{Name: "PLAINTEXT", Addr: addr + "0", Ln: p.web}}
	if w.net != nil {
		c.Cluster = &broker.Cluster{
			NodeID: p.id, Nodes: []string{"127.0.0.1:11", "127.0.0.1:12", "127.0.0.1:13"},
			Net: w.net.Start(p.id), Meta: p.metadata(), Lag: 3 * time.Second, Timeout: 2 * time.Second,
			Timers: cluster.Timers{Heartbeat: 300 * ms, Silence: 1500 * ms, MetaSilence: 3 * time.Second},
		}
	}
	return c
}

func (p *process) run(c broker.Config) {
	defer p.die(false)
	p.w.tracef("node %d starts", p.id)
	s, err := broker.Open(p.ctx, c)
	if err != nil {
		if !p.dead() && !p.harmed.Load() {
			p.w.failf("node %d does not start: %v", p.id, err)
		}
		return
	}
	p.w.running.Go(func() {
		if err := s.Serve(); err != nil && !p.dead() {
			p.w.failf("node %d has stopped: %v", p.id, err)
		}
	})
	p.server.Store(s)
	select {
	case <-p.ctx.Done():
		// Abort would close the store cleanly on a disk that is still there, so this waits until the death is complete.
		p.die(false)
		_ = s.Abort() // it fails, since its disk is gone
	case <-p.stop:
		p.server.Store(nil)
		p.w.tracef("node %d has shut down: %v", p.id, s.Shutdown(context.Background()))
	}
}

func (p *process) die(powerCut bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dead() {
		return
	}
	w := p.w
	w.tracef("node %d ends; power cut: %v", p.id, powerCut)
	if w.net != nil && powerCut {
		w.net.PowerOff(p.id)
	} else if w.net != nil {
		w.net.Kill(p.id)
	}
	if p.cancel(); powerCut {
		p.disk = p.disk.Crash(vfs.CrashPlan{Seed: uint64(w.intN(1 << 30)), KeepUnsynced: 50 * w.intN(2)})
	} else {
		p.disk = p.disk.Kill()
	}
}

var logOptions = &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey {
		return slog.Attr{}
	}
	return a
}}

// Write puts a line of the node's log into the trace. Like an operator, it restarts a node that asks for that
// after a failed flush of its metadata (I15).
func (p *process) Write(line []byte) (int, error) {
	if !p.dead() {
		p.w.tracef("  node %d: %s", p.id, line[:len(line)-1])
	}
	if p.harmed.Load() && bytes.Contains(line, []byte("restart needed")) {
		p.w.count("restarts that a node asked for")
		p.w.running.Go(func() { shutDown(p, 0) })
	}
	return len(line), nil
}

// outlast waits until a fault has ended, or the process, or ctx.
func (p *process) outlast(ctx context.Context, fault *atomic.Int32) {
	for fault.Load() > 0 && !p.dead() && ctx.Err() == nil {
		sleep(p.ctx, 100*ms)
	}
}

// processClock makes commit rounds take time, and holds them and the timers while the process is paused.
type processClock struct {
	clock.Clock
	p *process
}

func (c processClock) BeforeRound() {
	sleep(c.p.ctx, 1+c.p.w.upTo(8*ms+time.Duration(c.p.slow.Load())*lockTime))
	c.p.outlast(c.p.ctx, &c.p.paused)
}

func (c processClock) AfterFunc(d time.Duration, fn func()) clock.Timer {
	return c.Clock.AfterFunc(d, func() {
		c.p.outlast(c.p.ctx, &c.p.paused)
		fn()
	})
}

// metadata keeps a process from the cluster's metadata while it is cut off, and after its death.
func (p *process) metadata() meta.MetadataStore {
	return metahook.Store{MetadataStore: p.w.meta,
		Before: func(ctx context.Context, call metahook.Call) error {
			if call == metahook.Snapshot || call == metahook.Watch {
				return nil
			}
			if p.outlast(ctx, &p.cutOff); p.dead() {
				return meta.ErrClosed
			}
			return ctx.Err()
		},
		Deliver: func(ctx context.Context) error {
			p.outlast(ctx, &p.cutOff)
			return nil
		}}
}

// client is the own client of a process.
type client struct {
	front.Caller
	p *process
}

// connect returns the client of a random node; false: that node does not serve.
func (w *world) connect() (client, bool) { return w.machines[w.intN(len(w.machines))].connect() }

func (m *machine) connect() (client, bool) {
	if p := m.current(); p != nil && !p.dead() {
		if s := p.server.Load(); s != nil {
			return client{s.Front().As(front.Owner), p}, true
		}
	}
	return client{}, false
}

// call runs fn for as long as a client waits.
func (p *process) call(fn func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	if err := fn(ctx); !p.dead() {
		return err
	}
	return net.ErrClosed
}
