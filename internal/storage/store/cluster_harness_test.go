package store

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sekali/batch"
	"sekali/internal/base/buf"
	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/testkit/metahook"
	"sekali/internal/vfs"
	"sekali/meta"
)

// trio is three stores, each on its own disk, that share one metadata store. It runs in a bubble.
type trio struct {
	t     *testing.T
	clk   clock.Clock
	meta  meta.MetadataStore
	nodes [4]*peerNode // by id
}

// peerNode is one node of a trio over all its starts.
type peerNode struct {
	w      *trio
	id     int32
	fs     *vfs.Mem
	link   *link
	s      *Store
	closer []io.Closer
	shared *plog.Shared

	mu       sync.Mutex
	state    *meta.State // as prepared
	replayed *meta.State // the changes given to Prepare, applied in turn
	changed  []TP
	notices  []Notice
}

// link is a node's way to the metadata store, with faults.
type link struct {
	meta.MetadataStore
	cut     atomic.Bool  // calls hang
	gap     atomic.Bool  // the next watch finds its changes compacted
	failing atomic.Int32 // so many watches fail
	unsure  atomic.Int32 // so many transactions happen but end with an unknown outcome
	before  atomic.Pointer[func()]
	unwatch atomic.Pointer[context.CancelFunc]
}

func newLink(m meta.MetadataStore) *link {
	l := &link{}
	l.MetadataStore = metahook.Store{MetadataStore: m, Before: l.reach,
		HideOutcome: func() bool { return l.unsure.Load() > 0 && l.unsure.Add(-1) >= 0 }}
	return l
}

func (l *link) reach(ctx context.Context, call metahook.Call) error {
	switch call {
	case metahook.Watch:
		return nil
	case metahook.Txn:
		if fn := l.before.Swap(nil); fn != nil {
			(*fn)()
		}
	}
	if l.cut.Load() {
		<-ctx.Done()
	}
	return ctx.Err()
}

func (l *link) Watch(ctx context.Context, after meta.Rev) (<-chan meta.Change, error) {
	if l.failing.Load() > 0 {
		l.failing.Add(-1)
		return nil, io.ErrUnexpectedEOF
	}
	if l.gap.Swap(false) {
		return nil, meta.ErrCompacted
	}
	ctx, cancel := context.WithCancel(ctx)
	l.unwatch.Store(&cancel)
	return l.MetadataStore.Watch(ctx, after)
}

// inTrio runs fn with three nodes that have started.
func inTrio(t *testing.T, fn func(t *testing.T, w *trio)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newTrio(t)
		for _, n := range w.all() {
			n.start()
		}
		fn(t, w)
	})
}

func newTrio(t *testing.T) *trio {
	w, fs := &trio{t: t, clk: clock.Real()}, vfs.NewMem()
	ok(t, fs.MkdirAll("/meta", 0o755))
	m, closer, err := meta.Open("/meta", fs, w.clk)
	ok(t, err)
	w.meta = m
	for id := int32(1); id <= 3; id++ {
		w.nodes[id] = &peerNode{w: w, id: id, fs: vfs.NewMem(), link: newLink(m)}
	}
	t.Cleanup(func() {
		for _, n := range w.all() {
			n.stop()
		}
		ok(t, closer.Close())
	})
	return w
}

