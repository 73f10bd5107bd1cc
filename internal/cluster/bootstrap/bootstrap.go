// Package bootstrap takes a process from its command line to a running etcd member: it finds the node's place in the
// list or asks for one, and founds the cluster, restarts the member, or replaces one that was lost with its disk. While
// the node runs, it keeps the peers and etcd's members in line with the cluster's roster.
//
// The first node founds the cluster when every listed node is up and has stored a nonce. A directory whose nonce is not
// among the founders' never starts as a founder, so no etcd member runs again without the files that it voted with.
//
// # Changes of membership
//
// Every change of the nodes is first a compare-and-swap of the roster.
//
//   - join: A node calls the newcomer back at its address, adds it to the roster, and adds its etcd member: as a
//     learner, or as a voter if the number of voters is even.
//   - replace: The node's copies are all given up (T2), its place is marked vacant, and its etcd member is removed. The
//     next join under its id clears the mark.
//   - remove: The node's replicas move away, and it is marked as leaving, which only one node may be at a time. Then
//     its etcd member is removed and its keys are deleted.
//
// etcd's leader makes the promotions and removals, one at a time, and any leader finishes what another began. It
// promotes only learners that respond and have caught up, and removes a voter only while a majority of the other voters
// responds.
package bootstrap

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/etcdmeta"
	"sekali/internal/cluster/metacheck"
	"sekali/internal/cluster/names"
	"sekali/internal/cluster/peer"
	report "sekali/internal/cluster/status"
	"sekali/internal/feature"
	"sekali/internal/storage/store"
	"sekali/meta"
)

// Config is what the operator said.
type Config struct {
	Store      store.Config // for store.Lock; FS must be the machine's
	Nodes      []string     // the founders, from ParseNodes; a directory that has its place needs none of these three
	Join       []string     // in place of Nodes: nodes to ask for a place
	Peer       string       // with Join: this node's address
	FromZero   bool         // Nodes and NodeID count from 0; in a cluster that was founded from 1, the id is one more
	NodeID     int32        // cluster.NoNode: found by address or host name, or the next that is free
	ClientAddr string       // where clients are served; helps to find the node in the list
	Secret     []byte       // empty: loopback only
	SecretFile string       // where it is from, to be remembered
	LevelMax   int          // the operator's limit on the feature level; 0: none

	// Doubted, if set, reports whether the disk may have lost flushed writes, given the revision that it has. Such a
	// node waits for missing voters for ResumeAfter, or without an end if that is 0.
	Doubted     func(meta.Rev) bool
	ResumeAfter time.Duration
	WaitNotes   WaitNotes // nil: every start begins that wait anew

	// PartitionsAwaitAll says that the partitions' wait for their replicas has no end, whatever ResumeAfter is.
	PartitionsAwaitAll bool

	// Waiting, if set, is told again and again what Start waits for. The reason names nodes by id, and has no address,
	// path or error, so that a port without logins may show it.
	Waiting func(reason string)

	LinkSilence         time.Duration // see peer.Config.Silence
	Heartbeat, Election time.Duration // etcd's; 0: the defaults
	Quota               int64
	Log                 *slog.Logger
}

// Member is a node's place in its cluster: the locked directory, the peer port and the etcd member.
type Member struct {
	NodeID int32
	Lock   io.Closer
	Net    *peer.TCP

	cfg      Config
	log      *slog.Logger
	clock    clock.Clock
	names    *names.Resolver
	instance string
	etcdCfg  etcdmeta.Config
	record   atomic.Pointer[record]
	etcd     atomic.Pointer[etcdmeta.Store]
	saving   sync.Mutex // a change of record once the node has a cluster

	files   *metacheck.Files  // of the etcd member that the directory had, if they passed inspection
	damage  *metacheck.Damage // why that member was given up, if it was
	aside   string            // where its files went
	cleared bool              // any member in the directory is this process's own attempt to join

	doubted   bool     // the result of Config.Doubted for those files
	waitedOut bool     // the doubted member has started without the voters that it awaited
	absences  absences // of the other nodes during that wait

	dismissed     bool             // the others have removed the directory's etcd member
	recordDamaged bool             // that file is to be set aside before it is written
	rewritten     []report.Finding // about the files that were

	foreign foreignAddrs

	stop  context.CancelFunc // ends loops
	loops sync.WaitGroup

	waitingFor string // as last logged
	loggedAt   time.Duration
}

