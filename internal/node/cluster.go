package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/heal"
	"sekali/internal/cluster/imaging"
	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/receipts"
	"sekali/internal/cluster/replica"
	"sekali/internal/cluster/shareroute"
	"sekali/internal/cluster/status"
	"sekali/internal/cluster/tunnel"
	"sekali/internal/cluster/txnroute"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

const (
	timeoutDefault = 5 * time.Second
	handoverMax    = 30 * time.Second
	leaveMax       = 2 * time.Second
)

// Cluster makes a node one of several. The caller closes Meta, Net and Lock, after the node.
type Cluster struct {
	NodeID int32
	Nodes  []string // until Meta has a cluster.Roster: the peer address of every node, by id from 1
	Meta   meta.MetadataStore
	Net    peer.Net  // Open calls Listen
	Lock   io.Closer // the result of store.Lock, if the caller holds it; nil: Open locks the directory

	// Roster, if set, is the nodes as the process knows them, in place of Nodes.
	Roster func() cluster.Roster

	// These concern this node's member of the metadata store, and may be nil.
	MetaLeader     func() int32 // the node that leads it; -1: none is known
	Quorum         func() Quorum
	MoveLeadership func(context.Context) error
	Findings       func() []status.Finding
	Differing      func() []int32 // the nodes with another history
	Voters         func() []int32
	CheckWithout   func(ctx context.Context, node int32) error // whether it can go on without that node's member

	MoveLeadershipTo func(ctx context.Context, node int32) error // see cluster.Config.MoveMetaLeader

	// Zero durations mean the defaults.
	Timers           cluster.Timers
	Stall, Lag, Hold time.Duration // see replica.Timers
	Timeout          time.Duration // of each call that needs the metadata store
	MoveRate         func() int64  // see replica.Config; may be nil

	LevelMax    int                  // see cluster.Config
	HealAfter   func() time.Duration // likewise
	ResumeAfter time.Duration        // likewise

	Missing map[int32]time.Duration // see cluster.Config

	// AdminPort, if set, was opened for the wait at the start, and is the server's from Open on.
	AdminPort interface{ Waiting(reason string) }

	RackReads bool // followers serve the consumers of their racks

	// With SharedMemory the node keeps its receipts there, and otherwise in Receipts, which may be nil.
	SharedMemory bool
	Receipts     *receipts.Book
	Trust        Trust

	// Tunneled, if set, takes a connection that another node has made by DialNode. It must not block.
	Tunneled func(nc net.Conn, caller string)

	// Listeners and Rack are what the node registers. They are read after Config.StoreOpened has run.
	Listeners   []cluster.Listener
	Rack        string
	Incarnation string // differs at every start; empty: random
}

// Quorum is the health of the metadata store as one member sees it.
type Quorum struct {
	Leader        int32 // -1: none is known
	Term          uint64
	Voters        []int32
	Learners      []int32
	Rev           meta.Rev
	Bytes, Quota  int64 // of live keys and values, and their limit
	FileBytes     int64
	LeaderChanges int64
	Alarms        []string
}

// member is what a node has only in a cluster.
type member struct {
	*Cluster
	timeout time.Duration
	known   incarnations // before this start

	next atomic.Pointer[cluster.View] // never older than the store's catalog
	view atomic.Pointer[cluster.View] // never newer

	agent    *cluster.Agent
	replicas *replica.Manager
	healer   *heal.Service
	txns     *txnroute.Router
	queues   *shareroute.Router
	joined   atomic.Bool      // these are set
	images   *imaging.Service // set before the links start
	tunnels  *tunnel.Hub      // likewise

	changed    broadcast    // a view was published, or a log took or lost a role
	caughtUp   atomic.Int64 // a retention.Moment: the view has every change from before it
	configured atomic.Int64 // a meta.Rev: the settings in next have not changed since
	strays     strays
	progress   sync.Map // of Progress, by node id
	breaks     breaks
	pids       pidFloor
	ends       *soleEnds
	book       *receipts.Book
	shared     *vfs.SharedMemory // holds the book; may be nil
	handedOver atomic.Bool
}

