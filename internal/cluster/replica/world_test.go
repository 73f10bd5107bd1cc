package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sekali/batch"
	"sekali/internal/base/buf"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/peer/peertest"
	"sekali/internal/cluster/receipts"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/metahook"
	"sekali/internal/vfs"
	"sekali/meta"
)

const (
	dataDir = "/data"
	ms      = time.Millisecond
)

func ok(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T any](t testing.TB, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%s: %+v, want %+v", what, got, want)
	}
}

// world is three nodes, each with a real store, agent and manager, inside a synctest bubble. Its topic "pay" has the
// replicas 1, 2 and 3, in this order.
type world struct {
	t     *testing.T
	meta  meta.MetadataStore
	net   *peertest.Network
	disks [4]*vfs.Mem
	nodes [4]*node // by id; nil while stopped
	tune  func(*Config)
	heals bool // tune gives the nodes a heal.Service
	tp    TP

	resumeAfter [4]time.Duration // by id, for the next starts

	missing map[int32]time.Duration // likewise, for all

	lastView atomic.Pointer[cluster.View] // tests poll far more often than the metadata changes

	starts    int
	receipts  [4]*receipts.Book
	proposals gate
	mu        sync.Mutex
	acked     map[TP]map[int64]string
}

// gate puts calls off while it is shut.
type gate struct {
	mu   sync.Mutex
	shut bool
	held []func()
}

func (g *gate) pass(fn func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.shut {
		g.held = append(g.held, fn)
	} else {
		fn()
	}
}

func (g *gate) set(shut bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.shut = shut; !shut {
		for _, fn := range g.held {
			fn()
		}
		g.held = nil
	}
}

// node is one start of a node.
type node struct {
	*cluster.Agent
	w     *world
	id    int32
	fs    *vfs.Injector
	store *store.Store
	m     *Manager
	end   func()

	next     *cluster.View
	prepared atomic.Pointer[cluster.View] // next, for other goroutines
	view     atomic.Pointer[cluster.View]
	joined   atomic.Bool
	inbound  gate        // replication messages; heartbeats pass
	cutOff   atomic.Bool // from the metadata store
	noTicks  atomic.Bool // housekeeping would wait on a mutex for a slow flush, and the bubble's clock with it

	mu     sync.Mutex
	events []Event
}

func (n *node) ProposeISR(p cluster.Proposal) { n.w.proposals.pass(func() { n.Agent.ProposeISR(p) }) }

// metadata is a node's way to the metadata store.
func (n *node) metadata() meta.MetadataStore {
	reach := func(ctx context.Context) error {
		for pause := ms; clock.SleepUnless(clock.Real(), pause, ctx.Done()) && n.cutOff.Load(); {
			pause = 50 * ms
		}
		return ctx.Err()
	}
	return metahook.Store{MetadataStore: n.w.meta, Deliver: reach,
		Before: func(ctx context.Context, call metahook.Call) error {
			switch {
			case call == metahook.Barrier:
				return reach(ctx)
			case call == metahook.Txn && reach(ctx) != nil:
				return errors.Join(meta.ErrUnknown, ctx.Err())
			}
			return nil
		}}
}

// inWorld runs a test, and checks at its end that all replicas agree and hold what was acknowledged.
func inWorld(t *testing.T, test func(*testing.T, *world), tune ...func(*Config)) {
	synctest.Test(t, func(t *testing.T) {
		shared, closer, err := meta.Open("/", vfs.NewMem(), clock.Real())
		ok(t, err)
		w := &world{t: t, meta: shared, net: peertest.New(clock.Real()), acked: map[TP]map[int64]string{}}
		w.tune = func(c *Config) {
			for _, fn := range tune {
				fn(c)
			}
		}
		defer func() {
			for id := range int32(4) {
				w.kill(id)
			}
			w.net.Close()
			ok(t, closer.Close())
		}()
		for id := int32(1); id <= 3; id++ {
			w.disks[id] = vfs.NewMem()
			w.start(id)
		}
		w.until("all are live", 5*time.Second, func() bool { return w.view().Census().LiveNodes == 3 })
		w.tp = w.create("pay", 1, nil)[0]
		test(t, w)
		w.converge()
	})
}

