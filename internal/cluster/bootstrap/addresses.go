package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/meta"
)

// lookAroundEvery is how often a node that is out of touch with etcd asks the others whether it was left behind.
const lookAroundEvery = 2 * time.Second

// withMoves gives the nodes of base the addresses that other has from later moves.
func withMoves(base, other cluster.Roster) (_ cluster.Roster, changed bool) {
	for _, node := range base.Members {
		if later := other.Member(node.ID); later.Moves > node.Moves {
			node.Peer, node.Moves = later.Peer, later.Moves
			base, changed = base.With(node), true
		}
	}
	return base, changed
}

// following is the record with a stored roster, if that is newer. It keeps the moves that the roster lacks.
func (r record) following(state *meta.State) record {
	if it, _ := state.Get(cluster.RosterKey); it.Rev > r.MembersRev {
		if roster, rev := cluster.ReadRoster(state, nil); roster.Has(r.Node) {
			roster, _ = withMoves(roster, r.roster())
			r.Members, r.MembersRev = &roster, rev
		}
	}
	return r
}

// superseded returns an error if a later record of the same cluster has this node at another address.
func (r record) superseded(by record) error {
	self, theirs := r.roster().Member(r.Node), by.roster().Member(r.Node)
	switch {
	case r.Cluster == "" || by.Cluster != r.Cluster || theirs.ID == cluster.NoNode || theirs.Peer == self.Peer:
	case theirs.Moves > self.Moves:
		return fmt.Errorf("node %d has moved to %s, and this directory was left behind at %s; keep it stopped. Only if it "+
			"is the one that the node last ran on, give it its address with `sekali cluster move`",
			r.Node, theirs.Peer, self.Peer)
	case theirs.Moves == self.Moves && by.MembersRev > r.MembersRev:
		return replacedError(theirs)
	}
	return nil
}

func replacedError(successor cluster.Member) error {
	return fmt.Errorf("this node was replaced: node %d has another directory, at %s; keep this one stopped, and its "+
		"data until `sekali cluster status` says healthy", successor.ID, successor.Peer)
}

// learn takes the moves of other nodes from another node's record, and with whole a newer list of nodes too.
func (m *Member) learn(from record, whole bool) {
	m.saving.Lock()
	defer m.saving.Unlock()

	own := *m.record.Load()
	if own.Cluster == "" || from.Cluster != own.Cluster {
		return
	}

	theirs := from.roster().With(own.roster().Member(own.Node)) // this node's own entry is never taken from another
	roster, changed := withMoves(own.roster(), theirs)
	if whole && from.MembersRev > own.MembersRev {
		roster, _ = withMoves(theirs, roster)
		own.MembersRev, changed = from.MembersRev, true
	}

	if changed {
		own.Members = &roster
		m.use(own)
	}
}

func hasMoved(r cluster.Roster) bool {
	return slices.ContainsFunc(r.Members, func(node cluster.Member) bool { return node.Moves > 0 })
}

// route is etcdmeta.Config.Route. Until a node has moved, etcd's own addresses are right.
func (m *Member) route(state *meta.State, node int32) string {
	if roster := m.record.Load().following(state).roster(); hasMoved(roster) && roster.Has(node) {
		return etcdAddr(roster.Member(node).Peer)
	}
	return ""
}

// tendAddresses brings the moves that this node has granted into the stored roster, and as the leader into etcd's list.
func (m *Member) tendAddresses(ctx context.Context) {
	etcd := m.Meta()
	if etcd.Leader() == cluster.NoNode {
		m.lookAround(ctx)
	}
	if etcd.Leader() == cluster.NoNode || !hasMoved(m.Roster()) {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	state, _ := etcd.Cached()
	stored, rev := cluster.ReadRoster(state, nil)
	var err error
	if roster, changed := withMoves(stored, m.Roster()); changed {
		_, err = etcd.Txn(ctx, []meta.Cond{{Key: cluster.RosterKey, Rev: rev}}, []meta.Op{roster.Op()})
	} else if etcd.Leader() == m.NodeID {
		err = etcd.Readdress(ctx)
	}
	if err != nil {
		m.log.Debug("a new address was not stored in etcd", "err", err)
	}
}

// lookAround stops a node whose place was taken while it was cut off. No member talks to it, so etcd cannot tell it.
func (m *Member) lookAround(ctx context.Context) {
	if !clock.SleepUnless(m.clock, lookAroundEvery, ctx.Done()) || m.Meta().Leader() != cluster.NoNode {
		return
	}
	for _, r := range m.survey(ctx, callTimeout) {
		if err := m.record.Load().superseded(r.record); err != nil {
			m.Meta().Fail(err)
		}
	}
}

// retryNames looks the names up that do not resolve, which etcd does not dial until they do.
func (m *Member) retryNames(ctx context.Context) {
	for _, node := range m.Roster().Members {
		if host := hostOf(node.Peer); m.names.Failing(host) {
			_, _ = m.names.Lookup(ctx, host) // the resolver keeps the outcome
		}
	}
}

// absence says why a node gave no response. It leaves out what differs between attempts, such as a source port.
func absence(err error) string {
	switch lookup, ok := errors.AsType[*net.DNSError](err); {
	case !ok:
		return "does not respond"
	case lookup.IsNotFound:
		return "cannot be looked up: no such host"
	}
	return "cannot be looked up: the name server fails or does not respond"
}

// warnOfNames explains the wait of a new etcd member, which looks all members up.
func (m *Member) warnOfNames(ctx context.Context, members map[int32]string) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	var lookups sync.WaitGroup
	for node, addr := range members {
		lookups.Go(func() {
			host := hostOf(addr)
			if _, err := m.names.Lookup(ctx, host); err != nil {
				m.log.Warn("joining takes up to 30 s longer, since etcd waits for a name that does not resolve", "node", node,
					"name", host, "err", err, "help", "restore the name, or replace or remove that node")
			}
		})
	}
	lookups.Wait()
}