func newMember(c *Cluster) (*member, error) {
	if !c.Members().Has(c.NodeID) || c.Meta == nil || c.Net == nil {
		return nil, fmt.Errorf("a cluster node needs one of the ids %v, a metadata store and a network", c.Members().IDs())
	}

	m := &member{Cluster: c, timeout: cmp.Or(c.Timeout, timeoutDefault)}
	m.breaks.down = map[int32]int64{}
	return m, nil
}

// assembleMember is assemble for a cluster node. It opens the store as soon as a majority of the nodes is up, and then
// joins the cluster.
func (n *Node) assembleMember(ctx context.Context, c store.Config) (err error) {
	m, err := newMember(n.cfg.Cluster)
	if err != nil {
		return err
	}

	n.member = m
	n.cfg.Meta = boundedMeta{m.Meta, n.clk, m.timeout}
	c.NodeID, c.NewNodeID = m.NodeID, &m.NodeID
	c.Meta, c.MetaElsewhere = m.Meta, true
	c.Cluster = &store.Cluster{
		Prepare: m.prepare, Hosts: m.hosts, Applied: m.publish, Changed: m.logsChanged, Place: m.place, Timeout: m.timeout,
		Removed: m.removed, Spared: m.spared, Dropped: m.dropped, CheckIDs: m.checkIDs, Files: m.files,
		Shares: m.shares, InSync: m.inSync, ProducersLost: m.pids.need, Confirm: m.askForConfirmation,
	}

	if m.Lock == nil {
		n.lock, err = store.Lock(c)
		if err != nil {
			return err
		}
	}
	if err := n.share(&c); err != nil {
		return err
	}

	for {
		err = n.openReplicas(ctx, c)
		if !errors.Is(err, store.ErrNoQuorum) {
			break
		}
		n.log.Warn("waiting for a majority of the nodes; nothing is served until then",
			"nodes", m.Members().IDs(), "help", "start the other nodes, and check that they reach each other")
		m.reportWait(fmt.Sprintf("a majority of the nodes %v must be up", m.Members().IDs()))
	}
	m.reportWait("")
	if err != nil {
		return err
	}

	if f := n.cfg.StoreOpened; f != nil {
		if err := f(n.store); err != nil {
			return err
		}
	}
	if err := n.openTier(); err != nil {
		return err
	}
	return n.join(ctx, c)
}

// reportWait tells the admin port what holds up the start, or that nothing does.
func (m *member) reportWait(reason string) {
	if m.AdminPort != nil {
		m.AdminPort.Waiting(reason)
	}
}

// openReplicas checks that this program and this directory fit the cluster, and opens the store. If it fails for lack
// of a quorum it has changed nothing, and may be called again.
func (n *Node) openReplicas(ctx context.Context, c store.Config) (err error) {
	if _, err := n.cfg.Meta.Barrier(ctx); err != nil {
		return err
	}
	if err := n.checkLevel(ctx); err != nil {
		return err
	}
	if err := n.checkIncarnations(ctx, c); err != nil {
		return err
	}

	if err := n.prepareStore(ctx, &c); err != nil {
		return err
	}
	n.store, err = store.Open(c)
	return err
}

