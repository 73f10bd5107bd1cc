package broker

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer/peertest"
	"sekali/internal/testkit"
	"sekali/internal/vfs"
	"sekali/meta"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"sekali/internal/testkit/metahook"
)

// trio is a cluster of three servers, or up to five. They share a network in memory and one metadata store, which each
// reaches through a gate. Its test runs under inBubble, unless it calls onRealClock.
type trio struct {
	t      *testing.T
	net    *peertest.Network
	meta   meta.MetadataStore
	change func(*Config)
	log    transcript
	addrs  sync.Map // from the advertised address of a running node to its listener, which changes at a restart

	beforeStart func(*Server) // may be nil

	// By node id.
	disks [6]vfs.FS
	gates [6]*metaGate
	nodes [6]*node
}

// transcript is a log that tests read while servers write it.
type transcript struct{ testkit.Log }

func (l *transcript) has(text string) bool { return strings.Contains(l.String(), text) }

// newTrio starts no server. change may be nil.
func newTrio(t *testing.T, change func(*Config)) *trio {
	t.Helper()
	requireBubble(t)

	m, closer, err := meta.Open("/", vfs.NewMem(), clock.Real())
	if err != nil {
		t.Fatal(err)
	}
	c := &trio{t: t, net: peertest.New(clock.Real()), meta: m, change: change}
	for id := range c.disks {
		c.disks[id] = vfs.NewMem()
	}
	if clock.InBubble() {
		c.delayLinks()
	}

	t.Cleanup(func() {
		if t.Failed() {
			t.Log("\n" + c.log.String())
		}
		for id := range int32(len(c.nodes)) {
			if c.nodes[id] != nil {
				c.gates[id].open()
				c.kill(id)
			}
		}
		c.net.Close()
		if err := closer.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// delayLinks makes replication take time, which no work does in a bubble. Otherwise a client that writes without a
// pause would keep the clock still, and a fault would never meet a write that is under way.
func (c *trio) delayLinks() {
	for from := range int32(len(c.nodes)) {
		for to := range int32(len(c.nodes)) {
			c.net.Delay(from, to, 100*time.Microsecond)
		}
	}
}

// startTrio returns when all three nodes see each other live.
func startTrio(t *testing.T, change func(*Config)) *trio {
	t.Helper()
	return newTrio(t, change).startThree()
}

func (c *trio) startThree() *trio {
	c.t.Helper()
	for id := int32(1); id <= 3; id++ {
		c.start(id)
	}
	c.await("three live nodes", func(v *cluster.View) bool { return v.Live(1) && v.Live(2) && v.Live(3) })
	c.await("the feature level", func(v *cluster.View) bool { return !v.LevelDue(len(c.node(1).cfg.Cluster.Nodes)) })
	return c
}

// quickSuspicion shortens the time after which a silent node is fenced.
func quickSuspicion(c *Config) {
	c.Cluster.Timers = cluster.Timers{Silence: 700 * time.Millisecond, MetaSilence: 900 * time.Millisecond}
}

func (c *trio) node(id int32) *node     { return c.nodes[id] }
func (c *trio) gate(id int32) *metaGate { return c.gates[id] }

func advertised(id int32) string { return fmt.Sprintf("node%d.test:909%[1]d", id) }

// config is that of a new process of a node.
func (c *trio) config(id int32, gate *metaGate) Config {
	cfg := Defaults()
	cfg.Listeners, cfg.Admin = []Listener{{Name: "PLAINTEXT", Addr: "127.0.0.1:0", Advertise: advertised(id)}}, ""
	cfg.Log = slog.New(slog.NewTextHandler(&c.log, nil)).With("on", id)
	cfg.Store.FS, cfg.Store.Dir = c.disks[id], "/data"
	cfg.OffsetsPartitions, cfg.Groups.InitialDelayMs = 3, 0
	cfg.Cluster = &Cluster{NodeID: id, Nodes: []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"},
		Meta: gate, Net: c.net.Start(id)}
	if c.change != nil {
		c.change(&cfg)
	}
	listenInBubble(c.t, &cfg)
	return cfg
}

func (c *trio) start(id int32) {
	c.t.Helper()
	// A start takes no time in a bubble, but its date must tell this process's clock from the others.
	time.Sleep(time.Millisecond)

	c.gates[id] = newMetaGate(c.meta)
	s, err := Open(c.t.Context(), c.config(id, c.gates[id]))
	if err != nil {
		c.t.Fatal(err)
	}
	if c.beforeStart != nil {
		c.beforeStart(s)
	}

	n := &node{Server: s, t: c.t, addr: s.Addrs()[0].String(), ended: s.Start()}
	c.nodes[id] = n
	c.addrs.Store(advertised(id), n.addr)
}

// stop is an orderly stop.
func (c *trio) stop(id int32) {
	c.t.Helper()
	c.nodes[id].stop()
	c.addrs.Delete(advertised(id))
	c.net.Kill(id)
	c.nodes[id] = nil
}

// kill ends a node without a word to peers, clients or the metadata store.
func (c *trio) kill(id int32) {
	c.t.Helper()
	n := c.nodes[id]
	c.addrs.Delete(advertised(id))
	c.gates[id].end()
	c.net.Kill(id)
	for _, conn := range n.open() {
		conn.close(errStop)
	}
	if err := n.stopServing(context.Background()); err != nil {
		c.t.Errorf("node %d: %v", id, err)
	}
	if err := <-n.ended; err != nil {
		c.t.Logf("node %d had failed before its kill: %v", id, err)
	}
	c.nodes[id] = nil
}

// isolate cuts a node off from its peers and the metadata store, but not from clients.
func (c *trio) isolate(id int32) {
	c.gates[id].shut()
	c.net.Isolate(id)
}

func (c *trio) heal() {
	c.net.HealAll()
	for _, g := range c.gates {
		if g != nil {
			g.open()
		}
	}
}

// connected lists the running nodes that reach the metadata store.
func (c *trio) connected() (nodes []*node) {
	for id, n := range c.nodes {
		if n != nil && c.gates[id].isOpen() {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// await waits until the view of every connected node satisfies ok.
func (c *trio) await(what string, ok func(*cluster.View) bool) {
	c.t.Helper()
	for _, n := range c.connected() {
		if !n.core.Await(20*time.Second, ok) {
			c.t.Fatalf("node %d never sees %s", n.nodeID, what)
		}
	}
}

// create makes a topic: with the default factor, or with these replicas for each partition.
func (c *trio) create(name string, partitions int32, replicas ...int32) {
	c.t.Helper()
	c.createWith(name, partitions, nil, replicas...)
}

func (c *trio) createWith(name string, partitions int32, set map[string]string, replicas ...int32) {
	c.t.Helper()
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: -1}
	for i := int32(0); i < partitions && replicas != nil; i++ {
		topic.NumPartitions = -1
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: i, Replicas: replicas})
	}
	for k, v := range set {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: k, Value: new(v)})
	}
	if got := createOn(c.connected()[0], topic); got.ErrorCode != 0 {
		c.t.Fatalf("create %s: code %d: %s", name, got.ErrorCode, *got.ErrorMessage)
	}
	for i := range partitions {
		c.leader(name, i)
	}
}

func createOn(n *node, topic kmsg.CreateTopicsRequestTopic) kmsg.CreateTopicsResponseTopic {
	n.t.Helper()
	req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
	return call[*kmsg.CreateTopicsResponse](n.t, n.dial(), req).Topics[0]
}

func partitionIn(v *cluster.View, topic string, partition int32) *cluster.Partition {
	if t := v.Topic(topic); t != nil {
		return v.Partition(cluster.TP{Topic: t.ID, Partition: partition})
	}
	return nil
}

// leader waits until a connected node leads a partition and all connected nodes know.
func (c *trio) leader(topic string, partition int32) (id int32) {
	c.t.Helper()
	eventually(c.t, "a leader of "+topic, func() bool {
		id = 0
		for _, n := range c.connected() {
			if n.core.Leads(n.store.Catalog().ByName[topic], partition) {
				id = n.nodeID
			}
		}
		for _, n := range c.connected() {
			if p := partitionIn(n.core.View(), topic, partition); p == nil || p.Leader != id {
				return false
			}
		}
		return true
	})
	return id
}

// awaitISR waits until every partition of a topic has so many replicas in sync.
func (c *trio) awaitISR(topic string, size int) {
	c.t.Helper()
	c.await("the in-sync replicas of "+topic, func(v *cluster.View) bool {
		t := v.Topic(topic)
		for i := 0; t != nil && i < len(t.Partitions); i++ {
			if p := t.Partitions[i]; p == nil || len(p.ISR) != size || !v.Live(p.ISR[0]) {
				return false
			}
		}
		return t != nil
	})
}

// client is a franz-go client that starts from the running nodes.
func (c *trio) client(opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	cl := c.newClient(opts...)
	c.t.Cleanup(cl.Close)
	return cl
}

// newClient is client for a caller that closes it.
func (c *trio) newClient(opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	var seeds []string
	for _, n := range c.connected() {
		seeds = append(seeds, advertised(n.nodeID))
	}
	dial := func(ctx context.Context, network, name string) (net.Conn, error) {
		addr, ok := c.addrs.Load(name)
		if !ok {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
		return dialListener(ctx, network, addr.(string))
	}
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(seeds...), kgo.Dialer(dial),
		kgo.AlwaysRetryEOF(), // a node may be killed before its first response on a connection
		kgo.MetadataMinAge(20 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond })}, opts...)...)
	if err != nil {
		c.t.Fatal(err)
	}
	return cl
}

