package sekalitest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"sekali/internal/broker"
	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/vfs"
	"sekali/meta"
)

const pollEvery = 5 * time.Millisecond

// node is a machine: its port and its disk outlive its processes.
type node struct {
	id      int32
	port    net.Listener
	dir     string
	mem     *vfs.Mem                // nil with OnDisk; under Broker.lifecycle
	started bool                    // it is on the cluster's network; under Broker.lifecycle
	process atomic.Pointer[process] // nil while the node is down
}

// process is a node from one start to its kill.
type process struct {
	server     *broker.Server
	kafka, web *inbox
	disk       *vfs.Injector // nil without OnDisk

	// alive ends first at a kill. Nothing that the server does afterwards reaches a client, the metadata or the log.
	alive context.Context
	die   context.CancelFunc
}

func (p *process) owner() front.Caller { return p.server.Front().As(front.Owner) }

// Kill ends nodes as kill -9 does; without arguments all of them, at the same moment. Nothing is flushed or handed
// over, and requests under way get no response. What a node has written survives, flushed or not. Until
// [Broker.Restart] its address resets every connection. A node that is down stays so.
func (b *Broker) Kill(node ...int) {
	b.t.Helper()
	b.kill(b.pick("Kill", node), false)
}

// PowerCut is [Broker.Kill], and the nodes also lose all that they had not flushed. That never includes
// acknowledged records. It ends a test that uses [OnDisk].
func (b *Broker) PowerCut(node ...int) {
	b.t.Helper()
	if b.nodes[0].mem == nil {
		b.t.Fatalf("sekalitest: PowerCut needs the simulated disk; leave out OnDisk, or use Kill")
	}
	b.kill(b.pick("PowerCut", node), true)
}

// Restart starts nodes again on their data and their addresses. Without arguments it starts those that are down, or, if
// none is, all. A node that still runs is killed first. Restart returns when the nodes serve; if the whole cluster runs
// then, also when every replica is in sync, so that the next node can be killed.
func (b *Broker) Restart(node ...int) {
	b.t.Helper()
	nodes := b.pick("Restart", node)
	if down := slices.DeleteFunc(slices.Clone(nodes), isRunning); len(node) == 0 && len(down) > 0 {
		nodes = down
	}

	b.kill(nodes, false)
	b.check("Restart", b.restart(nodes))
}

func isRunning(n *node) bool { return n.process.Load() != nil }

func (b *Broker) pick(call string, ids []int) []*node {
	b.t.Helper()
	if len(ids) == 0 {
		return b.nodes
	}

	var nodes []*node
	for _, id := range ids {
		if id < 1 || id > len(b.nodes) {
			b.t.Fatalf("sekalitest: %s: there is no node %d; the nodes are 1 to %d", call, id, len(b.nodes))
		}
		nodes = append(nodes, b.nodes[id-1])
	}
	return nodes
}

func (b *Broker) running() (all []*process) {
	for _, n := range b.nodes {
		if p := n.process.Load(); p != nil {
			all = append(all, p)
		}
	}
	return all
}

// kill first cuts all the processes off from the world, so that none sees another end, and then frees what they hold.
func (b *Broker) kill(nodes []*node, powerCut bool) {
	b.lifecycle.Lock()
	defer b.lifecycle.Unlock()

	var killed []*process
	for _, n := range nodes {
		if p := n.process.Swap(nil); p != nil {
			p.die()
			killed = append(killed, p)
		}
	}

	for _, n := range nodes {
		if b.peers != nil && n.started {
			b.peers.Kill(n.id)
		}
		n.started = false
		switch {
		case powerCut:
			n.mem = n.mem.Crash(vfs.CrashPlan{})
		case n.mem != nil:
			n.mem = n.mem.Kill()
		}
	}

	for _, p := range killed {
		if p.disk != nil {
			p.disk.Add(vfs.Rule{Err: vfs.ErrDead})
		}
	}
	for _, p := range killed {
		_ = p.server.Abort() // it fails, since its disk is gone
	}
}

func (b *Broker) restart(nodes []*node) error {
	for _, n := range nodes {
		if err := b.start(n); err != nil {
			return fmt.Errorf("node %d: %w", n.id, err)
		}
	}

	if b.peers == nil {
		return nil
	}
	return b.await("the nodes to be live and in sync", b.settled)
}

func (b *Broker) start(n *node) error {
	b.lifecycle.Lock()
	defer b.lifecycle.Unlock()
	if isRunning(n) {
		return nil
	}

	p := &process{kafka: newInbox(n.port.Addr()), web: newInbox(b.web.Addr())}
	p.alive, p.die = context.WithCancel(context.Background())

	c, addr := b.config, n.port.Addr().String()
	c.Listeners = []broker.Listener{{Name: "PLAINTEXT", Addr: addr, Advertise: addr, Ln: p.kafka}}
	c.HTTP.Listeners = []broker.Listener{{Name: "PLAINTEXT", Addr: b.web.Addr().String(), Ln: p.web}}
	c.Log = slog.New(slog.NewTextHandler(whileAlive{p.alive, &b.log}, nil)).With("on", n.id)
	c.Store.Dir, c.Store.FS = n.dir, n.mem
	if n.mem == nil {
		p.disk = vfs.Inject(vfs.OS())
		c.Store.FS = p.disk
	}
	if b.peers != nil {
		c.Cluster = &broker.Cluster{NodeID: n.id, Nodes: b.Addrs(), Net: b.peers.Start(n.id),
			Meta: metaWhileAlive{b.meta, p.alive}}
		n.started = true
	}

	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var err error
	p.server, err = broker.Open(ctx, c)
	if err != nil {
		p.die()
		return err
	}

	ended := p.server.Start()
	b.goroutines.Go(func() {
		if err := <-ended; err != nil && p.alive.Err() == nil {
			b.t.Errorf("sekalitest: node %d has stopped: %v", n.id, err)
		}
	})
	n.process.Store(p)
	return nil
}

// await polls until ok holds for every running node.
func (b *Broker) await(what string, ok func(context.Context, *process) bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for _, p := range b.running() {
		for p.alive.Err() == nil && !ok(ctx, p) {
			if !clock.SleepUnless(b.clock, pollEvery, ctx.Done()) {
				return fmt.Errorf("waited %v for %s", patience, what)
			}
		}
	}
	return nil
}

// settled reports whether p sees the running nodes live and, if those are all, every replica in sync.
func (b *Broker) settled(ctx context.Context, p *process) bool {
	live, err := p.owner().Nodes(ctx)
	missing := func(n *node) bool { return isRunning(n) && !slices.Contains(live, n.id) }
	if err != nil || slices.ContainsFunc(b.nodes, missing) {
		return false
	}

	if len(b.running()) < len(b.nodes) {
		return true
	}
	topics, err := p.owner().Topics(ctx)
	for _, t := range topics {
		for _, partition := range t.Partitions {
			if partition.Leader < 0 || len(partition.ISR) < len(partition.Replicas) {
				return false
			}
		}
	}
	return err == nil
}

// metaWhileAlive keeps a killed process from changing the cluster's metadata.
type metaWhileAlive struct {
	meta.MetadataStore
	alive context.Context
}

func (m metaWhileAlive) Txn(ctx context.Context, conds []meta.Cond, then []meta.Op) (meta.Outcome, error) {
	if err := m.alive.Err(); err != nil {
		return meta.Outcome{}, errors.Join(meta.ErrClosed, err)
	}
	return m.MetadataStore.Txn(ctx, conds, then)
}
