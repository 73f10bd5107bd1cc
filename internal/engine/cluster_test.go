package engine

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sekali/batch"
	"sekali/internal/base/buf"
	"sekali/internal/clock"
	"sekali/internal/group"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/metahook"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
	"sekali/meta"

	"github.com/twmb/franz-go/pkg/kerr"
)

// replicaNode is a cluster node with one group shard. The test plays the part of replication: it gives the log its
// roles, copies batches and moves the high watermark.
type replicaNode struct {
	t     *testing.T
	fs    *vfs.Mem
	meta  meta.MetadataStore
	cut   atomic.Bool
	s     *store.Store
	e     *Engine
	stop  func()
	epoch int32

	outvoted atomic.Bool // its view names another leader
	mu       sync.Mutex
	gone     []store.TopicID
	faults   []error
}

// reach lets the node's transactions hang while it is cut off.
func (n *replicaNode) reach(ctx context.Context) error {
	if !n.cut.Load() {
		return nil
	}
	<-ctx.Done()
	return ctx.Err()
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// inPair runs fn in a bubble with two nodes that have raced to create the offsets topic, and a topic "orders".
func inPair(t *testing.T, edit func(*group.Config), fn func(t *testing.T, a, b *replicaNode)) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		noError(t, fs.MkdirAll("/meta", 0o755))
		m, closer, err := meta.Open("/meta", fs, clock.Real())
		noError(t, err)
		defer func() { noError(t, closer.Close()) }()
		var nodes []*replicaNode
		for id := range int32(2) {
			n := &replicaNode{t: t, fs: vfs.NewMem()}
			n.meta = metahook.BeforeTxn(m, n.reach)
			n.start(id+1, edit)
			defer func() { n.stop() }()
			nodes = append(nodes, n)
		}
		created := make(chan error)
		for _, n := range slices.Concat(nodes, nodes) {
			go func() { created <- n.e.Ensure(t.Context()) }()
		}
		noError(t, errors.Join(<-created, <-created, <-created, <-created))
		_, err = nodes[0].s.CreateTopics(store.NewTopic{Name: "orders", Partitions: 1})
		noError(t, err)
		synctest.Wait()
		fn(t, nodes[0], nodes[1])
	})
}

func (n *replicaNode) start(id int32, edit func(*group.Config)) {
	shared, err := plog.NewShared(1<<20, 16, buf.New(16<<20))
	noError(n.t, err)
	clk := clock.Real()
	noError(n.t, n.fs.MkdirAll(dataDir, 0o755))
	n.s, err = store.Open(store.Config{Dir: dataDir, FS: n.fs, Clock: clk, NodeID: id, Meta: n.meta, Shared: shared,
		Cluster: &store.Cluster{
			Prepare: func(*meta.State, meta.Change) {}, Applied: func() {}, Changed: func([]store.TP) {},
			Hosts: func(store.TP) bool { return true },
			Place: func(context.Context, []store.Placement, []meta.Cond, bool) ([]meta.Cond, []meta.Op, error) {
				return nil, nil, nil
			},
		}})
	noError(n.t, err)
	c := Config{Store: n.s, Meta: n.meta, FS: n.fs, Clock: clk, OffsetsPartitions: 1, Groups: group.Defaults(),
		Fault: func(_ string, err error) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.faults = append(n.faults, err)
		},
		Cluster: &Cluster{
			Confirm: func(_ store.TP, _ int32, done func(error)) { done(nil) },
			Leads:   func(store.TP, int32) bool { return !n.outvoted.Load() },
			Gone: func(topic [16]byte, _ int32) {
				n.mu.Lock()
				defer n.mu.Unlock()
				n.gone = append(n.gone, topic)
			},
		}}
	if edit != nil {
		edit(&c.Groups)
	}
	n.e = New(c)
	noError(n.t, n.e.Load(n.t.Context()))
	n.stop = func() {
		n.e.Close()
		_ = n.s.Close(context.Background()) // fails after a crash of the disk
		shared.Close()
	}
}