// join builds the parts that talk to the other nodes, loads the engine, and starts them all. It listens to the peers
// only then, so that no message meets a part that is missing.
func (n *Node) join(ctx context.Context, c store.Config) error {
	m := n.member
	identity, err := store.ReadIdentity(c.FS, c.Dir)
	if err != nil {
		return err
	}

	incarnation := cmp.Or(m.Incarnation, rand.Text())
	book, boot := n.openReceipts(identity.DirectoryID)
	m.book = book
	book.NoteRevision(m.view.Load().Rev())

	m.ends = &soleEnds{n: n, directory: identity.DirectoryID}
	m.ends.compare()

	timers := m.Timers
	timers.Stall = m.Stall
	m.agent = cluster.NewAgent(cluster.Config{
		ID: m.NodeID, Nodes: len(m.Nodes), Directory: identity.DirectoryID, Incarnation: incarnation,
		Continues: n.continued(c), Boot: boot,
		Listeners: m.Listeners, Peer: m.Peer(), Voters: m.Voters, Rack: m.Rack, LevelMax: m.LevelMax,
		Net:  tellingTime{m.Net, n.store.Timekeeper().Calm()},
		Meta: m.Meta, Clock: n.clk, Log: n.log, View: m.view.Load, MetaLeader: m.MetaLeader,
		MinISR: int(c.Topic.StatedMinISR()), Unclean: strings.EqualFold(c.Topic.Value(uncleanSetting), "true"),
		Timers: timers, Fatal: n.fail, Usage: n.usage, HealAfter: m.HealAfter,
		ResumeAfter: m.ResumeAfter, MoveMetaLeader: m.MoveLeadershipTo, Flush: func() { probeFlush(c, n.clk) },
		OutdatedChanged: n.outdatedChanged, MetaDiffering: m.Differing, Missing: m.Missing,
		LeaseResumed: m.changed.send,
		Probing:      n.probing, Full: n.store.Disks().Data.Full, NearlyFull: n.store.Disks().Data.NearlyFull,
	})

	m.healer = heal.New(heal.Config{
		ID: m.NodeID, Store: n.store, Agent: m.agent, Net: m.Net, Clock: n.clk, Log: n.log, View: m.view.Load,
		Receipts: book,
	})
	m.replicas = replica.New(replica.Config{
		ID: m.NodeID, Store: n.store, Agent: m.agent, Net: m.Net, Clock: n.clk, Log: n.log, View: m.view.Load,
		Timers: replica.Timers{Stall: m.Stall, Lag: m.Lag, Hold: m.Hold}, Leadership: n.leadership,
		MoveRate: m.MoveRate, Heal: m.healer, Receipts: book, RackReads: m.RackReads,
		Kept: func() { n.listStrays(&m.strays) },
	})
	m.txns = txnroute.New(txnroute.Config{
		ID: m.NodeID, Incarnation: incarnation, Net: m.Net, Clock: n.clk, View: m.view.Load,
	})
	m.queues = n.openShares(shareroute.Config{ID: m.NodeID, Incarnation: incarnation, Net: m.Net, View: m.view.Load})
	m.joined.Store(true)

	n.cfg.Engine.Cluster = m.engineHooks()
	if err := n.loadEngine(ctx, c); err != nil {
		return err
	}

	// The agent registers the node together with the copies that a recovery has cut, which may lack records.
	var cut []cluster.TP
	for _, tp := range n.store.Shortened() {
		cut = append(cut, keyOf(tp))
	}
	if err := n.recordIncarnation(c, incarnation); err != nil {
		return err
	}

	n.Watchers.Add(n.demotionFindings)
	n.Watchers.Add(n.staleFindings)

	m.agent.Start(cut)
	m.images = imaging.New(imaging.Config{
		ID: m.NodeID, Incarnation: incarnation, Net: m.Net, Clock: n.clk, View: m.view.Load,
		Store: n.store, Replicas: m.replicas, Txns: n.engine.Txns(), Trims: &n.Trims,
	})
	m.tunnels = tunnel.New(m.Net, m.tunneled)

	m.txns.Start(n.engine)
	m.replicas.Start()
	m.healer.Start(m.replicas.Changed)
	m.Net.Listen(peer.Handler{Message: n.receive, Up: m.up, Broke: n.broke})

	n.tickers.Go(n.markLevel)
	n.tickers.Go(func() { n.releaseTombstones(c) })
	n.tickers.Go(n.followViews)
	n.tickers.Go(n.reservePIDs)
	n.tickers.Go(m.ends.follow)
	return nil
}

const uncleanSetting = "unclean.leader.election.enable"