func (n *node) storeConfig(shared *plog.Shared) store.Config {
	whenJoined := func(fn func()) {
		if n.joined.Load() {
			fn()
		}
	}
	heals := n.w.heals
	return store.Config{
		Dir: dataDir, FS: n.fs, Clock: clock.Real(), NodeID: n.id, Meta: n.metadata(), Shared: shared,
		Syncers: 1, RecoveryThreads: 1, NoZeros: true, Clean: store.CleanConfig{Bytes: 1 << 20},
		Cluster: &store.Cluster{
			Prepare: func(state *meta.State, c meta.Change) {
				n.next = n.next.Next(state, c)
				n.prepared.Store(n.next)
			},
			Hosts:   func(tp store.TP) bool { return n.next.Hosts(n.id, TP{Topic: tp.ID, Partition: tp.Partition}) },
			Removed: func(tp store.TP) bool { return n.next.Removed(n.id, TP{Topic: tp.ID, Partition: tp.Partition}) },
			Spared:  func(tp store.TP) bool { return n.next.Spared(n.id, TP{Topic: tp.ID, Partition: tp.Partition}) },
			Shares: func(tp store.TP) bool {
				return heals && n.prepared.Load().Shares(n.id, TP{Topic: tp.ID, Partition: tp.Partition})
			},
			Applied: func() {
				n.view.Store(n.next)
				whenJoined(func() { n.Wake(); n.m.Wake() })
			},
			Changed: func(tps []store.TP) { whenJoined(func() { n.m.Changed(tps) }) },
			Place: func(ctx context.Context, in []store.Placement, _ []meta.Cond, _ bool) ([]meta.Cond, []meta.Op, error) {
				p := in[0]
				ops, err := n.PlaceAll(ctx, []cluster.Placement{
					{Name: p.Topic, ID: p.ID, Count: p.Count, Assignment: p.Assignment, MinISR: int(p.MinISR)},
				})
				return nil, ops, err
			},
		},
	}
}

func (w *world) start(id int32, before ...func(*node)) *node {
	w.t.Helper()
	w.starts++
	w.receipts[id] = w.receipts[id].Clone()
	n := &node{w: w, id: id, fs: vfs.Inject(w.disks[id])}
	n.fs.SetSleep(time.Sleep)
	for _, prepare := range before { // a running node may fetch at any moment
		prepare(n)
	}
	shared, err := plog.NewShared(1<<20, 16, buf.New(16<<20))
	ok(w.t, err)
	c := n.storeConfig(shared)
	lock, err := store.Lock(c)
	ok(w.t, err)
	n.store, err = store.Open(c)
	ok(w.t, err)
	identity, err := store.ReadIdentity(c.FS, c.Dir)
	ok(w.t, err)
	net, log := w.net.Start(id), slog.New(slog.NewTextHandler(w.t.Output(), nil)).With("on", id)
	n.Agent = cluster.NewAgent(cluster.Config{
		ID: id, Nodes: 3, Directory: identity.DirectoryID, Incarnation: fmt.Sprint(w.starts), Meta: c.Meta, Net: net,
		Clock: c.Clock, Log: log, View: n.view.Load, Fatal: func(err error) { w.t.Error(err) },
		Boot: w.receipts[id].ID(), ResumeAfter: w.resumeAfter[id], Missing: w.missing,
		Flush: func() {}, // a node takes over from a hanging disk only once it has timed its own
	})
	cfg := Config{ID: id, Store: n.store, Agent: n, Net: net, Clock: c.Clock, Log: log, View: n.view.Load}
	cfg.Receipts = w.receipts[id]
	cfg.Leadership = func(events []Event) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.events = append(n.events, events...)
	}
	w.tune(&cfg)
	w.heals = cfg.Heal != nil
	n.m = New(cfg)
	n.joined.Store(true)
	n.Start(nil)
	n.m.Start()
	n.listen(net)
	n.housekeep(lock, shared)
	w.nodes[id] = n
	return n
}

