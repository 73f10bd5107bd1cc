package bootstrap

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/meta"
)

// idMax keeps the next free id from overflowing.
const idMax = 1 << 30

// rejection is why a node can never get the place that it asks for.
type rejection struct{ error }

func reject(format string, args ...any) error { return rejection{fmt.Errorf(format, args...)} }

// enroll asks the nodes of Config.Join for a place in their roster, listening at bind as a guest, and stores it.
func (m *Member) enroll(ctx context.Context, bind string, keys *peer.Keys) error {
	seeds := slices.DeleteFunc(slices.Clone(m.cfg.Join), func(addr string) bool { return addr == m.cfg.Peer })
	if len(seeds) == 0 {
		return errors.New("--join names only this node; name one that runs, or begin a cluster with `sekali cluster init`")
	}

	guest, err := m.listenAsGuest(bind, keys)
	if err != nil {
		return err
	}
	defer func() { _ = guest.Close() }() // the next Listen reports a port that stays busy

	own := *m.record.Load()
	ask := request{Instance: m.instance, Enroll: m.cfg.Peer, ClusterID: own.clusterID}
	if m.NodeID != cluster.NoNode {
		ask.Node = new(m.NodeID)
	}

	for pause := pollMin; ; pause = min(2*pause, pollMax) {
		got, why, err := askSeeds(ctx, guest, seeds, ask)
		if err != nil {
			return fmt.Errorf("this node cannot join the cluster: %w", err)
		}
		if got.Enrolled != nil {
			m.NodeID = *got.Enrolled
			return m.save(record{Phase: joining, Node: m.NodeID, Nodes: got.Nodes, Cluster: got.Cluster,
				Founders: got.Founders, Members: got.Members, MembersRev: got.MembersRev, SecretFile: m.cfg.SecretFile,
				clusterID: own.clusterID})
		}

		m.reportWait("no node of --join has given this node a place yet", why)
		if !clock.SleepUnless(m.clock, pause, ctx.Done()) {
			return ctx.Err()
		}
	}
}

// listenAsGuest opens the peer port without an id. It tells callers only which process it is.
func (m *Member) listenAsGuest(bind string, keys *peer.Keys) (*peer.TCP, error) {
	ln, err := m.openPort(bind)
	if err != nil {
		return nil, err
	}
	guest, err := peer.Open(peer.Config{NodeID: peer.Guest, Keys: keys, Listener: ln, Logger: m.log, Names: m.names})
	if err != nil {
		return nil, errors.Join(err, ln.Close())
	}

	self, _ := json.Marshal(status{Instance: m.instance}) // strings and numbers
	guest.Serve(func(context.Context, int32, []byte) []byte { return self })
	return guest, nil
}

// askSeeds returns the first response with an id, or else what there is to wait for. Its error is final.
func askSeeds(ctx context.Context, guest *peer.TCP, seeds []string, ask request) (_ status, why string, _ error) {
	var waits []string
	var mismatches []error
	for _, addr := range seeds {
		switch got := exchange(ctx, guest.CallAt, addr, ask, 2*replaceTimeout+callTimeout); {
		case errors.Is(got.err, peer.ErrSecret), errors.Is(got.err, peer.ErrLevel):
			mismatches = append(mismatches, got.err)
			waits = append(waits, got.err.Error())
		case got.err != nil:
			waits = append(waits, fmt.Sprintf("%s %s; --join takes a node's peer port (%d by default)",
				addr, absence(got.err), DefaultPort))
		case got.Rejected != "":
			return status{}, "", errors.New(got.Rejected)
		case got.Enrolled != nil && got.roster().Has(*got.Enrolled):
			return got.status, "", nil
		case got.Instance == ask.Instance:
			waits = append(waits, addr+" is this node")
		default:
			waits = append(waits, addr+": "+cmp.Or(got.Pending, "it has not joined a cluster itself"))
		}
	}

	if len(mismatches) == len(seeds) {
		return status{}, "", mismatches[0]
	}
	return status{}, strings.Join(waits, "; "), nil
}

// enrollFor responds to a request to enroll.
func (m *Member) enrollFor(ctx context.Context, r request, out *status) {
	ctx, cancel := context.WithTimeout(ctx, replaceTimeout+callTimeout)
	defer cancel()
	err := m.vet(ctx, r)
	if err == nil {
		var id int32
		id, err = m.place(ctx, r)
		if err == nil {
			out.Enrolled = &id
		}
	}

	if errors.As(err, new(rejection)) {
		out.Rejected = err.Error()
	} else if errors.Is(err, context.DeadlineExceeded) {
		out.Pending = "a majority of its cluster's nodes is out of reach"
	} else if err != nil {
		out.Pending = err.Error()
	}
}