// receive hands a peer's message to the part of the node that it is for.
func (n *Node) receive(from int32, msg peer.Message) {
	switch m := n.member; msg := msg.(type) {
	case *peer.Heartbeat:
		n.hearTime(from, msg)
		m.progress.Store(from, Progress{Rev: meta.Rev(msg.Revision), At: n.clk.Mono()})
		m.replicas.DiskFull(from, msg.Full)
		if msg.Full {
			n.noteFullDisk()
		}
		m.agent.Heartbeat(from, msg)
	case *peer.Replication:
		switch {
		case msg.HasTxn():
			msg.Done()
			m.txns.Receive(from, msg)
		case msg.HasShare():
			m.queues.Receive(from, msg)
		case msg.HasUsage():
			msg.Done()
			m.agent.Usage(from, msg)
		case msg.HasTunnel():
			m.tunnels.Receive(from, msg)
		case msg.HasRange():
			m.healer.Receive(from, msg)
		case msg.HasBackup():
			m.images.Receive(from, msg)
		default:
			m.replicas.Receive(from, msg)
		}
	}
}

// reservePIDs takes the first block of producer ids early, so that producers can start while the metadata store is out
// of reach. After a failure the first producer reserves it.
func (n *Node) reservePIDs() {
	select {
	case <-n.Ready():
		_, _ = n.engine.PIDs().Next()
	case <-n.closing:
	}
}

// Handover is the first step of an orderly stop, while the node still serves: its leaderships, that of the metadata
// store too, move to other nodes. It does nothing on a single node. The stop may go on after an error.
func (n *Node) Handover(ctx context.Context) error {
	m := n.member
	if m == nil {
		return nil
	}

	m.handedOver.Store(true)
	ctx, cancel := clock.WithTimeout(ctx, n.clk, handoverMax)
	defer cancel()

	if m.MoveLeadership != nil {
		moving, cancel := clock.WithTimeout(ctx, n.clk, leaveMax)
		if err := m.MoveLeadership(moving); err != nil {
			n.log.Info("leadership of the metadata store was not moved", "err", err)
		}
		cancel()
	}

	return m.agent.Drain(ctx)
}

// leave fences the node if it has handed over, and ends every role, which fails all who wait for a commit.
func (n *Node) leave(ctx context.Context) {
	m := n.member
	if m == nil || !m.joined.Load() {
		return
	}

	if m.handedOver.Load() {
		ctx, cancel := clock.WithTimeout(context.WithoutCancel(ctx), n.clk, leaveMax)
		defer cancel()
		m.ends.record(ctx)
		if err := m.agent.Leave(ctx); err != nil {
			n.log.Info("the node stops without leaving the cluster; the others will fence it", "err", err)
		}
	}

	if m.images != nil {
		m.images.Close()
		m.tunnels.Close()
	}
	m.replicas.Close()
	m.healer.Close()
	m.txns.Close()
	m.agent.Close()

	n.recordStop()
	n.closeReceipts()
}

// Timeout is how long a call of a cluster node waits for the metadata store.
func (n *Node) Timeout() time.Duration { return n.member.timeout }

// Elect is cluster.Agent.Elect within the Timeout.
func (n *Node) Elect(tps []cluster.TP, unclean bool) []error {
	ctx, cancel := clock.WithTimeout(context.Background(), n.clk, n.member.timeout)
	defer cancel()
	return n.member.agent.Elect(ctx, tps, unclean)
}

// Clustered reports whether the node is one of several.
func (n *Node) Clustered() bool { return n.member != nil }

// Agent is the node's part in the cluster's decisions; nil on a single node.
func (n *Node) Agent() *cluster.Agent {
	if n.member == nil {
		return nil
	}
	return n.member.agent
}

// Replicas leads and follows the hosted logs; nil on a single node.
func (n *Node) Replicas() *replica.Manager {
	if n.member == nil {
		return nil
	}
	return n.member.replicas
}

// Healer restores the damaged ranges of the hosted logs; nil on a single node.
func (n *Node) Healer() *heal.Service {
	if n.member == nil || !n.member.joined.Load() {
		return nil
	}
	return n.member.healer
}

// Quorum is the health of the metadata store; zero without Cluster.Quorum.
func (n *Node) Quorum() Quorum {
	if n.member == nil || n.member.Quorum == nil {
		return Quorum{Leader: cluster.NoNode}
	}
	return n.member.Quorum()
}

// Ready is closed once the cluster counts this node as live; on a single node it always is.
func (n *Node) Ready() <-chan struct{} {
	if n.member == nil {
		ready := make(chan struct{})
		close(ready)
		return ready
	}
	return n.member.agent.Ready()
}
