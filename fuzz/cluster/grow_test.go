package cluster

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/localcluster"
	"sekali/internal/testkit/rawclient"
)

var released = flag.String("released", "", "the daemon to upgrade from, and of the single node that grows")

// releasedSample was written by the release: the records 10 to 39 of "orders", and the group "readers" at 20.
const releasedSample = "../../cmd/sekali/testdata/format-1.tar.gz"

// samplePID is the producer of those records.
const samplePID = 4711

// growing is a trial with what it takes to add nodes.
type growing struct {
	*trial
	dir, secret string
}

// serve runs a daemon without any flag of a cluster but those that more returns.
func serve(daemon string, more func(*localcluster.Node) []string) localcluster.Program {
	return func(_ *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		command := localcluster.Serve(daemon, n.Dir, n.Addr,
			"group.initial.rebalance.delay.ms=0", "log.retention.ms=-1", "offsets.retention.minutes=2000000000",
			"producer.id.expiration.ms=2000000000").Args
		if more != nil {
			command = append(command, more(n)...)
		}
		return command, nil
	}
}

func (g growing) sekali(words ...string) string {
	g.Helper()
	out, err := exec.CommandContext(g.ctx, *binary, words...).CombinedOutput()
	if err != nil {
		g.Fatalf("sekali %v: %v\n%s", words, err, out)
	}
	return string(out)
}

// ask runs a command against the cluster.
func (g growing) ask(words ...string) string {
	g.Helper()
	return g.sekali(append(words, "-b", strings.Join(g.Addrs(), ","))...)
}

func (g growing) join(id int32, seed *localcluster.Node, flags ...string) {
	g.Helper()
	ok(g.T, g.Add(g.dir, id, serve(*binary, func(n *localcluster.Node) []string {
		return append([]string{"--join", seed.Peer, "--peer", n.Peer, "--cluster-secret-file", g.secret}, flags...)
	})))
	ok(g.T, g.AwaitInSync(g.ctx))
}

// A single node with an open transaction, groups and a user grows to three under load, and is then destroyed.
func TestGrowth(t *testing.T) {
	if *binary == "" {
		t.Skip("needs the built daemon: run make cluster-test")
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	dir := t.TempDir()
	c, err := localcluster.StartNodes(ctx, dir, 1, serve(cmp.Or(*released, *binary), func(n *localcluster.Node) []string {
		ok(t, errors.Join(os.Mkdir(n.Dir, 0o700), exec.Command("tar", "-xzf", releasedSample, "-C", n.Dir).Run()))
		return nil
	}))
	ok(t, err)
	closeAtEnd(t, c)
	ok(t, c.CreateTopic(ctx, topic, partitions, nil))
	first := c.Nodes[0]
	g := growing{&trial{T: t, Cluster: c, ctx: ctx}, dir, filepath.Join(dir, "secret")}
	g.ask("topic", "alter", topic, "--unset", "min.insync.replicas")
	// An idle franz-go client keeps dialing the address at which it first knew a node, so each step gets a new one.
	newAdmin := func() *kadm.Client { return kadm.NewClient(newClient(t, c.Addrs(), kgo.WithContext(ctx))) }
	g.traffic, g.admin = startTraffic(t, c.Addrs(), time.Second), newAdmin()
	g.flows()
	g.commitIdleGroups()
	_, err = g.admin.AlterUserSCRAMs(ctx, nil,
		[]kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "a long password"}})
	ok(t, err)
	g.ask("topic", "create", "payments")
	payer := newClient(t, c.Addrs(), kgo.TransactionalID("payer"), kgo.TransactionTimeout(5*time.Minute),
		kgo.DefaultProduceTopic("payments"), kgo.WithContext(ctx))
	ok(t, errors.Join(payer.BeginTransaction(), payer.ProduceSync(ctx, kgo.StringRecord("debit")).FirstErr()))

	ok(t, errors.Join(first.Stop(ctx), os.WriteFile(g.secret, []byte(g.sekali("cluster", "secret")), 0o600)))
	g.sekali("cluster", "init", "--data", first.Dir, "--peer", first.Peer, "--cluster-secret-file", g.secret)
	ok(t, c.StartAs(first, serve(*binary, nil)))
	g.flows()
	g.join(2, first)
	g.join(3, c.Nodes[1])
	g.ask("cluster", "spread", "--replicas", "3")
	if status := g.ask("cluster", "status", "--wait", "1m"); !strings.Contains(status, "voters 1,2,3,") {
		t.Fatal(status)
	}
	g.flows()
	// An idle client has not heard of the new nodes.
	ok(t, payer.UpdateSeedBrokers(c.Addrs()...))

	ok(t, errors.Join(first.Kill(), os.RemoveAll(first.Dir)))
	g.flows()
	ok(t, errors.Join(payer.ProduceSync(ctx, kgo.StringRecord("credit")).FirstErr(),
		payer.EndTransaction(ctx, kgo.TryCommit)))
	g.admin = newAdmin()
	g.hasAll()

	g.ask("cluster", "replace", "1")
	g.join(1, c.Nodes[2], "--node", "1")
	g.admin = newAdmin()
	g.recovered()
	g.drain()
	g.compareReplicas()
}

// hasAll checks what the single node had, beside the traffic.
func (g growing) hasAll() {
	g.Helper()
	var orders strings.Builder
	for i := 10; i < 40; i++ {
		fmt.Fprintf(&orders, "%d........\n", i)
	}
	if got := g.ask("consume", "orders", "-e"); got != orders.String() {
		g.Errorf("orders holds %q", got)
	}
	g.recognisesRetry()
	if got := g.ask("consume", "payments", "--count", "2"); got != "debit\ncredit\n" {
		g.Errorf("the transaction has committed %q", got)
	}
	if got := g.ask("user", "list"); !strings.Contains(got, "alice") {
		g.Errorf("the users are %q", got)
	}
	// The first seed is the destroyed node, and franz-go gives a request up when it cannot dial.
	var offsets kadm.OffsetResponses
	err := g.Await(g.ctx, func() (err error) {
		offsets, err = g.admin.FetchOffsets(g.ctx, "readers")
		return err
	})
	if at, _ := offsets.Lookup("orders", 0); err != nil || at.At != 20 {
		g.Errorf("the group is at %+v, %v", at, err)
	}
}

// recognisesRetry repeats the last batch that the release has stored for the sample's producer.
func (g growing) recognisesRetry() {
	g.Helper()
	leader, err := g.Leader(g.ctx, "orders", 0)
	ok(g.T, err)
	retry := rawclient.Produce(9, "orders", 0, rawclient.Batch(0, samplePID, 0, 38, 2, 10))
	named := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}}
	retry.Topics[0].TopicID = call[*kmsg.MetadataResponse](g.trial, leader, named).Topics[0].TopicID
	if got := call[*kmsg.ProduceResponse](g.trial, leader, retry).Topics[0].Partitions[0]; got.BaseOffset != 38 {
		g.Errorf("the retry of a batch at offset 38: %+v", got)
	}
}