func ok(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (w *trio) all() []*peerNode { return w.nodes[1:] }

func placeKey(id TopicID, n int32) string { return fmt.Sprintf("part/%s/%d", id, n) }

// placeAll gives every partition the nodes of its assignment, or all three.
func placeAll(_ context.Context, in []Placement, _ []meta.Cond, _ bool) (_ []meta.Cond, ops []meta.Op, _ error) {
	for _, p := range in {
		for i := range p.Count {
			nodes := []byte{1, 2, 3}
			if p.Assignment != nil {
				nodes = nil
				for _, id := range p.Assignment[i] {
					nodes = append(nodes, byte(id))
				}
			}
			ops = append(ops, meta.Op{Key: placeKey(p.ID, p.First+i), Value: nodes})
		}
	}
	return nil, ops, nil
}

func (n *peerNode) config(fs vfs.FS) Config {
	locked := func(fn func()) {
		n.mu.Lock()
		defer n.mu.Unlock()
		fn()
	}
	n.replayed, n.changed, n.notices = &meta.State{}, nil, nil
	return Config{Dir: dataDir, FS: fs, Clock: n.w.clk, NodeID: n.id, Meta: n.link, Syncers: 1, RecoveryThreads: 1,
		NoZeros: true, Notice: func(x Notice) { locked(func() { n.notices = append(n.notices, x) }) },
		Cluster: &Cluster{
			Prepare: func(state *meta.State, c meta.Change) {
				locked(func() { n.state, n.replayed = state, n.replayed.With(c) })
			},
			Hosts: func(tp TP) bool {
				it, _ := n.state.Get(placeKey(tp.ID, tp.Partition))
				return slices.Contains(it.Value, byte(n.id))
			},
			Removed: func(tp TP) bool {
				it, known := n.state.Get(placeKey(tp.ID, tp.Partition))
				return known && !slices.Contains(it.Value, byte(n.id))
			},
			Applied: func() {},
			Changed: func(tps []TP) { locked(func() { n.changed = append(n.changed, tps...) }) },
			Place:   placeAll,
		}}
}

func (n *peerNode) open(c Config) error {
	lock, err := Lock(c)
	if err != nil {
		return err
	}
	n.closer = []io.Closer{lock}
	if n.shared, err = plog.NewShared(1<<20, 16, buf.New(16<<20)); err == nil {
		c.Shared = n.shared
		n.s, err = Open(c)
	}
	if err != nil {
		n.stop()
	}
	return err
}

func (n *peerNode) start() {
	n.w.t.Helper()
	ok(n.w.t, n.open(n.config(n.fs)))
}

// stop closes the store; a lost copy makes that an error, which is no news.
func (n *peerNode) stop() {
	if n.s != nil {
		_ = n.s.Close(context.Background())
	}
	if n.shared != nil {
		n.shared.Close()
	}
	for _, c := range n.closer {
		_ = c.Close()
	}
	n.s, n.shared, n.closer = nil, nil, nil
}

func (n *peerNode) tick(seconds int) {
	for range seconds {
		time.Sleep(time.Second)
		n.s.Tick()
		synctest.Wait()
	}
}

func (n *peerNode) create(name string, partitions int32) *Topic {
	n.w.t.Helper()
	topics, err := n.s.CreateTopics(NewTopic{Name: name, Partitions: partitions, Internal: IsInternalName(name)})
	ok(n.w.t, err)
	synctest.Wait()
	return topics[0]
}

// remove deletes a topic and frees its name as the controller does.
func (n *peerNode) remove(topic *Topic) {
	n.w.t.Helper()
	ok(n.w.t, n.s.BeginDelete(topic.ID))
	state, _ := n.s.State()
	cond, ops, deleting := freeTopic(state, topic.Name)
	out, err := n.w.meta.Txn(context.Background(), []meta.Cond{cond}, ops)
	if err != nil || !deleting || !out.Applied {
		n.w.t.Fatalf("freeing the name: %v, %+v, %v", deleting, out, err)
	}
	synctest.Wait()
}

func (n *peerNode) log(topic string, partition int32) *plog.Log {
	n.w.t.Helper()
	l, err := n.s.Partition(TP{Topic: topic, Partition: partition})
	ok(n.w.t, err)
	return l
}

// write has the node lead partition 0 in an epoch and flush one batch of producer 7 for each value; it commits up to
// high.
func (n *peerNode) write(topic string, epoch int32, high int64, values ...string) *plog.Log {
	n.w.t.Helper()
	l := n.log(topic, 0)
	_, err := l.Lead(epoch)
	ok(n.w.t, err)
	for _, value := range values {
		_, err := appendAt(l, epoch, int32(l.Offsets().End), value)
		ok(n.w.t, err)
	}
	synctest.Wait()
	l.Commit(epoch, high)
	return l
}

func (n *peerNode) lost() (names []string) {
	for _, c := range n.s.Lost() {
		names = append(names, fmt.Sprint(c.TP, " ", c.Missing))
	}
	return names
}

// dirs lists the partition directories, those that were moved away by their suffix.
func (n *peerNode) dirs() (out []string) {
	names, err := n.fs.ReadDir(dataDir)
	ok(n.w.t, err)
	for _, name := range names {
		if tp, moved, is := ParseDir(name); is {
			out = append(out, tp.String()+moved)
		}
	}
	return out
}

func same[T comparable](t testing.TB, what string, got []T, want ...T) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

func appendAt(l *plog.Log, epoch, seq int32, value string) (plog.AppendOut, error) {
	v := oneBatch(7, seq, value)
	checked, err := v.Validate(batch.Limits{Deep: true})
	if err != nil {
		return plog.AppendOut{}, err
	}
	return l.Append(plog.AppendIn{Batch: v, Checked: checked, Version: 9, Epoch: epoch})
}

// freeTopic is how the controller frees the name of a topic in deletion; false if state has no such topic.
func freeTopic(state *meta.State, name string) (meta.Cond, []meta.Op, bool) {
	it, _ := state.Get(topicPrefix + name)
	if rec, err := decodeRecord(it); err != nil || rec.State != stateDeleting {
		return meta.Cond{}, nil, false
	}
	return asRead(state, it.Key), []meta.Op{{Key: it.Key}, {Key: configPrefix + name}}, true
}
