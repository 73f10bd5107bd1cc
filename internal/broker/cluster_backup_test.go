package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sekali/internal/backup"
	"sekali/internal/blob"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/engine"
	corenode "sekali/internal/node"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierbackup"
	"sekali/internal/vfs"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// save copies an image into /backup of a new disk.
func save(t *testing.T, image corenode.Image) vfs.FS {
	t.Helper()
	defer image.Close()
	var stream bytes.Buffer
	if err := backup.Send(&stream, image, time.Now().UTC().Format(time.RFC3339)); err != nil {
		t.Fatal(err)
	}
	disk := vfs.NewMem()
	if _, err := backup.Receive(&stream, disk, "/backup", image.Size(), func(int64) {}); err != nil {
		t.Fatal(err)
	}
	return disk
}

func backUp(n *node) vfs.FS {
	n.t.Helper()
	image, err := n.core.Image(n.t.Context())
	if err != nil {
		n.t.Fatal(err)
	}
	return save(n.t, image)
}

// restored serves a backup as a single node.
func restored(t *testing.T, disk vfs.FS, wantFeatures ...string) *node {
	t.Helper()
	_, err := tierbackup.Restore(t.Context(), tierbackup.Options{
		From: backup.Location{Bucket: blob.NewDir(disk, "/backup"), Serial: true},
		FS:   disk, Dir: "/data", Now: time.Now().UnixMilli(), VerifyFirst: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	if features, err := store.Features(disk, "/data"); err != nil || !slices.Equal(features, wantFeatures) {
		t.Fatalf("features %v, %v", features, err)
	}
	return start(t, func(c *Config) { c.Store.FS = disk })
}

// settledValues is what a topic holds once no transaction is open in it.
func settledValues(n *node, topic string) (values []string) {
	n.t.Helper()
	conn := n.dial()
	eventually(n.t, "the end of the transactions in "+topic, func() bool {
		var open bool
		values, open = committedValues(n.t, conn, topic)
		return !open
	})
	return values
}

// copier copies each record of the topic "in" into three topics, in a transaction with its offset. It aborts some.
type copier struct {
	name      string
	session   *kgo.GroupTransactSession
	committed atomic.Int64
}

func (c *trio) copier(name string, opts ...kgo.Opt) *copier {
	c.t.Helper()
	session, err := kgo.NewGroupTransactSession(append(c.client().Opts(), append(opts, kgo.TransactionalID(name),
		kgo.ConsumerGroup(name), kgo.ConsumeTopics("in"), kgo.ProducerLinger(0), kgo.FetchMaxWait(10*time.Millisecond),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(session.Close)
	return &copier{name: name, session: session}
}

func (w *copier) run(ctx context.Context) error {
	for round := 1; ; round++ {
		polled := w.session.PollRecords(ctx, 2).Records()
		if ctx.Err() != nil {
			return nil
		}
		if len(polled) == 0 {
			continue
		}
		var out []*kgo.Record
		for _, r := range polled {
			for _, topic := range threeTopics {
				out = append(out, &kgo.Record{Topic: topic, Value: fmt.Append(nil, w.name, " ", r.Offset)})
			}
		}
		patient := context.WithoutCancel(ctx)
		if err := errors.Join(w.session.Begin(), w.session.ProduceSync(patient, out...).FirstErr()); err != nil {
			return err
		}
		committed, err := w.session.End(patient, round%7 != 0)
		if err != nil {
			return err
		}
		if committed {
			w.committed.Store(polled[len(polled)-1].Offset + 1)
		}
	}
}

// check holds a restored node against what was acknowledged before its backup.
func (w *copier) check(n *node, acknowledged int64) {
	t := n.t
	t.Helper()
	var offset int64
	eventually(t, "a stable offset", func() bool {
		found := position(t, n.dial(), w.name, "in", 0, true)
		offset = found.Offset
		return found.ErrorCode == 0
	})
	if end := high(t, n.dial(), "in"); offset < acknowledged || offset > end {
		t.Errorf("%s is at %d of %d, and had committed %d", w.name, offset, end, acknowledged)
	}
	var want []string
	for i := range offset {
		want = append(want, w.name+" "+strconv.FormatInt(i, 10))
	}
	for _, topic := range threeTopics {
		got := slices.DeleteFunc(settledValues(n, topic), func(v string) bool { return !strings.HasPrefix(v, w.name+" ") })
		if !slices.Equal(got, want) {
			t.Errorf("%s is at %d, and %s has %q", w.name, offset, topic, got)
		}
	}
}

func TestBackupOfAClusterUnderLoad(t *testing.T) {
	inBubble(t, testBackupOfAClusterUnderLoad)
}

func testBackupOfAClusterUnderLoad(t *testing.T) {
	c := startTxnTrio(t, nil)
	c.create("in", 1, 3, 2) // node 1 has no replica
	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer stop()
	var written atomic.Int64
	source := c.client(kgo.ProducerLinger(0))
	load.Go(func() {
		for source.ProduceSync(ctx, &kgo.Record{Topic: "in", Value: make([]byte, 100)}).FirstErr() == nil {
			written.Add(1)
		}
	})
	var copiers []*copier
	for id := int32(1); id <= 3; id++ {
		copiers = append(copiers, c.copier(c.idOn(engine.TxnTopic, id, "new")),
			c.copier(c.idOn(engine.TxnTopic, id, "old"), kgo.MaxVersions(kversion.V3_7_0())))
	}
	for _, w := range copiers {
		load.Go(func() {
			if err := w.run(ctx); err != nil {
				t.Errorf("%s: %v", w.name, err)
			}
		})
	}
	// The leaders take their images at different times.
	c.net.Filter(func(_, to int32, m peer.Message) time.Duration {
		if r, ok := m.(*peer.Replication); ok && len(r.BackupRequests) > 0 {
			return time.Duration(to) * time.Millisecond
		}
		return 0
	})

	var checks []func()
	acknowledged := make([]int64, len(copiers))
	for round := range int32(6) {
		for i, w := range copiers {
			eventually(t, "a commit of "+w.name, func() bool { return w.committed.Load() > acknowledged[i] })
		}
		for i, w := range copiers {
			acknowledged[i] = w.committed.Load()
		}
		offsets, records := slices.Clone(acknowledged), written.Load()
		disk := backUp(c.node(round%3 + 1))
		checks = append(checks, func() {
			n := restored(t, disk)
			defer n.stop()
			if end := high(t, n.dial(), "in"); end < records {
				t.Errorf("%d of %d acknowledged records", end, records)
			}
			for i, w := range copiers {
				w.check(n, offsets[i])
			}
		})
	}
	stop()
	load.Wait()
	for _, check := range checks {
		check()
	}
}

// A request that goes to a dead leader is lost, and its link breaks no second time.
func TestBackupBeginsAgainWhenLeadersChange(t *testing.T) {
	inBubble(t, testBackupBeginsAgainWhenLeadersChange)
}

func testBackupBeginsAgainWhenLeadersChange(t *testing.T) {
	c := startTrio(t, nil)
	c.create("t", 1, 3, 1, 2)
	var once sync.Once
	lost := make(chan struct{})
	c.net.Filter(func(_, to int32, m peer.Message) time.Duration {
		if r, ok := m.(*peer.Replication); ok && to == 3 && len(r.BackupRequests) > 0 {
			once.Do(func() {
				r.BackupRequests = nil
				close(lost)
			})
		}
		return 0
	})
	taken := make(chan error, 1)
	go func() {
		image, err := c.node(1).core.Image(t.Context())
		if err == nil {
			image.Close()
		}
		taken <- err
	}()
	<-lost
	c.create("other", 1, 1, 2, 3)
	if err := <-taken; err != nil {
		t.Error(err)
	}
}

func TestRestoredClusterBeginsANewLife(t *testing.T) {
	inBubble(t, testRestoredClusterBeginsANewLife)
}

func testRestoredClusterBeginsANewLife(t *testing.T) {
	c := startTxnTrio(t, nil)
	x := c.producer(txnProtocols[1], "pay")
	x.write("kept", threeTopics...)
	x.finish(true)
	x.write("open", threeTopics...)
	c.create("large", 1, 2, 3) // it will be below its floor
	for range 30 {             // more than the pieces that may be on their way
		put(t, c.node(2).dial(), "large", 1, 100<<10)
	}
	c.kill(3)
	n := restored(t, backUp(c.node(1)))
	c.start(3)
	x.finish(true)

	for _, topic := range threeTopics {
		if got := settledValues(n, topic); !slices.Equal(got, []string{"kept"}) {
			t.Errorf("%s has %q", topic, got)
		}
	}
	if end := high(t, n.dial(), "large"); end != 30 {
		t.Errorf("%d of 30 large records", end)
	}
	if old := partitionIn(c.node(1).core.View(), "t3", 0).LeaderEpoch; n.core.Epoch() <= old {
		t.Errorf("leader epoch %d after %d", n.core.Epoch(), old)
	}
	wantError(t, "the cluster's producer", call[*kmsg.EndTxnResponse](t, n.dial(), x.endRequest(false)).ErrorCode,
		kerr.ProducerFenced)
}

// losesStep keeps one step of node 1's backups from the other nodes, and reports when it has.
func (c *trio) losesStep(step peer.BackupStep) *atomic.Bool {
	var lost atomic.Bool
	c.edit(func(_, _ int32, m *peer.Replication) {
		if len(m.BackupRequests) > 0 && m.BackupRequests[0].Step == step {
			m.BackupRequests = nil
			lost.Store(true)
		}
	})
	return &lost
}

func TestCommitsGoOnAfterABackupHasDied(t *testing.T) {
	for name, die := range map[string]func(c *trio, cancel func()){
		"its command ends": func(_ *trio, cancel func()) { cancel() },
		"its node crashes": func(c *trio, _ func()) { c.crash(1) },
		"it hangs":         func(*trio, func()) {},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := startTxnTrio(t, nil)
			x := c.producer(txnProtocols[1], c.idOn(engine.TxnTopic, 2, "pay"))
			x.write("v", "t3")
			lost, taker := c.losesStep(peer.BackupOffsets), c.node(1)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			failed := make(chan error, 1)
			go func() {
				_, err := taker.core.Image(ctx)
				failed <- err
			}()
			eventually(t, "the hold", lost.Load)
			if _, err := taker.core.Image(ctx); !errors.Is(err, store.ErrImaged) {
				t.Errorf("a second backup: %v", err)
			}
			conn := begin(c.node(2), x.endRequest(true))
			eventually(t, "the commit to wait", func() bool { // an addition is rejected only from then on
				raw := rawProducer{t: t, c: c.node(2).dial(), id: x.id, pid: x.pid, epoch: x.epoch}
				return raw.add(3, "t3")[0] != 0
			})
			die(c, cancel)
			if code := receive[*kmsg.EndTxnResponse](t, conn, x.endRequest(true)).ErrorCode; code != 0 {
				t.Errorf("commit: code %d", code)
			}
			if got := settledValues(c.node(3), "t3"); !slices.Equal(got, []string{"v"}) {
				t.Errorf("t3 has %q", got)
			}
			if cancel(); <-failed == nil {
				t.Error("the backup succeeded")
			}
		})
	}
}

// A coordinator that is elected during the hold decides freely, so the images are taken again.
func TestBackupIsRetakenAfterAChangeOfCoordinator(t *testing.T) {
	inBubble(t, testBackupIsRetakenAfterAChangeOfCoordinator)
}

func testBackupIsRetakenAfterAChangeOfCoordinator(t *testing.T) {
	c := startTxnTrio(t, nil)
	x := c.producer(txnProtocols[0], c.idOn(engine.TxnTopic, 2, "pay"))
	x.write("v", "t1", "t3")
	late := make(chan *peer.Replication, 1)
	var once sync.Once
	c.edit(func(_, to int32, m *peer.Replication) {
		if to == 3 && len(m.BackupRequests) > 0 && m.BackupRequests[0].Step == peer.BackupRecords {
			once.Do(func() {
				late <- &peer.Replication{BackupRequests: m.BackupRequests}
				m.BackupRequests = nil
			})
		}
	})
	images := make(chan corenode.Image, 1)
	go func() {
		image, err := c.node(1).core.Image(t.Context())
		if err != nil {
			t.Error(err)
		}
		images <- image
	}()
	step := <-late
	shard := c.shardLedBy(engine.TxnTopic, 2)
	c.node(2).core.Agent().Resign(shard.TP, shard.LeaderEpoch, cluster.Unable, nil)
	c.await("another coordinator", func(v *cluster.View) bool { return v.Partition(shard.TP).Leader != 2 })
	x.finish(true)
	c.node(1).cfg.Cluster.Net.Send(3, step)
	image := <-images
	if image == nil {
		return
	}
	n := restored(t, save(t, image))
	for _, topic := range []string{"t1", "t3"} {
		if got := settledValues(n, topic); !slices.Equal(got, []string{"v"}) {
			t.Errorf("%s has %q", topic, got)
		}
	}
}

func TestBackupNamesAPartitionWithoutALeader(t *testing.T) {
	inBubble(t, testBackupNamesAPartitionWithoutALeader)
}

func testBackupNamesAPartitionWithoutALeader(t *testing.T) {
	c := startTrio(t, nil)
	c.create("lonely", 1, 3)
	c.kill(3)
	c.await("a fenced node", func(v *cluster.View) bool { return !v.Live(3) })
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if _, err := c.node(1).core.Image(ctx); err == nil || !strings.Contains(err.Error(), "lonely-0 has no leader") {
		t.Errorf("error %v", err)
	}
}

func TestBackupLeavesTheThrottlesOfMovesBehind(t *testing.T) {
	inBubble(t, testBackupLeavesTheThrottlesOfMovesBehind)
}

func testBackupLeavesTheThrottlesOfMovesBehind(t *testing.T) {
	c := startTrio(t, nil)
	c.createWith("t", 1, map[string]string{"retention.ms": "777000", "leader.replication.throttled.replicas": "0:1",
		"follower.replication.throttled.replicas": "*"})
	const broker = kmsg.ConfigResourceTypeBroker
	one := c.node(1)
	if code := max(alterOn(one, broker, "", cluster.MoveRateSetting, "1"),
		alterOn(one, broker, "", "max.connections", "77"),
		alterOn(one, broker, "", cluster.FollowerRateSetting, "1"),
		alterOn(one, broker, "1", cluster.LeaderRateSetting, "1")); code != 0 {
		t.Fatalf("code %d", code)
	}
	st := restored(t, backUp(one)).store
	got := fmt.Sprint(st.BrokerConfig(""), st.BrokerConfig("1"), st.Catalog().ByName["t"].Config.Set)
	if want := "map[max.connections:77] map[] map[retention.ms:777000]"; got != want {
		t.Errorf("settings %s, want %s", got, want)
	}
}
