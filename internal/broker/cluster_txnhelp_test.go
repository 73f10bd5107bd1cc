package broker

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/broker/api"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/engine"
	"sekali/internal/testkit/rawclient"
)

// txnProtocol is the request versions of one transaction protocol.
type txnProtocol struct {
	name                  string
	produce, offsets, end int16
}

var txnProtocols = []txnProtocol{{"TV1", 11, 4, 4}, {"TV2", 12, 5, 5}}

func inBothProtocols(t *testing.T, test func(*testing.T, txnProtocol)) {
	for _, p := range txnProtocols {
		runInBubble(t, p.name, func(t *testing.T) {
			test(t, p)
		})
	}
}

func fewTxnShards(c *Config) { c.TxnPartitions = 3 }

// startTxnTrio creates the topics t1, t2 and t3, each led by the node of its number. change may be nil.
func startTxnTrio(t *testing.T, change func(*Config)) *trio {
	t.Helper()
	c := startTrio(t, func(cfg *Config) {
		if fewTxnShards(cfg); change != nil {
			change(cfg)
		}
	})
	for id := int32(1); id <= 3; id++ {
		c.create(fmt.Sprint("t", id), 1, id, id%3+1, (id+1)%3+1)
	}
	if err := c.node(1).engine.EnsureTxns(); err != nil {
		t.Fatal(err)
	}
	c.awaitISR(engine.TxnTopic, 3)
	return c
}

// shardLedBy returns a partition of an internal topic that a node leads.
func (c *trio) shardLedBy(topic string, id int32) *cluster.Partition {
	c.t.Helper()
	for n := range int32(3) {
		if c.leader(topic, n) == id {
			return partitionIn(c.node(id).core.View(), topic, n)
		}
	}
	c.t.Fatalf("node %d leads no partition of %s", id, topic)
	return nil
}

// idOn names a transactional id or a group that a node coordinates.
func (c *trio) idOn(topic string, id int32, prefix string) string {
	c.t.Helper()
	shard := c.shardLedBy(topic, id).TP.Partition
	for i := 0; ; i++ {
		if name := prefix + strconv.Itoa(i); coord.Partition(name, 3) == shard {
			return name
		}
	}
}

// crash is kill without the wait for requests under way.
func (c *trio) crash(id int32) {
	c.t.Helper()
	c.gate(id).shut()
	c.net.Kill(id)
	c.node(id).core.CloseEngine()
	c.kill(id)
}

// edit lets fn see and change the messages between nodes, one at a time.
func (c *trio) edit(fn func(from, to int32, m *peer.Replication)) {
	var mu sync.Mutex
	c.net.Filter(func(from, to int32, m peer.Message) time.Duration {
		if r, ok := m.(*peer.Replication); ok && fn != nil {
			mu.Lock()
			defer mu.Unlock()
			fn(from, to, r)
		}
		return 0
	})
}

// dropBatches takes the records of a partition out of a message, and reports whether there were any.
func dropBatches(m *peer.Replication, p *cluster.Partition) bool {
	kept := slices.DeleteFunc(slices.Clone(m.Batches), func(b peer.Batches) bool {
		return b.TP == p.TP && b.Next > b.From
	})
	dropped := len(kept) < len(m.Batches)
	m.Batches = kept
	return dropped
}

// trioProducer is a transactional producer that finds leaders and coordinators, and repeats what is retriable.
type trioProducer struct {
	txnProtocol
	c     *trio
	id    string
	pid   int64
	epoch int16
	seq   map[string]int32
}

func (c *trio) producer(p txnProtocol, id string) *trioProducer {
	c.t.Helper()
	x := &trioProducer{txnProtocol: p, c: c, id: id, seq: map[string]int32{}}
	x.insist("InitProducerId", func() int16 {
		resp := call[*kmsg.InitProducerIDResponse](c.t, x.coordinator().dial(), x.initRequest())
		x.pid, x.epoch = resp.ProducerID, resp.ProducerEpoch
		return resp.ErrorCode
	})
	return x
}

func (x *trioProducer) initRequest() *kmsg.InitProducerIDRequest {
	return &kmsg.InitProducerIDRequest{Version: 4, TransactionalID: &x.id, TransactionTimeoutMillis: 60_000,
		ProducerID: -1, ProducerEpoch: -1}
}

func (x *trioProducer) insist(what string, attempt func() int16) {
	x.c.t.Helper()
	eventually(x.c.t, what, func() bool {
		code := kerr.TypedErrorForCode(attempt())
		if code != nil && !code.Retriable && code != kerr.ConcurrentTransactions {
			x.c.t.Fatalf("%s of %s: %v", what, x.id, code)
		}
		return code == nil
	})
}

func (x *trioProducer) coordinator() (n *node) {
	c := x.c
	c.t.Helper()
	asked := c.connected()[0].dial()
	eventually(c.t, "a coordinator of "+x.id, func() bool {
		found := call[*kmsg.FindCoordinatorResponse](c.t, asked, &kmsg.FindCoordinatorRequest{Version: 4,
			CoordinatorType: api.CoordinatorTxn, CoordinatorKeys: []string{x.id}}).Coordinators[0]
		if found.ErrorCode == 0 {
			n = c.node(found.NodeID)
		}
		return n != nil && slices.Contains(c.connected(), n)
	})
	return n
}