func (n *node) listen(net peer.Net) {
	net.Listen(n.withHealer(peer.Handler{
		Up: func(id int32) { n.inbound.pass(func() { n.m.Up(id) }) },
		Broke: func(id int32, gone bool) {
			n.Broke(id, gone)
			n.inbound.pass(func() { n.m.Broke(id, gone) })
		},
		Message: func(from int32, m peer.Message) {
			if r, is := m.(*peer.Replication); is {
				n.inbound.pass(func() { n.m.Receive(from, r) })
			} else {
				n.Heartbeat(from, m.(*peer.Heartbeat))
			}
		},
	}))
}

func (n *node) housekeep(lock io.Closer, shared *plog.Shared) {
	stop := make(chan struct{})
	var ticks sync.WaitGroup
	ticks.Go(func() {
		for clock.SleepUnless(clock.Real(), time.Second, stop) {
			if !n.noTicks.Load() {
				n.store.Tick()
			}
		}
	})
	n.end = func() { // on a dead disk, which fails all of it
		close(stop)
		ticks.Wait()
		n.m.Close()
		if h := n.m.cfg.Heal; h != nil {
			h.Close()
		}
		n.Close()
		_ = n.store.Close(context.Background())
		_ = lock.Close()
		shared.Close()
	}
}

// kill ends a node's process; with a plan its machine loses power too.
func (w *world) kill(id int32, plan ...vfs.CrashPlan) {
	n := w.nodes[id]
	if n == nil {
		return
	}
	n.Close()
	w.net.Kill(id)
	if len(plan) > 0 {
		w.disks[id] = w.disks[id].Crash(plan[0])
	} else {
		w.disks[id] = w.disks[id].Kill()
	}
	n.end()
	w.nodes[id] = nil
}

// isolate cuts a node from the others and from the metadata store, as a pause does too.
func (w *world) isolate(id int32) {
	w.nodes[id].cutOff.Store(true)
	w.net.Isolate(id)
}

func (w *world) heal() {
	w.net.HealAll()
	w.net.Filter(nil)
	w.proposals.set(false)
	for _, n := range w.nodes {
		if n != nil {
			n.cutOff.Store(false)
			n.inbound.set(false)
			n.fs.Clear()
		}
	}
}

func (w *world) sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// until waits for a condition, and returns how long that took.
func (w *world) until(what string, limit time.Duration, reached func() bool) time.Duration {
	w.t.Helper()
	began := time.Now()
	for synctest.Wait(); !reached(); w.sleep(max(time.Since(began)/16, ms)) {
		if time.Since(began) > limit {
			w.t.Fatalf("not within %v: %s; the key is %+v", limit, what, w.key())
		}
	}
	return time.Since(began)
}

// view is the truth.
func (w *world) view() *cluster.View {
	state, rev, err := w.meta.Snapshot(context.Background())
	ok(w.t, err)

	view := w.lastView.Load()
	if view == nil || view.Rev() != rev {
		view = cluster.NewView(state, rev)
		w.lastView.Store(view)
	}
	return view
}

func (w *world) key() *cluster.Partition { return w.view().Partition(w.tp) }

func (w *world) create(name string, count int32, settings map[string]string) (tps []TP) {
	assignment := slices.Repeat([][]int32{{1, 2, 3}}, int(count))
	config, err := store.ParseTopic(settings, w.nodes[1].store.Defaults())
	ok(w.t, err)
	topics, err := w.nodes[1].store.CreateTopics(
		store.NewTopic{Name: name, Partitions: count, Assignment: assignment, Config: config})
	ok(w.t, err)
	for i := range count {
		tps = append(tps, TP{Topic: topics[0].ID, Partition: i})
	}
	w.sleep(50 * ms)
	return tps
}

