package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/localcluster"
)

// sizesAt returns the bytes of a node's replicas by name.
func (t *trial) sizesAt(n *localcluster.Node) map[string]int64 {
	t.Helper()
	sizes := map[string]int64{}
	for _, dir := range call[*kmsg.DescribeLogDirsResponse](t, n, &kmsg.DescribeLogDirsRequest{}).Dirs {
		for _, topic := range dir.Topics {
			for _, p := range topic.Partitions {
				sizes[fmt.Sprint(topic.Topic, "-", p.Partition)] = p.Size
			}
		}
	}
	return sizes
}

// wantRecords reads the topic of a traffic that has stopped, with a new consumer.
func (t *trial) wantRecords() {
	t.Helper()
	consumer := newClient(t.T, t.Addrs(), kgo.ConsumeTopics(topic))
	defer consumer.Close()
	var read [partitions][]*kgo.Record
	for left := t.traffic.End() * partitions; left > 0; {
		fetches := consumer.PollFetches(t.ctx)
		ok(t.T, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			read[r.Partition], left = append(read[r.Partition], r), left-1
		})
	}
	for p := range partitions {
		ok(t.T, t.traffic.Verify(int32(p), read[p]))
	}
}

func TestCaseNewDisk(t *testing.T) {
	runCase(t, func(g growing) {
		var names []string
		for i := range 400 {
			names = append(names, fmt.Sprint("idle-", i))
		}
		ok(t, g.createTopics(1, nil, names...))
		writer := newClient(t, g.Addrs(), kgo.ProducerBatchCompression(kgo.NoCompression()))
		for i, records := range []int{1, 10, 100} { // the last is large enough to be copied as files
			for range records {
				ok(t, writer.ProduceSync(g.ctx, &kgo.Record{Topic: names[i], Value: make([]byte, 100<<10)}).FirstErr())
			}
		}
		ok(t, errors.Join(g.Await(g.ctx, g.traffic.Drain()), g.Rebalance(g.ctx)))
		a, b, c := g.Nodes[0], g.Nodes[1], g.Nodes[2]
		sizes := g.sizesAt(a)
		if len(sizes) < len(names) || sizes["idle-2-0"] < 100*100<<10 {
			t.Fatalf("the sizes are %v", sizes)
		}

		ok(t, errors.Join(c.Kill(), os.RemoveAll(c.Dir), c.Start()))
		ok(t, g.Await(g.ctx, func() error {
			g.wantServing(a, b)
			return g.inEveryISR(c, sizes)
		}))
		ok(t, a.Kill())
		g.admin = g.adminAt(b, c)
		ok(t, g.Await(g.ctx, func() error {
			_, err := g.admin.ElectLeaders(g.ctx, kadm.ElectPreferredReplica, nil)
			if !slices.ContainsFunc(g.partitionsAt(b, topic), func(p kmsg.MetadataResponseTopicPartition) bool {
				return p.Leader == c.ID
			}) {
				return cmp.Or(err, errors.New("the emptied node leads nothing"))
			}
			return nil
		}))
		g.wantRecords()
		ok(t, a.Start())
	})
}

// wantServing requires that the nodes have lost none of the traffic's partitions that they are to lead, and serve them.
func (t *trial) wantServing(nodes ...*localcluster.Node) {
	t.Helper()
	for _, n := range nodes {
		for _, p := range t.partitionsAt(n, topic) {
			if p.Replicas[0] != n.ID {
				continue
			}
			list := &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: topic,
				Partitions: []kmsg.ListOffsetsRequestTopicPartition{
					{Partition: p.Partition, CurrentLeaderEpoch: -1, Timestamp: -1}}}}}
			var got kmsg.ListOffsetsResponseTopicPartition
			ok(t.T, t.Await(t.ctx, func() error { // the emptied node raises the leader epochs
				got = call[*kmsg.ListOffsetsResponse](t, n, list).Topics[0].Partitions[0]
				return kerr.ErrorForCode(got.ErrorCode)
			}))
			if want := t.traffic.End(); p.Leader != n.ID || got.Offset != want {
				t.Fatalf("partition %d has leader %d and ends at %d, want %d and %d", p.Partition, p.Leader, got.Offset,
					n.ID, want)
			}
		}
	}
}