// add registers partition 0 of a topic, if the protocol leaves that to the client.
func (x *trioProducer) add(topic string) {
	x.c.t.Helper()
	if x.produce >= implicitAddVersion {
		return
	}
	x.insist("AddPartitionsToTxn", func() int16 {
		raw := rawProducer{t: x.c.t, c: x.coordinator().dial(), id: x.id, pid: x.pid, epoch: x.epoch}
		return raw.add(3, topic)[0]
	})
}

func (x *trioProducer) produceRequest(topic, value string) *kmsg.ProduceRequest {
	b := batch.Builder{BaseTime: time.Now().UnixMilli()}
	b.Add(batch.Record{Value: []byte(value)})
	req := rawclient.Produce(x.produce, topic, 0, b.Done(batch.AttrTransactional, x.pid, x.epoch, x.seq[topic]))
	req.TransactionID = &x.id
	return req
}

// write adds a record to partition 0 of each topic.
func (x *trioProducer) write(value string, topics ...string) {
	c := x.c
	c.t.Helper()
	for _, topic := range topics {
		x.add(topic)
		x.insist("Produce", func() int16 {
			return produced(c.t, c.node(c.leader(topic, 0)).dial(), x.produceRequest(topic, value)).ErrorCode
		})
		x.seq[topic]++
	}
}

// stage adds an offset for t1-0 to the transaction.
func (x *trioProducer) stage(group string, offset int64) {
	c := x.c
	c.t.Helper()
	if x.offsets < api.TxnCommitAdds {
		x.insist("AddOffsetsToTxn", func() int16 {
			return call[*kmsg.AddOffsetsToTxnResponse](c.t, x.coordinator().dial(), &kmsg.AddOffsetsToTxnRequest{Version: 3,
				TransactionalID: x.id, ProducerID: x.pid, ProducerEpoch: x.epoch, Group: group}).ErrorCode
		})
	}
	x.insist("TxnOffsetCommit", func() int16 {
		raw := rawProducer{t: c.t, c: c.coordinator(group).dial(), id: x.id, pid: x.pid, epoch: x.epoch}
		return raw.code(raw.stage(x.offsets, group, [16]byte{}, offset))
	})
}

func (x *trioProducer) endRequest(commit bool) *kmsg.EndTxnRequest {
	return &kmsg.EndTxnRequest{Version: x.end, TransactionalID: x.id, ProducerID: x.pid, ProducerEpoch: x.epoch,
		Commit: commit}
}

// finish ends the transaction and waits until its markers are written.
func (x *trioProducer) finish(commit bool) {
	t := x.c.t
	t.Helper()
	x.insist("EndTxn", func() int16 {
		resp := call[*kmsg.EndTxnResponse](t, x.coordinator().dial(), x.endRequest(commit))
		if resp.ErrorCode == 0 && x.end >= 5 {
			x.pid, x.epoch = resp.ProducerID, resp.ProducerEpoch
			clear(x.seq)
		}
		return resp.ErrorCode
	})
	want := map[bool]string{true: "CompleteCommit", false: "CompleteAbort"}[commit]
	eventually(t, want, func() bool { return describeTxn(t, x.coordinator().dial(), x.id).State == want })
}

// begin sends a request and returns its connection.
func begin(n *node, req kmsg.Request) *rawclient.Client {
	n.t.Helper()
	conn := n.dial()
	if err := conn.Send(req); err != nil {
		n.t.Fatal(err)
	}
	return conn
}

// committedValues returns what a read_committed consumer sees of partition 0, and whether a transaction is open there.
func committedValues(t *testing.T, conn *rawclient.Client, topic string) (values []string, open bool) {
	t.Helper()
	req := rawclient.Fetch(12, topic, 0, 0)
	req.IsolationLevel = 1
	p := fetched(t, conn, req)
	if p.ErrorCode != 0 {
		return nil, true
	}
	aborting := map[int64]bool{}
	for _, v := range batches(t, p.RecordBatches) {
		pid, _ := v.Producer()
		for _, a := range p.AbortedTransactions {
			aborting[pid] = aborting[pid] || a.ProducerID == pid && a.FirstOffset == v.BaseOffset()
		}
		if v.Attrs().Control() {
			aborting[pid] = false
		} else if !aborting[pid] {
			if err := v.Records(func(r batch.Record) error {
				values = append(values, string(r.Value))
				return nil
			}); err != nil {
				t.Fatal(err)
			}
		}
	}
	return values, p.LastStableOffset < p.HighWatermark
}

// wantValues checks what is committed in topics that have no open transaction.
func (c *trio) wantValues(want []string, topics ...string) {
	c.t.Helper()
	for _, topic := range topics {
		n := c.node(c.leader(topic, 0))
		log := n.store.Catalog().ByName[topic].Partitions[0]
		eventually(c.t, "the high watermark of "+topic, func() bool { return n.topology.Settled(log) })
		if got, open := committedValues(c.t, n.dial(), topic); open || !slices.Equal(got, want) {
			c.t.Fatalf("%s has %q, open %v; want %q", topic, got, open, want)
		}
	}
}