// awaitLeader waits until a node serves as the leader of the latest epoch.
func (w *world) awaitLeader(id int32) time.Duration {
	w.t.Helper()
	return w.until(fmt.Sprint("node ", id, " leads"), 10*time.Second, func() bool {
		l := w.nodes[id].m.Leader(w.tp)
		return l != nil && l.Epoch == w.key().LeaderEpoch
	})
}

func (w *world) awaitISR(ids ...int32) time.Duration {
	w.t.Helper()
	took := w.until(fmt.Sprint("the ISR is ", ids), 2*time.Minute, func() bool { return slices.Equal(w.key().ISR, ids) })
	w.sleep(10 * ms)
	return took
}

// moveTo has leaders resign until a node leads.
func (w *world) moveTo(id int32) {
	w.t.Helper()
	w.proposals.set(true) // one that has resigned stays out of the ISR meanwhile
	for range 2 {
		if key := w.key(); key.Leader != id {
			w.nodes[key.Leader].Resign(w.tp, key.LeaderEpoch, cluster.Unable, nil)
			w.sleep(10 * ms)
		}
	}
	w.proposals.set(false)
	w.awaitLeader(id)
}

// receipt is the outcome of an append at acks=all.
type receipt struct {
	offset int64
	done   chan struct{}
	err    error
}

func (r *receipt) pending() bool {
	select {
	case <-r.done:
		return false
	default:
		return true
	}
}

func records(pid int64, seq int32, attrs batch.Attrs, values ...string) batch.View {
	b := batch.Builder{BaseTime: time.Now().UnixMilli()}
	for _, v := range values {
		b.Add(batch.Record{Key: []byte(v), Value: []byte(v)})
	}
	if pid < 0 {
		return b.Done(attrs, -1, -1, -1)
	}
	return b.Done(attrs, pid, 0, seq)
}

// append writes a batch on a node that takes itself for the leader.
func (w *world) append(id int32, tp TP, v batch.View) *receipt {
	w.t.Helper()
	l := w.nodes[id].m.Leader(tp)
	if l == nil {
		w.t.Fatalf("node %d does not lead; the key is %+v", id, w.view().Partition(tp))
	}
	checked, err := v.Validate(batch.Limits{Deep: true})
	ok(w.t, err)
	in := plog.AppendIn{Batch: v, Checked: checked, Version: 9, Epoch: l.Epoch}
	out, err := l.Log.Append(in)
	if rejected, is := errors.AsType[*plog.RejectError](err); is {
		in.Guard = rejected.Decision.Guard // of a transaction's first batch
		out, err = l.Log.Append(in)
	}
	r := &receipt{offset: out.Base, done: make(chan struct{}), err: err}
	if err != nil {
		close(r.done)
		return r
	}
	content := string(v[batch.HeaderLen:])
	l.Log.AfterCommitted(out.Epoch, out.Until, &plog.Waiter{Fn: func(err error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		if r.err = err; err == nil {
			if w.acked[tp] == nil {
				w.acked[tp] = map[int64]string{}
			}
			if earlier, twice := w.acked[tp][out.Base]; twice && earlier != content {
				w.t.Errorf("offset %d was acknowledged for two batches", out.Base)
			}
			w.acked[tp][out.Base] = content
		}
		close(r.done)
	}})
	return r
}

func (w *world) send(id int32, values ...string) *receipt {
	w.t.Helper()
	return w.append(id, w.tp, records(-1, 0, 0, values...))
}

// await returns how long a receipt took, which must end with the given error.
func (w *world) await(r *receipt, want error) time.Duration {
	w.t.Helper()
	began := time.Now()
	select {
	case <-r.done:
	case <-time.After(time.Minute):
		w.t.Fatalf("no response for offset %d; the key is %+v", r.offset, w.key())
	}
	if !errors.Is(r.err, want) {
		w.t.Fatalf("offset %d: %v, want %v", r.offset, r.err, want)
	}
	return time.Since(began)
}

// produce writes one batch for each value, and waits for each.
func (w *world) produce(id int32, values ...string) {
	w.t.Helper()
	for _, v := range values {
		w.await(w.send(id, v), nil)
	}
}