// inEveryISR is nil when a node says so of itself. Each replica that it lists as in sync must have its data.
func (t *trial) inEveryISR(n *localcluster.Node, sizes map[string]int64) error {
	t.Helper()
	m, err := n.Metadata(t.ctx)
	if err != nil {
		return err
	}
	has, missing := t.sizesAt(n), len(sizes)
	for _, topic := range m.Topics {
		for _, p := range topic.Partitions {
			if name := fmt.Sprint(*topic.Topic, "-", p.Partition); slices.Contains(p.ISR, n.ID) || p.Leader == n.ID {
				if missing--; has[name] < sizes[name] {
					t.Fatalf("%s has leader %d and ISR %v; node %d has %d of its %d bytes",
						name, p.Leader, p.ISR, n.ID, has[name], sizes[name])
				}
			}
		}
	}
	if missing > 0 {
		return fmt.Errorf("node %d is outside %d ISRs", n.ID, missing)
	}
	return nil
}

func TestCaseMarkerIsLostInAnUncleanElection(t *testing.T) {
	runCase(t, func(g growing) {
		a, b, c := g.Nodes[0], g.Nodes[1], g.Nodes[2]
		ok(t, errors.Join(g.createTopics(1, map[string]*string{"min.insync.replicas": new("1")}, "thin"),
			g.createTopics(1, nil, "other")))
		payer := newClient(t, g.Addrs(), kgo.TransactionalID("payer"), kgo.WithContext(g.ctx))
		begin := func(name string) { // find-hanging leaves recent transactions alone
			record := &kgo.Record{Topic: name, Value: []byte("debit"), Timestamp: time.Now().Add(-time.Hour)}
			ok(t, errors.Join(payer.BeginTransaction(), payer.ProduceSync(g.ctx, record).FirstErr()))
		}
		begin("thin")
		ok(t, errors.Join(g.AwaitInSync(g.ctx), c.Stop(g.ctx), payer.EndTransaction(g.ctx, kgo.TryCommit)))
		begin("other") // from here on no coordinator sends the first marker again
		ok(t, payer.EndTransaction(g.ctx, kgo.TryCommit))

		ok(t, errors.Join(a.Pause(), b.Pause(), a.Kill(), b.Kill(),
			os.RemoveAll(filepath.Join(a.Dir, "thin-0")), os.RemoveAll(filepath.Join(b.Dir, "thin-0"))))
		g.each((*localcluster.Node).Start)
		g.flows()
		ok(t, g.Await(g.ctx, func() error {
			m, err := c.Metadata(g.ctx)
			if err == nil && (len(m.Brokers) < 3 || len(g.partitionsAt(c, "thin")[0].ISR) > 0) {
				err = errors.New("the loss is not known yet")
			}
			return err
		}))
		g.flows()
		if p := g.partitionsAt(c, "thin")[0]; p.Leader != -1 {
			t.Fatalf("nobody has asked for an election: %+v", p)
		}
		g.ask("cluster", "elect", "--unclean", "thin")
		ok(t, g.AwaitInSync(g.ctx))
		const warning = "unclean leader election"
		if g.logged(a, warning)+g.logged(b, warning)+g.logged(c, warning) == 0 {
			t.Error("the election is not logged")
		}

		reader := newClient(t, g.Addrs(), kgo.ConsumeTopics("thin"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		ok(t, reader.ProduceSync(g.ctx, &kgo.Record{Topic: "thin", Value: []byte("later")}).FirstErr())
		said, err := exec.CommandContext(g.ctx, *binary, "txn", "find-hanging", "-b", c.Addr).CombinedOutput()
		_, command, found := strings.Cut(string(said), "To abort the first one: sekali ")
		if err == nil || !found || !strings.Contains(command, "--topic thin") {
			t.Fatalf("find-hanging: %v\n%s", err, said)
		}
		g.sekali(strings.Fields(command)...)
		if got := reader.PollRecords(g.ctx, 1).Records(); len(got) != 1 || string(got[0].Value) != "later" {
			t.Fatalf("the reader gets %+v", got)
		}
		g.ask("txn", "find-hanging")
		g.recovered()
	})
}
