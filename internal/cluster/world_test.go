package cluster

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/peer/peertest"
	"sekali/internal/testkit/metahook"
	"sekali/internal/vfs"
	"sekali/meta"
)

func openStore(t *testing.T) meta.MetadataStore {
	store, closer, err := meta.Open("/", vfs.NewMem(), clock.Real())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = closer.Close() })
	return store
}

// world is three agents with one metadata store and a network in memory, inside a synctest bubble.
type world struct {
	t      *testing.T
	store  meta.MetadataStore
	net    *peertest.Network
	nodes  map[int32]*process
	starts int
	timers Timers

	metaLeader, metaMoves atomic.Int32
}

// process is one start of a node, with its own way to the metadata store.
type process struct {
	*Agent
	meta.MetadataStore
	latest atomic.Pointer[View]
	fatal  chan error
	end    func()

	cutOff atomic.Bool  // calls hang and the view stands still
	hidden atomic.Bool  // transactions happen, but their outcome is unknown
	flush  atomic.Int64 // how long one takes
	frozen atomic.Bool  // flushes hang
	full   atomic.Bool  // the disk
	nearly atomic.Bool  // it is nearly full
}

const storeLatency = 5 * time.Millisecond

func (p *process) pass(ctx context.Context, latency time.Duration) error {
	for clock.SleepUnless(clock.Real(), latency, ctx.Done()) && p.cutOff.Load() {
		latency = 50 * time.Millisecond
	}
	return ctx.Err()
}

func (p *process) flushOnce() {
	time.Sleep(time.Duration(p.flush.Load()))
	for p.frozen.Load() && p.ctx.Err() == nil {
		time.Sleep(50 * time.Millisecond)
	}
}

func (p *process) beforeCall(ctx context.Context, call metahook.Call) error {
	err := p.pass(ctx, storeLatency)
	if err != nil && call == metahook.Txn {
		return fmt.Errorf("%w: %w", meta.ErrUnknown, err)
	}
	return err
}

// inWorld runs a test with three live nodes, of which node 1 is the controller.
func inWorld(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, store: openStore(t), net: peertest.New(clock.Real()), nodes: map[int32]*process{}}
		defer w.net.Close()
		w.start(1, "old")
		w.sleep(time.Second)
		equal(t, "live without a majority", w.view().Live(1), false)
		w.start(2, "old", func(p *process) { p.cutOff.Store(true) })
		w.sleep(time.Second)
		w.nodes[2].cutOff.Store(false)
		w.sleep(time.Second)
		w.start(3, "old")
		w.sleep(time.Second)
		w.wantLive(1, 2, 3)
		equal(t, "controller", w.view().Controller(), 1)
		test(w)
	})
}

func (w *world) start(id int32, directory string, before ...func(*process)) *process {
	w.starts++
	p := &process{fatal: make(chan error, 1)}
	p.MetadataStore = metahook.Store{MetadataStore: w.store, Before: p.beforeCall, HideOutcome: p.hidden.Load}
	net := w.net.Start(id)
	p.Agent = NewAgent(Config{ID: id, Nodes: 3, Directory: directory, Incarnation: fmt.Sprint(w.starts), Meta: p,
		Net: net, Clock: clock.Real(), View: p.latest.Load, Timers: w.timers, Fatal: func(err error) { p.fatal <- err },
		Flush: p.flushOnce, Full: p.full.Load, NearlyFull: p.nearly.Load,
		Voters:     func() []int32 { return []int32{1, 2, 3} },
		MetaLeader: func() int32 { return max(w.metaLeader.Load(), 1) },
		MoveMetaLeader: func(_ context.Context, to int32) error {
			w.metaMoves.Add(1)
			w.metaLeader.Store(to)
			return nil
		}})
	ctx, cancel := context.WithCancel(context.Background())
	v := w.view()
	p.latest.Store(v)
	changes, err := w.store.Watch(ctx, v.rev)
	w.check(err)
	var watch sync.WaitGroup
	watch.Go(func() {
		for c := range changes {
			if p.pass(ctx, time.Millisecond) == nil {
				v = v.Next(v.state.With(c), c)
				p.latest.Store(v)
				p.Wake()
			}
		}
	})
	p.end = func() {
		p.Close()
		cancel()
		watch.Wait()
	}
	w.t.Cleanup(p.end)
	for _, fn := range before {
		fn(p)
	}
	p.Start(nil)
	net.Listen(peer.Handler{Up: func(int32) {}, Broke: p.Broke,
		Message: func(from int32, m peer.Message) { p.Heartbeat(from, m.(*peer.Heartbeat)) }})
	w.nodes[id] = p
	return p
}

func (w *world) kill(id int32) {
	w.nodes[id].end()
	w.net.Kill(id)
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// view is the truth.
func (w *world) view() *View {
	state, rev, err := w.store.Snapshot(context.Background())
	w.check(err)
	return NewView(state, rev)
}

func (w *world) write(ops ...meta.Op) {
	_, err := w.store.Txn(context.Background(), nil, ops)
	w.check(err)
	w.sleep(50 * time.Millisecond)
}

func (w *world) create(name string, count int32) {
	ops, err := w.nodes[2].PlaceAll(context.Background(), []Placement{{Name: name, ID: idOf(name), Count: count}})
	w.check(err)
	w.write(append(ops, topicOp(name, idOf(name), count, "active"))...)
}

func (w *world) wantLive(ids ...int32) {
	w.t.Helper()
	var live []int32
	for _, n := range w.view().Nodes() {
		if n.Live {
			live = append(live, n.ID)
		}
	}
	equal(w.t, "live nodes", live, ids)
}

// admit does what leaders do when a node has caught up.
func (w *world) admit(id int32) {
	w.sleep(50 * time.Millisecond) // a leader drops a proposal whose node epoch is not yet in its view
	v := w.view()
	for p := range v.Partitions() {
		w.nodes[p.Leader].ProposeISR(Proposal{TP: p.TP, Rev: p.Rev, ISR: including(p.ISR, id),
			Epochs: map[int32]int64{id: v.Node(id).Epoch}})
	}
	w.sleep(time.Second)
}

func (w *world) total(count func(Stats) int64) (sum int64) {
	for _, p := range w.nodes {
		sum += count(p.Stats())
	}
	return sum
}

func (w *world) fences() int64 { return w.total(func(s Stats) int64 { return s.Fences }) }