// metaGate is one process's way to the metadata store. While it is shut, calls wait and no change is delivered.
type metaGate struct {
	metahook.Store

	mu        sync.Mutex
	opened    chan struct{} // closed while the gate is open
	ended     chan struct{} // closed when the process is killed
	compacted bool          // the changes that wait at the gate are lost
	gap       bool          // the next Watch reports that
}

func newMetaGate(m meta.MetadataStore) *metaGate {
	g := &metaGate{opened: make(chan struct{}), ended: make(chan struct{})}
	g.Store = metahook.Store{MetadataStore: m, Before: g.before, Deliver: g.deliver}
	close(g.opened)
	return g
}

func (g *metaGate) isOpen() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	select {
	case <-g.opened:
		return true
	default:
		return false
	}
}

func (g *metaGate) shut() {
	if g.isOpen() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.opened = make(chan struct{})
	}
}

func (g *metaGate) open() {
	if !g.isOpen() {
		g.mu.Lock()
		defer g.mu.Unlock()
		close(g.opened)
	}
}

func (g *metaGate) end() {
	g.shut()
	close(g.ended)
}

// compact makes the store forget the changes that a shut gate holds back.
func (g *metaGate) compact() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.compacted = true
}

func (g *metaGate) pass(ctx context.Context) error {
	g.mu.Lock()
	opened := g.opened
	g.mu.Unlock()
	select {
	case <-opened:
		return nil
	case <-g.ended:
		return meta.ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g *metaGate) before(ctx context.Context, call metahook.Call) error {
	if call != metahook.Watch {
		return g.pass(ctx)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.gap {
		g.gap = false
		return meta.ErrCompacted
	}
	return nil
}

func (g *metaGate) deliver(ctx context.Context) error {
	if err := g.pass(ctx); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.gap, g.compacted = g.compacted, false; g.gap {
		return meta.ErrCompacted
	}
	return nil
}