func (n *replicaNode) tp() store.TP {
	return store.TP{Topic: OffsetsTopic, ID: n.s.Catalog().ByName[OffsetsTopic].ID}
}

func (n *replicaNode) log() *plog.Log {
	n.t.Helper()
	l, err := n.s.Partition(n.tp())
	noError(n.t, err)
	return l
}

func (n *replicaNode) lead(epoch int32) {
	n.t.Helper()
	_, err := n.log().Lead(epoch)
	noError(n.t, err)
	n.epoch = epoch
	n.e.Lead(n.tp(), n.log(), epoch)
	synctest.Wait()
}

// follow changes the role of the log; the engine is not informed.
func (n *replicaNode) follow(epoch int32) {
	n.t.Helper()
	noError(n.t, n.log().Follow(epoch))
	n.epoch = epoch
	synctest.Wait()
}

// pass lets time pass, with the engine's ticks.
func (n *replicaNode) pass(d time.Duration) {
	for ; d > 0; d -= 100 * time.Millisecond {
		time.Sleep(100 * time.Millisecond)
		n.e.Tick()
		synctest.Wait()
	}
}

// commitAll moves the high watermark to the end.
func (n *replicaNode) commitAll() {
	n.pass(100 * time.Millisecond)
	n.log().Commit(n.epoch, math.MaxInt64)
	synctest.Wait()
}

// copyFrom appends what the leader has beyond this node's end, uncommitted.
func (n *replicaNode) copyFrom(leader *replicaNode) {
	n.t.Helper()
	var f plog.Fetch
	defer f.Release()
	_, err := leader.log().ReadTail(leader.epoch, n.log().Offsets().End, 1<<20, &f)
	noError(n.t, err)
	for _, part := range f.Parts {
		noError(n.t, n.log().Replicate(n.epoch, part))
	}
	n.pass(100 * time.Millisecond)
}

var ordersTP = group.TP{Topic: "orders"}

// beginCommit sends an OffsetCommit for orders-0.
func (n *replicaNode) beginCommit(id string, offset int64) chan *kerr.Error {
	response := make(chan *kerr.Error, 2)
	n.e.Groups().Commit(group.CommitIn{Member: group.Member{Group: id, Generation: -1}, Version: 9, PID: -1, Epoch: -1,
		RetainMs: -1, TPs: []group.TP{ordersTP}, Offsets: []group.Offset{{Offset: offset}}},
		func(codes []*kerr.Error, _ uint64) { response <- codes[0] })
	synctest.Wait()
	return response
}

func (n *replicaNode) commit(id string, offset int64) {
	n.t.Helper()
	response := n.beginCommit(id, offset)
	n.commitAll()
	if code := <-response; code != nil {
		n.t.Fatalf("commit of %d: %v", offset, code)
	}
}

func (n *replicaNode) wantOffset(id string, offset int64, want *kerr.Error) {
	n.t.Helper()
	var got int64
	response := make(chan *kerr.Error, 1)
	n.e.Groups().Fetch(group.FetchIn{Member: group.Member{Group: id, Generation: -1}, TPs: []group.TP{ordersTP}},
		func(all map[group.TP]group.Fetched, code *kerr.Error) {
			got = all[ordersTP].Offset.Offset
			response <- code
		})
	if code := <-response; code != want || got != offset {
		n.t.Fatalf("offset of %s is %d (%v), want %d (%v)", id, got, code, offset, want)
	}
}

func TestClusterCreatesOnlyTheOffsetsTopic(t *testing.T) {
	inPair(t, nil, func(t *testing.T, a, b *replicaNode) {
		if a.tp() != b.tp() || a.s.Catalog().ByName[TxnTopic] != nil {
			t.Fatalf("offsets topics %v and %v; topics %v", a.tp(), b.tp(), a.s.Catalog().ByName)
		}
		a.wantOffset("g", 0, kerr.NotCoordinator)
	})
}

