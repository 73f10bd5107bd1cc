package node

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/clock"
	"sekali/internal/engine"
	"sekali/internal/group"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"
	"sekali/meta"

	"github.com/twmb/franz-go/pkg/kerr"
)

// The tests run in bubbles, so the real clock costs no time and a goroutine that outlives Close fails them.

func testConfig(fs vfs.FS) Config {
	return Config{
		Store: store.Config{Dir: "/data", FS: fs},
		Engine: engine.Config{TxnPartitions: 1, OffsetsPartitions: 1, Groups: group.Defaults(),
			Txns: coord.Config{TimeoutMaxMs: 60_000, IDExpireMs: 1 << 40, TV: 2}},
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, c Config) *Node {
	t.Helper()
	n, err := Open(t.Context(), c)
	must(t, err)
	return n
}

// orders returns the only partition of that topic, and creates it if need be.
func orders(t *testing.T, n *Node) *plog.Log {
	t.Helper()
	if n.Store().Catalog().ByName["orders"] == nil {
		_, err := n.Store().CreateTopics(store.NewTopic{Name: "orders", Partitions: 1})
		must(t, err)
	}
	l, err := n.Store().Partition(store.TP{Topic: "orders"})
	must(t, err)
	return l
}

func threeRecords(attrs batch.Attrs, pid int64, epoch int16) plog.AppendIn {
	v := rawclient.BatchAt(time.Now().UnixMilli(), attrs, pid, epoch, 0, 3, 10)
	return plog.AppendIn{Batch: v, Version: 12, Checked: batch.Checked{MaxTime: v.MaxTime()}}
}

// appendsAndReopens sends the same idempotent batch in two lives of a node: it is stored once.
func appendsAndReopens(t *testing.T, c Config) {
	t.Helper()
	for epoch := int32(1); epoch <= 2; epoch++ {
		n := open(t, c)
		l := orders(t, n)
		before := l.Offsets().High
		out, err := l.Append(threeRecords(0, 7, 0))
		must(t, err)
		if before != int64(epoch-1)*3 || out.Base != 0 || l.Offsets().End != 3 || n.Epoch() != epoch {
			t.Errorf("start %d: epoch %d, found %d records, appended at %d, %+v", epoch, n.Epoch(), before, out.Base,
				l.Offsets())
		}
		must(t, n.Close(t.Context()))
	}
}

func TestAppendAndReopen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { appendsAndReopens(t, testConfig(vfs.NewMem())) })
}

// The caller's metadata store is used and stays open, and the data directory gets none. One that does not know the
// directory is rejected.
func TestMetadataStoreOfTheCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testConfig(vfs.NewMem())
		m, closer, err := meta.Open("/", vfs.NewMem(), clock.Real())
		must(t, err)
		c.Meta = m
		appendsAndReopens(t, c)
		must(t, closer.Close())
		if c.Meta, closer, err = meta.Open("/", vfs.NewMem(), clock.Real()); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(t.Context(), c); !errors.Is(err, store.ErrBehind) {
			t.Errorf("Open with an empty metadata store: %v, want ErrBehind", err)
		}
		must(t, closer.Close())
		names, err := c.Store.FS.ReadDir("/data")
		must(t, err)
		if slices.Contains(names, "sekali.meta") || !slices.Contains(names, "orders-0") {
			t.Errorf("the data directory holds %v", names)
		}
	})
}

// The node's own timers abort a transaction, also after Drain has ended the housekeeping.
func TestCoordinatorsTickUntilClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ticks := testConfig(vfs.NewMem()), 0
		c.AfterTick = func() { ticks++ }
		n := open(t, c)
		l := orders(t, n)
		must(t, n.Engine().Ensure(t.Context()))
		got := make(chan coord.InitOut, 1)
		n.Engine().Txns().Init(coord.InitIn{TxnID: "x", TimeoutMs: 5000, PID: -1, Epoch: -1},
			func(out coord.InitOut, _ *kerr.Error) { got <- out })
		p := <-got
		tp := coord.TP{Topic: "orders", ID: n.Store().Catalog().ByName["orders"].ID}
		b := &engine.Batch{TP: tp, Log: l, In: threeRecords(batch.AttrTransactional, p.PID, p.Epoch)}
		n.Engine().AppendTxn(coord.Part{TxnID: "x", PID: p.PID, Epoch: p.Epoch, TV: 2}, true, []*engine.Batch{b},
			func(*kerr.Error) {})
		time.Sleep(2500 * time.Millisecond)
		if at := l.Offsets(); at.Stable != 0 || at.High != 3 {
			t.Errorf("with the transaction open: %+v", at)
		}
		n.Drain()
		time.Sleep(5 * time.Second)
		if at := l.Offsets(); at.Stable != 4 {
			t.Errorf("after the timeout: %+v, want three records and a marker stable", at)
		}
		must(t, n.Close(t.Context()))
		if ticks != 2 {
			t.Errorf("%d rounds of housekeeping in the 2.5 s before Drain, want 2", ticks)
		}
	})
}

func TestFailedOpenLeavesNothingOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, errHook := vfs.NewMem(), errors.New("hook")
		atMeta, atStore := testConfig(fs), testConfig(fs)
		atMeta.MetaOpened = func(context.Context, meta.MetadataStore) error { return errHook }
		atStore.StoreOpened = func(*store.Store) error { return errHook }
		for _, c := range []Config{atMeta, atStore} {
			if _, err := Open(t.Context(), c); !errors.Is(err, errHook) {
				t.Errorf("Open: %v, want the hook's error", err)
			}
		}
		n := open(t, testConfig(fs))
		if _, err := Open(t.Context(), testConfig(fs)); err == nil {
			t.Error("a directory in use was opened")
		}
		must(t, n.Close(t.Context()))
	})
}