// Start returns when the node's etcd member agrees with a majority. Until then it logs whom it waits for; it ends with
// ctx, or with an error that only the operator can resolve.
func Start(ctx context.Context, cfg Config) (*Member, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	keys, err := peer.Derive(cfg.Secret)
	if err != nil {
		return nil, err
	}

	// A member learns only by running that it was removed, as after a start on another directory or after healing. The
	// node then starts over, and asks for a new one.
	for dismissed := false; ; dismissed = true {
		m := &Member{cfg: cfg, log: cfg.Log, clock: clock.Real(), names: names.New(clock.Real()), instance: rand.Text(),
			dismissed: dismissed}
		locking := cfg.Store
		locking.Cluster = &store.Cluster{}
		m.Lock, err = store.Lock(locking)
		if err != nil {
			return nil, err
		}

		err = m.start(ctx, keys)
		if err == nil {
			return m, nil
		}

		closeErr := m.Close()
		if closeErr == nil && errors.Is(err, errAwaited) {
			cfg.Join, cfg.Peer = cfg.Nodes, m.Peer()
			cfg.Nodes, cfg.FromZero, cfg.NodeID = nil, false, m.NodeID
			return Start(ctx, cfg)
		}

		if closeErr != nil || dismissed || !errors.Is(err, etcdmeta.ErrReplaced) || m.Meta() == nil {
			return nil, errors.Join(err, closeErr)
		}
		select {
		case <-m.Meta().Stopped(): // or it could touch the files of its successor
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// start takes a locked directory to a running member: it settles the node's id and place, inspects etcd's files, opens
// the peer port, carries out a planned move, and joins the cluster.
func (m *Member) start(ctx context.Context, keys *peer.Keys) (err error) {
	here := thisMachine(net.InterfaceAddrs)
	if here.blind != nil {
		m.log.Warn("this node tries each address to learn whether it is its own", "err", here.blind)
	}

	err = m.identify(ctx, here, keys)
	if err == nil && !m.record.Load().roster().Has(m.NodeID) {
		err = m.enroll(ctx, here.bindAddr(ctx, m.cfg.Peer), keys)
	}

	if err == nil {
		err = m.inspect()
	}
	if err == nil {
		err = m.listen(here.bindAddr(ctx, m.record.Load().planned().roster().Member(m.NodeID).Peer), keys)
	}
	if err == nil {
		err = (&mover{Member: m}).run(ctx)
	}
	if err == nil {
		m.awaitGreeting(ctx)
		err = m.checkRivals(ctx)
	}
	if err == nil {
		err = m.join(ctx)
	}
	if err == nil {
		err = m.passOldestLevel(ctx)
	}
	if err == nil {
		err = m.settleProperties()
	}
	if err == nil {
		err = m.followRoster(ctx)
	}
	return err
}

// check rejects what is wrong whatever the directory holds, before it is touched.
func (c Config) check() error {
	if err := c.checkID(); err != nil {
		return err
	}
	if c.Store.Written {
		return errors.New("durability=written cannot be used on a cluster, where an acknowledgement means flushed " +
			"on every in-sync replica; leave --durability (sekali.durability) out")
	}
	if c.LevelMax > 0 && c.LevelMax < feature.Oldest {
		return fmt.Errorf("sekali.cluster.level.max is %d, but this release needs feature level %d: remove the setting, "+
			"or raise it to %[2]d. That rules out a downgrade to a release before %s",
			c.LevelMax, feature.Oldest, feature.OldestRelease)
	}
	if err := CheckSecret(c.Secret, slices.Concat(c.Nodes, c.Join, []string{c.Peer})...); err != nil {
		return err
	}
	return etcdmeta.CheckTimers(c.Heartbeat, c.Election)
}

// CheckSecret rejects the lack of a secret unless all addresses, other than empty ones, are on loopback.
func CheckSecret(secret []byte, addrs ...string) error {
	if len(secret) == 0 && slices.ContainsFunc(addrs, func(addr string) bool { return addr != "" && !IsLoopback(addr) }) {
		return errors.New("a cluster beyond loopback needs a secret: make one with `sekali cluster secret` and give " +
			"it to every node in SEKALI_CLUSTER_SECRET or --cluster-secret-file")
	}
	return nil
}

// identify settles the node's id and holds it against the directory. It leaves a node that must ask for its place
// without a roster.
func (m *Member) identify(ctx context.Context, here machine, keys *peer.Keys) error {
	dir, nodes := m.cfg.Store.Dir, m.cfg.Nodes
	r, err := readRecord(m.cfg.Store.FS, dir)
	if errors.Is(err, ErrDamaged) && (len(nodes) > 1 || len(m.cfg.Join) > 0) {
		m.log.Error("a damaged file is rebuilt once a majority is up without this node", "file", store.ClusterFile)
		r = record{Phase: joining}
		m.recordDamaged = true
	} else if err != nil {
		return err
	}

	if err := r.planned().checkFlags(dir, m.cfg); err != nil {
		return err
	}
	if r.Phase == ready && len(m.cfg.Join) > 0 {
		r = record{} // it was only prepared for a founding, and now asks for a place instead
	}

	first, err := m.number(ctx, r, here, keys)
	if err != nil {
		return err
	}
	if r.Phase == importing && r.Single != r.Node {
		if err := store.Renumber(m.cfg.Store.FS, dir, r.Node); err != nil {
			return err
		}
	}

	if ids := m.identities(); m.NodeID == cluster.NoNode && len(ids) > 0 {
		m.NodeID = ids[0].NodeID
	}
	if err := m.checkData(); err != nil {
		return err
	}

	// Until the cluster is founded, the command line's list holds.
	if r.Cluster == "" && len(nodes) > 0 {
		if r.Phase == ready && (r.Node != m.NodeID || r.roster().FirstID() != first || !slices.Equal(r.Nodes, nodes)) {
			r = record{} // its nonce was given for another place
		}
		r.Nodes = nodes
		if first == 0 {
			r.Members = new(cluster.FoundersFrom(first, nodes))
		}
	}

	r.Node, r.clusterID = m.NodeID, m.clusterID()
	m.record.Store(&r)
	return nil
}

// listen opens the peer port.
func (m *Member) listen(addr string, keys *peer.Keys) error {
	m.etcdCfg = etcdmeta.Config{
		Dir: quorumDir(m.cfg.Store.Dir), NodeID: m.NodeID, Listen: etcdAddr(addr),
		Heartbeat: m.cfg.Heartbeat, Election: m.cfg.Election, Quota: m.cfg.Quota, Log: m.log, Clock: m.clock,
		Route: m.route, Unresolved: m.names.Failing,
	}
	ca, cert, key, err := keys.PEM()
	if err != nil {
		return err
	}
	m.etcdCfg.TLS = etcdmeta.TLS{CA: ca, Cert: cert, Key: key, ServerName: peer.ServerName}

	ln, err := m.openPort(addr)
	if err != nil {
		return err
	}

	own := m.record.Load()
	m.Net, err = peer.Open(peer.Config{
		NodeID: m.NodeID, Nodes: WithIDs(own.Nodes, own.roster().FirstID()), Members: own.peers(),
		Keys: keys, Listener: ln, Logger: m.log, Names: m.names, Silence: m.cfg.LinkSilence,
	})
	if err != nil {
		_ = ln.Close()
		return err
	}
	m.Net.Serve(m.respond)
	return nil
}

// openPort also tries etcd's port, so that a busy one is reported before the node takes part in anything.
func (m *Member) openPort(addr string) (net.Listener, error) {
	ln, err := net.Listen("tcp", addr)
	if err != nil && len(m.cfg.Nodes) == 0 {
		return nil, fmt.Errorf("the peer port: %w; every node needs an address of its own, and the port after it", err)
	} else if err != nil {
		return nil, fmt.Errorf("the peer port of node %d: %w; if node %[1]d runs already, give this one its own position "+
			"with --node; otherwise list a free port as HOST:PORT on every node", m.NodeID, err)
	}

	probe, err := net.Listen("tcp", etcdAddr(addr))
	if err != nil {
		_ = ln.Close()
		return nil, fmt.Errorf("etcd needs the port after the peer port: %w; free it, or choose another peer port", err)
	}
	_ = probe.Close()
	return ln, nil
}

// Roster is the cluster's nodes, as far as this one has learned of them.
func (m *Member) Roster() cluster.Roster { return m.record.Load().roster() }

// Peer is this node's address.
func (m *Member) Peer() string { return m.Roster().Member(m.NodeID).Peer }

// Voters are the nodes that vote in etcd.
func (m *Member) Voters() []int32 { return etcdmeta.Voters(m.Meta().Members()) }

// Err is why the etcd member has failed, or nil. It wraps peer.ErrRemoved if the node was removed for good.
func (m *Member) Err() error {
	err := m.Meta().Err()
	if errors.Is(err, etcdmeta.ErrReplaced) {
		state, _ := m.Meta().Cached()
		if r, _ := cluster.ReadRoster(state, nil); r.Gone(m.NodeID) {
			return removedError(m.NodeID)
		}
	}
	return err
}

func removedError(node int32) error {
	return fmt.Errorf("node %d %w; to use the machine as a new node, move its data directory aside and start it "+
		"with --join", node, peer.ErrRemoved)
}

// Meta is the running etcd member.
func (m *Member) Meta() *etcdmeta.Store { return m.etcd.Load() }

// Close hands etcd's leadership over if it is here, stops the member, and frees the ports and the directory.
func (m *Member) Close() error {
	if m.stop != nil {
		m.stop()
		m.loops.Wait()
	}

	var errs []error
	if etcd := m.etcd.Load(); etcd != nil {
		if err := etcd.MoveLeadership(context.Background()); err != nil {
			m.log.Debug("etcd's leadership was not handed over", "err", err)
		}
		errs = append(errs, etcd.Close())
	}
	if m.Net != nil {
		errs = append(errs, m.Net.Close())
	}
	return errors.Join(append(errs, m.Lock.Close())...)
}