func TestShardLoadsWhenItsEpochStartIsCommitted(t *testing.T) {
	inPair(t, nil, func(t *testing.T, a, b *replicaNode) {
		a.lead(1)
		b.follow(1)
		a.commit("g", 50)
		b.copyFrom(a) // b never hears that it is committed
		b.lead(2)
		b.pass(time.Second)
		b.wantOffset("g", 0, kerr.CoordinatorLoadInProgress)
		b.commitAll()
		b.wantOffset("g", 50, nil)
		b.e.Resign(b.tp(), 1) // of an earlier epoch
		b.wantOffset("g", 50, nil)
		b.e.Resign(b.tp(), 2)
		b.wantOffset("g", 0, kerr.NotCoordinator)
	})
}

func TestCommitThatOnlyTheOldCoordinatorHadFails(t *testing.T) {
	inPair(t, nil, func(t *testing.T, a, b *replicaNode) {
		a.lead(1)
		b.follow(1)
		a.commit("g", 50)
		b.copyFrom(a)
		response := a.beginCommit("g", 100)
		a.pass(time.Second)
		if len(response) > 0 {
			t.Fatalf("response %v to a commit that is only durable", <-response)
		}
		b.lead(2)
		b.commitAll()
		b.commit("h", 1)
		b.commit("h", 2)
		a.follow(2)
		noError(t, a.log().Truncate(2, 1))
		a.copyFrom(b)
		a.commitAll()
		if code := <-response; code != kerr.NotCoordinator {
			t.Fatalf("response %v", code)
		}

		// Re-elected before the engine has heard of any of this: the old shard neither reads nor writes.
		_, err := a.log().Lead(3)
		noError(t, err)
		a.wantOffset("h", 0, kerr.NotCoordinator)
		if code := <-a.beginCommit("g", 101); code != kerr.NotCoordinator || a.log().Offsets().End != 3 {
			t.Fatalf("commit to the old shard: %v, log %+v", code, a.log().Offsets())
		}
		a.lead(3)
		a.wantOffset("g", 50, nil)
		a.wantOffset("h", 2, nil)
	})
}

func TestShardStopsWhenTheViewNamesAnotherLeader(t *testing.T) {
	inPair(t, nil, func(t *testing.T, a, _ *replicaNode) {
		a.lead(1)
		a.outvoted.Store(true)
		if code := <-a.beginCommit("g", 1); code != kerr.NotCoordinator {
			t.Fatalf("commit: %v", code)
		}
		noError(t, storetest.BeginDelete(a.s, a.s.Catalog().ByName["orders"].ID))
		a.pass(time.Second)
		if len(a.gone) > 0 {
			t.Fatal("reported a topic gone for which its successor may still accept commits")
		}
	})
}

func TestDeletedTopicIsGoneWhenItsTombstonesAreCommitted(t *testing.T) {
	inPair(t, nil, func(t *testing.T, a, b *replicaNode) {
		a.lead(1)
		b.follow(1)
		a.commit("g", 50)
		b.copyFrom(a)
		id := a.s.Catalog().ByName["orders"].ID
		noError(t, storetest.BeginDelete(a.s, id))
		a.pass(time.Second)
		b.pass(time.Second)
		if end := a.log().Offsets().End; end != 2 || len(a.gone) > 0 {
			t.Fatalf("log ends at %d, gone %v; want one tombstone that is not committed", end, a.gone)
		}
		b.lead(2) // without that tombstone
		b.commitAll()
		b.commitAll()
		b.pass(time.Second)
		b.wantOffset("g", -1, nil)
		if !slices.Equal(b.gone, []store.TopicID{id}) {
			t.Fatalf("gone %v, want %v once", b.gone, id)
		}
	})
}

