package broker

import (
	"errors"
	"os"
	"slices"
	"sync"
	"testing"

	"sekali/internal/cluster"
	"sekali/internal/engine"
	"sekali/internal/front"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"
	"sekali/internal/wire/errcodes"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// startFreezableTrio returns, with the cluster, what makes all writes of node 1 hang, and what ends that.
func startFreezableTrio(t *testing.T, start func(*testing.T, func(*Config)) *trio) (c *trio, freeze, thaw func()) {
	var disk *vfs.Injector
	c = start(t, func(cfg *Config) {
		if cfg.Cluster.NodeID == 1 {
			disk = vfs.Inject(cfg.Store.FS)
			cfg.Store.FS = disk
		}
	})

	thawed := make(chan struct{})
	thaw = sync.OnceFunc(func() { close(thawed) })
	t.Cleanup(thaw)
	freeze = func() {
		for _, op := range []string{"writeat", "writevat"} {
			disk.Add(vfs.Rule{Op: op, Do: func() { <-thawed }})
		}
	}
	return c, freeze, thaw
}

// sendWaiting sends a request to node 1 on a connection of its own, and does not wait for the response.
func (c *trio) sendWaiting(req kmsg.Request) *rawclient.Client { return begin(c.node(1), req) }

// wantClosedOrRedirected awaits the end of a connection. If the node gives up its role first, a request that is not
// stuck in the disk gets an error that has the same effect.
func wantClosedOrRedirected(t *testing.T, conn *rawclient.Client, req kmsg.Request) {
	t.Helper()
	resp, err := conn.Receive(req)
	if err != nil {
		if errors.Is(err, os.ErrDeadlineExceeded) || !conn.Closed(rawclient.Wait) {
			t.Fatalf("a connection whose %T waits for the disk is not closed: %v", req, err)
		}
		return
	}

	away := []int16{kerr.NotLeaderForPartition.Code, kerr.NotCoordinator.Code, kerr.CoordinatorNotAvailable.Code}
	if found := errcodes.Find(req, resp); len(found) != 1 || !slices.Contains(away, found[0].Code) {
		t.Fatalf("a client that waits for the disk is not sent away: %+v", resp)
	}
}

func TestNodeWhoseDiskHangsSendsEveryClientAway(t *testing.T) {
	t.Parallel()
	onRealClock(t, "the write that hangs holds its log's mutex")
	c, freeze, thaw := startFreezableTrio(t, startTxnTrio)
	c.create("t", 1, 1, 2, 3)
	acknowledged(t, c.node(1).dial(), idempotent(7, 0, 1), 0)
	c.awaitISR("t", 3)
	id, group := c.idOn(engine.TxnTopic, 1, "pay"), c.idOn(engine.OffsetsTopic, 1, "g")
	eventually(t, "the coordinators", func() bool {
		return c.node(1).engine.ServesTxn(id) && c.node(1).engine.ServesGroup(group)
	})

	write := idempotent(7, 1, 1)
	write.TimeoutMillis = 3_600_000
	begin := &kmsg.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMillis: 60_000}
	commit := &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)}}}
	idle := c.node(1).dial()
	freeze()
	waiting := map[kmsg.Request]*rawclient.Client{
		write: c.sendWaiting(write), begin: c.sendWaiting(begin), commit: c.sendWaiting(commit),
	}
	for req, conn := range waiting {
		wantClosedOrRedirected(t, conn, req)
	}

	wantError(t, "a new write", produced(t, idle, write).ErrorCode, kerr.NotLeaderForPartition)
	eventually(t, "the end of the coordinators", func() bool {
		return !c.node(1).engine.ServesTxn(id) && !c.node(1).engine.ServesGroup(group)
	})
	wantError(t, "a new transaction", call[*kmsg.InitProducerIDResponse](t, idle, begin).ErrorCode, kerr.NotCoordinator)
	committed := call[*kmsg.OffsetCommitResponse](t, idle, commit).Topics[0].Partitions[0]
	wantError(t, "a new commit", committed.ErrorCode, kerr.NotCoordinator)
	if found := c.node(1).core.Findings(); len(found) != 1 || found[0].Kind != "hung_disk" {
		t.Errorf("findings: %+v", found)
	}

	c.await("another leader", func(v *cluster.View) bool { return partitionIn(v, "t", 0).Leader == 2 })
	acknowledged(t, c.node(2).dial(), write, 1)
	thaw()
	c.converge()
	c.wantProducers(7, 7)
}

// The node's own client serves HTTP, and a remote one is the Go API.
func TestFrontLeavesANodeWhoseDiskHangs(t *testing.T) {
	t.Parallel()
	onRealClock(t, "the write that hangs holds its log's mutex")
	c, freeze, thaw := startFreezableTrio(t, startTrio)
	ctx := frontContext(t)
	for _, topic := range []string{"own", "other", "remote"} {
		c.create(topic, 1, 1, 2, 3)
		c.awaitISR(topic, 3)
	}
	own, other := c.node(1).Front().As(front.Owner), c.node(2).Front().As(front.Owner)
	remote, _ := c.connectFront()
	callers := map[string]front.Caller{"own": own, "other": other, "remote": remote}
	for topic, caller := range callers {
		frontWant(t, "before", frontAppend(ctx, caller, topic, plainRecords("a")), nil)
	}

	freeze()
	var calls sync.WaitGroup
	var ownErr, otherErr, remoteErr error
	calls.Go(func() { ownErr = frontAppend(ctx, own, "own", plainRecords("b")) })
	calls.Go(func() { otherErr = frontAppend(ctx, other, "other", plainRecords("b")) })
	calls.Go(func() { remoteErr = frontAppend(ctx, remote, "remote", plainRecords("b")) })
	calls.Wait()
	frontWant(t, "through other nodes", errors.Join(otherErr, remoteErr), nil)
	frontWant(t, "the write that hangs", ownErr, front.ErrUnknownOutcome)
	frontWant(t, "its cause", ownErr, errDiskHangs)
	frontWant(t, "a new write", frontAppend(ctx, own, "own", plainRecords("c")), front.ErrUnavailable)

	thaw()
	c.converge()
	frontWantValues(t, own, "other", "a", "b")
	frontWantValues(t, own, "remote", "a", "b")
}

// No other node sees this write, and none can take the partition over.
func TestOnlyReplicaWhoseDiskHangsServesAgainAfterTheThaw(t *testing.T) {
	t.Parallel()
	onRealClock(t, "the write that hangs holds its log's mutex")
	c, freeze, thaw := startFreezableTrio(t, startTrio)
	c.create("t", 1, 1)
	acknowledged(t, c.node(1).dial(), idempotent(7, 0, 1), 0)

	write := idempotent(7, 1, 1)
	freeze()
	if !c.sendWaiting(write).Closed(rawclient.Wait) {
		t.Fatal("the connection is not closed")
	}
	conn := c.node(1).dial()
	wantError(t, "the retry", produced(t, conn, write).ErrorCode, kerr.NotLeaderForPartition)

	thaw()
	acknowledged(t, conn, write, 1)
	c.wantProducers(7, 7)
}