// vet tests that there is a place for the process that asks, and that it is the one at the address that it names.
func (m *Member) vet(ctx context.Context, r request) error {
	switch addr, err := ParseAddr(r.Enroll); {
	case err != nil || addr != r.Enroll:
		return reject("%.100q is no peer address", r.Enroll)
	case m.etcd.Load() == nil || !m.Meta().Verified(), r.ClusterID != "" && m.clusterID() == "":
		return errors.New("it is waiting for its cluster")
	case r.ClusterID != "" && r.ClusterID != m.clusterID():
		return reject("its data directory belongs to another cluster; give it a new one")
	}

	roster, _, err := m.currentRoster(ctx)
	if err != nil {
		return err
	}
	if _, _, err := assign(roster, r); err != nil {
		return err
	}
	if at := exchange(ctx, m.Net.CallAt, r.Enroll, request{}, callTimeout/2); at.err != nil || at.Instance != r.Instance {
		return fmt.Errorf("it does not find this node at %s; check --peer and the firewall", r.Enroll)
	}
	return nil
}

// place stores what assign decides, and returns the node's id. It repeats until the roster has that entry.
func (m *Member) place(ctx context.Context, r request) (int32, error) {
	for {
		roster, rev, err := m.currentRoster(ctx)
		if err != nil {
			return 0, err
		}
		node, changed, err := assign(roster, r)
		if err != nil || !changed {
			return node.ID, err
		}

		out, err := m.Meta().Txn(ctx, []meta.Cond{{Key: cluster.RosterKey, Rev: rev}}, []meta.Op{roster.With(node).Op()})
		if err != nil {
			return 0, err
		}
		if out.Applied {
			m.log.Info("a node joins the cluster", "node", node.ID, "address", node.Peer)
		}
	}
}

// assign returns the entry of a node that asks for a place, and whether the roster lacks it in that form. An address
// that is listed keeps its id, so a request may be repeated, and an emptied node returns by it.
func assign(roster cluster.Roster, r request) (node cluster.Member, changed bool, err error) {
	id := cluster.NoNode
	if r.Node != nil {
		id = *r.Node
	}

	node = roster.Member(id)
	for _, other := range roster.Members {
		switch {
		case other.Peer != r.Enroll:
		case other.Leaving:
			return node, false, fmt.Errorf("node %d at that address is being removed", other.ID)
		case r.Node != nil && id != other.ID:
			return node, false, reject("%s is the address of node %d, but this is node %d; give another --peer, or "+
				"run `sekali cluster remove %[2]d`", r.Enroll, other.ID, id)
		default:
			changed = other.Vacant
			other.Vacant = false
			return other, changed, nil
		}
	}

	switch {
	case roster.Gone(id):
		err = reject("node %d was removed, and its id is not used again; start with a new directory and another "+
			"--node, or none", id)
	case roster.Has(id) && !node.Vacant:
		err = reject("node %d is at %s; to put this machine in its place, stop it and run `sekali cluster replace %[1]d`",
			node.ID, node.Peer)
	case id == 0 && !roster.Has(id):
		err = rejection{errNoNodeZero}
	case !roster.Has(id) && r.ClusterID != "":
		err = reject("its data directory is that of node %d, which the cluster does not have; give it a new one", id)
	case !roster.Has(id) && len(roster.Members) >= cluster.MembersMax:
		err = reject("a cluster has at most %d nodes", cluster.MembersMax)
	case id < cluster.NoNode || id > idMax:
		err = reject("--node (node.id) must be from 1 to %d", idMax)
	default:
		err = checkFits(roster, node.ID, r.Enroll)
	}

	if id == cluster.NoNode {
		id = roster.NextID()
	}
	node.ID, node.Peer = id, r.Enroll
	node.Vacant = false
	return node, true, err
}

// checkFits holds a new address against those of the nodes other than id.
func checkFits(roster cluster.Roster, id int32, addr string) error {
	for _, other := range roster.Members {
		if other.ID == id {
			continue
		}
		if err := checkApart(other.Peer, addr); err != nil {
			return rejection{err}
		}
		if IsLoopback(other.Peer) != IsLoopback(addr) {
			return reject("node %d is at %s and this one at %s; either all peer addresses are on loopback, or none",
				other.ID, other.Peer, addr)
		}
	}
	return nil
}