func TestFollowerOfARewrittenJournalHasAllOffsets(t *testing.T) {
	short := func(c *group.Config) { c.RewriteEvery, c.SnapshotEvery = 5, 3 }
	inPair(t, short, func(t *testing.T, a, b *replicaNode) {
		a.lead(1)
		b.follow(1)
		a.commit("idle", 7)
		for i := range int64(20) {
			b.copyFrom(a)
			a.commit("g", i)
		}
		b.copyFrom(a)
		b.commitAll()
		start := a.log().Offsets().Start
		b.log().FollowStart(1, start)
		noError(t, b.log().StoreStart())
		if got := b.log().Offsets().Start; start == 0 || got != start {
			t.Fatalf("the leader's log starts at %d, the follower's at %d", start, got)
		}
		for epoch, n := range []*replicaNode{b, a} { // a has a snapshot
			n.lead(int32(2 + epoch))
			n.commitAll()
			n.wantOffset("idle", 7, nil)
			n.wantOffset("g", 19, nil)
			noError(t, errors.Join(n.faults...))
		}
	})
}

func TestSnapshotHoldsCommittedHistoryOnly(t *testing.T) {
	inPair(t, nil, func(t *testing.T, a, _ *replicaNode) {
		exists := func() bool {
			found, err := vfs.Exists(a.fs, dataDir+"/"+GroupSnapshotPrefix+"0")
			noError(t, err)
			return found
		}
		a.lead(1)
		a.commit("g", 1)
		a.beginCommit("g", 2)
		a.pass(time.Second)
		first := a.e.cluster.groups.terms[0]
		if err := first.Save(0, 2, []byte("state")); err == nil || exists() {
			t.Fatal("saved what is not committed")
		}
		noError(t, first.Save(0, 1, []byte("state")))
		noError(t, a.e.Reopened(a.tp()))
		if !exists() {
			t.Fatal("a snapshot of committed records was removed")
		}
		a.follow(2)
		noError(t, a.s.Discard(a.tp()))
		if err := first.Save(0, 1, []byte("state")); err == nil || exists() {
			t.Fatal("a snapshot outlived its log")
		}

		// After a crash the high watermark may start below the snapshot, where the log can be truncated.
		file := EncodeSnapshot(GroupSnapshotPrefix, 0, 1, []byte("state"))
		noError(t, vfs.WriteFileAtomic(a.fs, dataDir, GroupSnapshotPrefix+"0", file))
		a.stop()
		a.start(1, nil)
		if exists() {
			t.Fatal("a snapshot above the high watermark was kept")
		}
	})
}

func TestFailedLoadIsReportedAndRepeated(t *testing.T) {
	inPair(t, nil, func(t *testing.T, a, _ *replicaNode) {
		_, err := a.log().Lead(1)
		noError(t, err)
		b := batch.Builder{BaseTime: 1}
		b.Add(batch.Record{Key: []byte{0}})
		_, err = a.log().Append(plog.AppendIn{Batch: b.Done(0, -1, -1, -1), Origin: plog.Coordinator, Epoch: 1})
		noError(t, err)
		a.lead(2)
		a.commitAll()
		a.wantOffset("g", 0, kerr.NotCoordinator)
		if len(a.faults) != 1 {
			t.Fatalf("faults %v", a.faults)
		}
		noError(t, a.log().DeleteBefore(1))
		a.pass(2 * loadPauseFirst)
		a.wantOffset("g", -1, nil)
	})
}

func TestProducerIDsOnEveryNode(t *testing.T) {
	inPair(t, nil, func(t *testing.T, a, b *replicaNode) {
		b.cut.Store(true)
		if _, err := b.e.PIDs().Next(); !errors.Is(err, store.ErrNoQuorum) {
			t.Fatalf("without a quorum: %v", err)
		}
		b.cut.Store(false)
		first, err := a.e.PIDs().Next()
		noError(t, err)
		second, err := b.e.PIDs().Next()
		if err != nil || first == second {
			t.Fatalf("ids %d and %d, %v", first, second, err)
		}
	})
}
