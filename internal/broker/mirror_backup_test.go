package broker

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/cluster/peer"
	"sekali/internal/feature"
	"sekali/internal/mirror"
	mirrorsource "sekali/internal/mirror/source"
	mirrorstatus "sekali/internal/mirror/status"
	"sekali/internal/mirror/takeover"
	mirrortarget "sekali/internal/mirror/target"
	"sekali/internal/testkit/storetest"
)

func asMirrorTarget(t *testing.T, opts ...kgo.Opt) *mirrortarget.Client {
	c, err := mirrortarget.New(opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func hasBackupStep(m peer.Message, step peer.BackupStep) bool {
	r, ok := m.(*peer.Replication)
	return ok && len(r.BackupRequests) > 0 && r.BackupRequests[0].Step == step
}

// restoredStandby repeats a backup until it succeeds, and serves it.
func restoredStandby(t *testing.T, n *node) *node {
	t.Helper()
	image, err := n.core.Image(t.Context())
	for ends := time.Now().Add(time.Minute); err != nil; image, err = n.core.Image(t.Context()) {
		if time.Now().After(ends) {
			t.Fatal(err)
		}
	}
	return restored(t, save(t, image), feature.Mirror, feature.Prepared)
}

// commitToThree commits the numbers from 0 on, each to all of threeTopics.
func commitToThree(ctx context.Context, w *kgo.Client, committed *atomic.Int64) {
	for w.BeginTransaction() == nil {
		var out []*kgo.Record
		for _, topic := range threeTopics {
			out = append(out, &kgo.Record{Topic: topic, Value: strconv.AppendInt(nil, committed.Load(), 10)})
		}
		if w.ProduceSync(ctx, out...).FirstErr() != nil || w.EndTransaction(ctx, kgo.TryCommit) != nil {
			return
		}
		committed.Add(1)
	}
}

func TestBackupOfARunningMirrorIsPromoted(t *testing.T) {
	onRealClock(t, "the mirror holds its journal's mutex while the backup makes it wait")
	from := startTxnTrio(t, nil)
	to := startTrio(t, withSettings(t, "default.replication.factor", "1")) // so that a slow link stops no append
	src, err := mirrorsource.New(from.client().Opts()...)
	if err != nil {
		t.Fatal(err)
	}
	defer src.Close()
	ctx, stop := context.WithTimeout(t.Context(), 3*time.Minute)
	var load sync.WaitGroup
	defer load.Wait()
	defer stop()
	var committed atomic.Int64
	writer := from.client(kgo.TransactionalID("pay"), kgo.ProducerLinger(0))
	o := mirror.Options{Name: "dr", Source: src, Target: asMirrorTarget(t, to.client().Opts()...),
		Interval: 40 * time.Millisecond, Log: slog.New(slog.DiscardHandler)}
	load.Go(func() { commitToThree(ctx, writer, &committed) })
	load.Go(func() { t.Log("the mirror ends with:", mirror.Run(ctx, o)) })
	eventually(t, "a commit", func() bool { return committed.Load() > 0 })
	copied := committed.Load()
	if _, err := mirrorstatus.Wait(ctx, o.Target, "dr"); err != nil {
		t.Fatal(err)
	}
	to.net.Filter(func(_, _ int32, m peer.Message) time.Duration {
		if hasBackupStep(m, peer.BackupRecords) {
			return 10 * o.Interval // between the image of the journal and those of the other nodes
		}
		return 0
	})
	n := restoredStandby(t, to.node(to.leader("__mirror.dr", 0)))
	if _, err := mirrorstatus.Wait(ctx, o.Target, "dr"); err != nil {
		t.Fatal("after the backup:", err)
	}
	stop()

	standby := asMirrorTarget(t, kgo.SeedBrokers(n.Addrs()[0].String()), kgo.Dialer(dialListener))
	if _, err := takeover.Promote(t.Context(), standby, "dr", false); err != nil {
		t.Fatal("M3:", err)
	}
	var want []string
	for i := range max(len(settledValues(n, threeTopics[0])), int(copied)) {
		want = append(want, strconv.Itoa(i))
	}
	for _, topic := range threeTopics {
		if got := settledValues(n, topic); !slices.Equal(got, want) {
			t.Errorf("M3: %s has %q, want %q", topic, got, want)
		}
	}
}

func TestBackupIsRetakenAfterAMirrorReleasesATopic(t *testing.T) {
	inBubble(t, testBackupIsRetakenAfterAMirrorReleasesATopic)
}

func testBackupIsRetakenAfterAMirrorReleasesATopic(t *testing.T) {
	c := startTrio(t, withSettings(t, "default.replication.factor", "1"))
	if code := createMirrored(t, c.node(1).dial(), "t"); code != 0 {
		t.Fatalf("code %d", code)
	}
	c.awaitISR("t", 1)
	leader := c.node(c.leader("t", 0))
	conn := leader.dial()
	takeOver := sync.OnceFunc(func() {
		code, _ := mirrorFirst(t, conn, "t", 60_000)
		if err := storetest.Alter(leader.store, leader.store.Catalog().ByName["t"].ID, nil); code != 0 || err != nil {
			t.Errorf("code %d, %v", code, err)
		}
	})
	var asked atomic.Bool
	c.net.Filter(func(from, to int32, m peer.Message) time.Duration {
		if to == leader.nodeID && hasBackupStep(m, peer.BackupRecords) {
			asked.Store(true)
		}
		if r, ok := m.(*peer.Replication); ok && from == leader.nodeID && len(r.BackupResponses) > 0 && asked.Load() {
			takeOver() // between the topic's image and the reading of the metadata
		}
		return 0
	})
	if n := restoredStandby(t, c.node(leader.nodeID%3+1)); high(t, n.dial(), "t") != 1 {
		t.Error("the topic is released, and lacks what its mirror wrote before that")
	}
}