func (w *world) log(id int32, tp TP) *plog.Log {
	w.t.Helper()
	n := w.nodes[id]
	l, err := n.store.Partition(store.TP{Topic: n.view.Load().TopicByID(tp.Topic).Name, Partition: tp.Partition})
	ok(w.t, err)
	return l
}

// batches returns what a node has committed.
func (w *world) batches(id int32, tp TP) (all []batch.View) {
	w.t.Helper()
	l := w.log(id, tp)
	for from := l.Offsets().Start; from < l.Offsets().High; from = all[len(all)-1].LastOffset() + 1 {
		var f plog.Fetch
		ok(w.t, l.Read(plog.ReadIn{From: from, BytesMax: 1 << 30, AtLeast1: true}, &f))
		for raw := bytes.Join(f.Parts, nil); len(raw) > 0; {
			v, rest, err := batch.Next(raw)
			ok(w.t, err)
			all, raw = append(all, v), rest
		}
		f.Release()
	}
	return all
}

// refill heals everything, and waits for full ISRs.
func (w *world) refill() {
	w.t.Helper()
	w.heal()
	for id := int32(1); id <= 3; id++ {
		if w.nodes[id] == nil {
			w.start(id)
		}
	}
	w.sleep(3 * time.Second) // the view takes in the faults so far
	w.until("all partitions are led and fully replicated", 3*time.Minute, func() bool {
		c := w.view().Census()
		return c.Offline == 0 && c.UnderReplicated == 0 && c.LiveNodes == 3
	})
	w.sleep(time.Second)
}

// converge is refill, after which dense replicas must be equal and hold all that was acknowledged.
func (w *world) converge() {
	w.t.Helper()
	w.refill()
	for key := range w.view().Partitions() {
		leader := w.log(key.Leader, key.TP)
		at, want := leader.Offsets(), w.batches(key.Leader, key.TP)
		equal(w.t, "the leader's high watermark", at.High, at.End)
		for _, id := range key.Replicas {
			equal(w.t, fmt.Sprint("offsets of node ", id), w.log(id, key.TP).Offsets(), at)
			dense := max(leader.DenseFrom(), w.log(id, key.TP).DenseFrom()) == at.Start
			if dense && !reflect.DeepEqual(w.batches(id, key.TP), want) {
				w.t.Fatalf("node %d has other batches than its leader", id)
			}
		}
		for offset, content := range w.acked[key.TP] {
			if offset >= leader.DenseFrom() && !slices.ContainsFunc(want, func(v batch.View) bool {
				return v.BaseOffset() == offset && string(v[batch.HeaderLen:]) == content
			}) {
				w.t.Fatalf("the batch acknowledged at offset %d is gone", offset)
			}
		}
	}
	for _, n := range w.nodes[1:] {
		unacked := make(chan [lanes]int64, 2)
		n.m.call(func() {
			for _, k := range n.m.links {
				unacked <- k.unacked
			}
			close(unacked)
		})
		for bytes := range unacked {
			equal(w.t, "bytes in the windows", bytes, [lanes]int64{})
		}
	}
}

// total adds up a counter of the running nodes.
func (w *world) total(of func(Stats) int64) (sum int64) {
	for _, n := range w.nodes {
		if n != nil {
			sum += of(n.m.Stats())
		}
	}
	return sum
}

// call begins a Confirm or an AfterStart.
func call(begin func(done func(error))) *receipt {
	r := &receipt{done: make(chan struct{})}
	begin(func(err error) {
		r.err = err
		close(r.done)
	})
	return r
}

func (w *world) confirm(id int32) *receipt {
	m := w.nodes[id].m
	return call(func(done func(error)) { m.Confirm(w.tp, m.Leader(w.tp).Epoch, done) })
}

// deleteBefore is DeleteRecords.
func (w *world) deleteBefore(id int32, offset int64) *receipt {
	m := w.nodes[id].m
	l := m.Leader(w.tp)
	ok(w.t, l.Log.DeleteBefore(offset))
	return call(func(done func(error)) { m.AfterStart(w.tp, l.Epoch, offset, done) })
}
