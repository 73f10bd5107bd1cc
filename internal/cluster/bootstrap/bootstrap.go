// Package bootstrap takes a process from its command line to a running etcd member: it finds the node's place in the
// list, and founds the cluster, restarts the member, or replaces one that was lost with its disk.
//
// Node 1 founds the cluster when every listed node is up and has stored a nonce. A directory whose nonce is not among
// the founders' never starts as a founder, so no etcd member ever runs again without the files that it voted with.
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
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/etcdmeta"
	"sekali/internal/cluster/peer"
	"sekali/store"
)

// Config is what the operator said.
type Config struct {
	Store      store.Config // for store.Lock; FS must be the machine's
	Nodes      []string     // from ParseNodes
	NodeID     int32        // 0: found by address or host name
	ClientAddr string       // where clients are served; helps to find the node in the list
	Secret     []byte       // empty: loopback only

	Heartbeat, Election time.Duration // etcd's; 0: the defaults
	Quota               int64
	Log                 *slog.Logger
}

// Member is a node's place in its cluster: the locked directory, the peer port and the etcd member.
type Member struct {
	NodeID int32
	Nodes  []string
	Lock   io.Closer
	Net    *peer.TCP

	cfg      Config
	log      *slog.Logger
	clock    clock.Clock
	instance string
	etcdCfg  etcdmeta.Config
	record   atomic.Pointer[record]
	etcd     atomic.Pointer[etcdmeta.Store]

	waitingFor string // as last logged
	loggedAt   time.Duration
}

// Start returns when the node's etcd member has reached a quorum. Until then it logs whom it waits for; it ends with
// ctx, or with an error that only the operator can resolve.
func Start(ctx context.Context, cfg Config) (*Member, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	keys, err := peer.Derive(cfg.Secret)
	if err != nil {
		return nil, err
	}
	m := &Member{Nodes: cfg.Nodes, cfg: cfg, log: cfg.Log, clock: clock.Real(), instance: rand.Text()}
	cfg.Store.Cluster = &store.Cluster{}
	if m.Lock, err = store.Lock(cfg.Store); err != nil {
		return nil, err
	}
	here := thisMachine()
	if err = m.identify(ctx, here); err == nil {
		err = m.listen(here.bindAddr(ctx, m.Nodes[m.NodeID-1]), keys)
	}
	if err == nil {
		err = m.join(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, m.Close())
	}
	return m, nil
}

// check rejects what is wrong whatever the directory holds, before it is touched.
func (c Config) check() error {
	if c.NodeID < 0 || int(c.NodeID) > len(c.Nodes) {
		return fmt.Errorf("node id %d is not in the cluster: --node (node.id) is the position in --cluster, 1 to %d",
			c.NodeID, len(c.Nodes))
	}
	if c.Store.Written {
		return errors.New("durability=written cannot be used on a cluster, where an acknowledgement means flushed " +
			"on every in-sync replica; leave --durability (sekali.durability) out")
	}
	if len(c.Secret) == 0 && slices.ContainsFunc(c.Nodes, func(addr string) bool { return !IsLoopback(addr) }) {
		return errors.New("a cluster beyond loopback needs a secret: make one with `sekali cluster secret` and give " +
			"it to every node in SEKALI_CLUSTER_SECRET or --cluster-secret-file")
	}
	return etcdmeta.CheckTimers(c.Heartbeat, c.Election)
}

// identify settles the node's id and holds it against the directory.
func (m *Member) identify(ctx context.Context, here machine) error {
	dir := m.cfg.Store.Dir
	r, err := readRecord(m.cfg.Store.FS, dir)
	if err != nil {
		return err
	}
	if err := r.checkList(dir, m.Nodes); err != nil {
		return err
	}
	if m.NodeID = m.cfg.NodeID; m.NodeID == 0 {
		if m.NodeID, err = here.locate(ctx, m.Nodes, m.cfg.ClientAddr); err != nil && r.Cluster == "" {
			return err
		} else if err != nil {
			m.NodeID = r.Node
		}
	}
	if r.Cluster != "" && r.Node != m.NodeID {
		return otherNodeError(dir, r.Node, m.NodeID)
	}
	if err := m.checkData(); err != nil {
		return err
	}
	if r.Phase == ready && (r.Node != m.NodeID || !slices.Equal(r.Nodes, m.Nodes)) {
		r = record{} // its nonce was given for another place
	}
	r.Node, r.Nodes, r.clusterID = m.NodeID, m.Nodes, m.clusterID()
	m.record.Store(&r)
	return nil
}

// listen opens the peer port, and tries etcd's so that a busy one is reported before the node takes part in anything.
func (m *Member) listen(addr string, keys *peer.Keys) error {
	m.etcdCfg = etcdmeta.Config{
		Dir: quorumDir(m.cfg.Store.Dir), NodeID: m.NodeID, Listen: etcdAddr(addr),
		Heartbeat: m.cfg.Heartbeat, Election: m.cfg.Election, Quota: m.cfg.Quota, Log: m.log, Clock: m.clock,
	}
	for _, node := range m.Nodes {
		m.etcdCfg.Peers = append(m.etcdCfg.Peers, etcdAddr(node))
	}
	ca, cert, key, err := keys.PEM()
	if err != nil {
		return err
	}
	m.etcdCfg.TLS = etcdmeta.TLS{CA: ca, Cert: cert, Key: key, ServerName: peer.ServerName}
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return fmt.Errorf("the peer port of node %d: %w; if node %[1]d runs already, give this one its own position "+
			"with --node; otherwise list a free port as HOST:PORT on every node", m.NodeID, err)
	}
	probe, err := net.Listen("tcp", m.etcdCfg.Listen)
	if err != nil {
		_ = ln.Close()
		return fmt.Errorf("etcd needs the port after the peer port: %w; free it, or list another port as HOST:PORT "+
			"on every node", err)
	}
	_ = probe.Close()
	m.Net, err = peer.Open(peer.Config{NodeID: m.NodeID, Nodes: m.Nodes, Keys: keys, Listener: ln, Logger: m.log})
	if err != nil {
		_ = ln.Close()
		return err
	}
	m.Net.Serve(m.respond)
	return nil
}

// Meta is the running etcd member.
func (m *Member) Meta() *etcdmeta.Store { return m.etcd.Load() }

// Close hands etcd's leadership over if it is here, stops the member, and frees the ports and the directory.
func (m *Member) Close() error {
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
