package bootstrap

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

const (
	// probeTimeout outlasts the wait for a hello, so that a frozen process is told from none.
	probeTimeout = 5 * time.Second
	claimTimeout = probeTimeout + 2*callTimeout
)

// claim asks a node to reach the sender at a new address from now on.
type claim struct {
	Node int32  `json:"node"`
	Peer string `json:"peer"`
	// Moves is the count to be stored with the address. With 0 the receiver only says whether it would agree.
	Moves  int64  `json:"moves,omitempty"`
	Member uint64 `json:"member,omitempty"` // the sender's etcd member, if its files are sound
	// Incarnations are the starts that the sender's directory knows of, and Rev is a revision that it has seen.
	Incarnations []string `json:"incarnations,omitempty"`
	Rev          meta.Rev `json:"revision,omitempty"`
}

// outdated reports whether the node has registered since the sender's directory was copied. Such a copy never serves,
// and is not to take the address from the directory that can.
func (c *claim) outdated(v *cluster.View) bool {
	n := v.Node(c.Node)
	return n != nil && len(c.Incarnations) > 0 && !slices.Contains(c.Incarnations, n.Incarnation) && int64(c.Rev) < n.Epoch
}

// mover carries out a Plan. A node starts its etcd member at a new address only when every other node has stored that
// address, and none has found it running at the former one. A majority would not do: the rest could form another
// with a copy of a directory.
type mover struct {
	*Member
	claimed bool
}

// run returns when all nodes of the plan have their new addresses.
func (m *mover) run(ctx context.Context) error {
	for pause := pollMin; m.record.Load().Move != nil; pause = min(2*pause, pollMax) {
		err := m.step(ctx)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.As(err, new(rejection)):
			return fmt.Errorf("this node cannot move: %w", err)
		case err != nil:
			const reason = "a move needs every node"
			m.reportWait(reason, reason+": "+strings.ReplaceAll(err.Error(), "\n", "; "))
			clock.SleepUnless(m.clock, pause, ctx.Done())
		}
	}
	return nil
}

// step makes one attempt at the move. It asks whether all nodes would agree, has them store the new address, and ends
// the plan once the other nodes in it have moved too. It returns a rejection, or what there is to wait for.
func (m *mover) step(ctx context.Context) error {
	plan := m.record.Load().Move
	c := m.newClaim(plan[m.NodeID])
	latest, err := m.ask(ctx, c)
	if err != nil {
		return err
	}

	if !m.claimed {
		c.Moves = latest + 1
		if _, err := m.ask(ctx, c); err != nil {
			return err
		}
		if err := m.grant(c); err != nil {
			return err
		}
		m.claimed = true
	}

	for _, node := range present(m.Roster()) {
		if addr := plan[node.ID]; addr != "" && addr != node.Peer {
			return fmt.Errorf("node %d has not finished its move to %s", node.ID, addr)
		}
	}
	return m.amend(func(r *record) error {
		r.Move = nil
		return nil
	})
}

// newClaim builds this node's claim of an address. It leaves out what it cannot read: the store reports those files
// when it opens.
func (m *mover) newClaim(addr string) claim {
	files, dir := m.cfg.Store.FS, m.cfg.Store.Dir
	var starts struct{ Incarnations []string }
	text, _ := vfs.ReadFile(files, path.Join(dir, store.IncarnationsFile))
	_ = json.Unmarshal(text, &starts)
	ledger, _ := store.ReadReplicas(files, dir)

	c := claim{Node: m.NodeID, Peer: addr, Incarnations: starts.Incarnations, Rev: ledger.Rev}
	if m.files != nil {
		c.Member = m.files.Member
	}
	return c
}

// present returns the nodes that have a directory.
func present(r cluster.Roster) []cluster.Member {
	return slices.DeleteFunc(slices.Clone(r.Members), func(m cluster.Member) bool { return m.Vacant || m.Leaving })
}

// ask sends a claim to all other nodes, and returns the count of moves that the claim's own must exceed.
func (m *mover) ask(ctx context.Context, c claim) (latest int64, _ error) {
	own := *m.record.Load()
	nodes := present(own.roster())
	errs, replies := make([]error, len(nodes)), make([]reply, len(nodes))
	var calls sync.WaitGroup
	for i, node := range nodes {
		calls.Go(func() {
			addr, instance := cmp.Or(own.Move[node.ID], node.Peer), m.instance
			if node.ID != m.NodeID {
				ask := request{Instance: m.instance, Cluster: own.Cluster, Claim: &c}
				replies[i] = exchange(ctx, m.Net.CallAt, addr, ask, claimTimeout)
				instance = replies[i].Instance
				errs[i] = replies[i].consent(own, node.ID, addr)
			}
			if errs[i] == nil && addr != node.Peer {
				errs[i] = m.checkLeft(ctx, node, instance)
			}
		})
	}
	calls.Wait()

	self := own.roster().Member(m.NodeID)
	latest = self.Moves
	for _, r := range replies {
		if r.err != nil || r.Cluster != own.Cluster {
			continue
		}
		theirs := r.roster().Member(m.NodeID)
		if err := own.superseded(r.record); err != nil && theirs.Moves == self.Moves {
			return 0, rejection{err}
		}
		if theirs.Peer == c.Peer { // an earlier attempt, whose count serves again while another node cannot store it
			theirs.Moves--
		}
		latest = max(latest, theirs.Moves)
		m.learn(r.record, true)
	}

	sameID := func(a, b cluster.Member) bool { return a.ID == b.ID }
	if !slices.EqualFunc(nodes, present(m.Roster()), sameID) {
		errs = append(errs, errors.New("the list of nodes has changed"))
	}
	return latest, errors.Join(errs...)
}

// consent is nil if the reply is that node's and agrees to a claim.
func (r reply) consent(own record, node int32, addr string) error {
	who := fmt.Sprintf("node %d (%s)", node, addr)
	switch {
	case errors.Is(r.err, peer.ErrSecret), errors.Is(r.err, peer.ErrLevel):
		return fmt.Errorf("%s: %w", who, r.err)
	case r.err != nil:
		return fmt.Errorf("%s %s", who, absence(r.err))
	case r.Cluster != own.Cluster || r.Node != node:
		return fmt.Errorf("the process at %s does not have the directory of this cluster's node %d", addr, node)
	case r.Rejected != "":
		return reject("%s reports: %s", who, r.Rejected)
	case !r.Granted:
		return fmt.Errorf("%s: %s", who, r.Pending)
	}
	return nil
}

// checkLeft tests that no process but instance runs as a node at its listed address. An address that cannot be reached
// counts as left: the operator has said so by the plan.
func (m *Member) checkLeft(ctx context.Context, node cluster.Member, instance string) error {
	switch at := exchange(ctx, m.Net.CallAt, node.Peer, request{}, probeTimeout); {
	case at.err == nil && at.Cluster == m.record.Load().Cluster && at.Node == node.ID && at.Instance != instance:
		return reject("node %d still runs at %s, so the directory at its new address is a copy; stop the node, and move "+
			"the directory that it ran on", node.ID, node.Peer)
	case errors.Is(at.err, peer.ErrSilent), errors.Is(at.err, peer.ErrNotReady), errors.Is(at.err, peer.ErrSecret),
		errors.Is(at.err, peer.ErrLevel):
		return fmt.Errorf("node %d may still run at its former address: %w", node.ID, at.err)
	}
	return ctx.Err()
}

// claimFor responds to a claim.
func (m *Member) claimFor(ctx context.Context, r request, out *status) {
	err := m.vetClaim(ctx, r)
	if err == nil && r.Claim.Moves > 0 {
		err = m.grant(*r.Claim)
	}

	out.Granted = err == nil
	if errors.As(err, new(rejection)) {
		out.Rejected = err.Error()
	} else if err != nil {
		out.Pending = err.Error()
	}
}

// vetClaim tests that the sender may take its new address: it is a node of this cluster, its directory is the current
// one, it is found at that address, and it has left the former one. A rejection is final; any other error is not.
func (m *Member) vetClaim(ctx context.Context, r request) error {
	c, own := r.Claim, m.record.Load()
	node := own.roster().Member(c.Node)
	switch addr, err := ParseAddr(c.Peer); {
	case err != nil || addr != c.Peer:
		return reject("%.100q is no peer address", c.Peer)
	case own.roster().Gone(c.Node):
		return rejection{removedError(c.Node)}
	case own.Cluster == "" || r.Cluster != own.Cluster || node.ID == cluster.NoNode || node.ID == m.NodeID:
		return fmt.Errorf("it knows no other node %d of that cluster", c.Node)
	case node.Vacant:
		return reject("node %d was given up by `sekali cluster replace`; keep this directory until the cluster is healthy, "+
			"and start its successor with --join on a new one", c.Node)
	}

	if etcd := m.Meta(); etcd != nil && etcd.Verified() {
		if etcd.Removed(c.Member) {
			return rejection{replacedError(node)}
		}
		if c.outdated(cluster.NewView(etcd.Cached())) {
			return reject("node %d has run since this directory was copied, so it may lack acknowledged records; move the "+
				"directory that the node last ran on. If that is lost, see `sekali cluster replace`", c.Node)
		}
	}

	if at := exchange(ctx, m.Net.CallAt, c.Peer, request{}, callTimeout); at.err != nil || at.Instance != r.Instance {
		return fmt.Errorf("it does not find this node at %s; check the address and the firewall", c.Peer)
	}
	if err := m.checkLeft(ctx, node, r.Instance); err != nil {
		return err
	}
	if m.Net.Connected(c.Node) { // a node that moves has no links yet
		return fmt.Errorf("it is still connected to another process of node %d", c.Node)
	}
	return nil
}

// grant stores the address of a claim. Of two claims with one count, only the first is granted.
func (m *Member) grant(c claim) error {
	err := m.amend(func(r *record) error {
		node := r.roster().Member(c.Node)
		taken := node.Moves == c.Moves && node.Peer != c.Peer
		if node.ID == cluster.NoNode || node.Moves > c.Moves || taken {
			return fmt.Errorf("the address of node %d has changed meanwhile", c.Node)
		}
		node.Peer, node.Moves = c.Peer, c.Moves
		r.Members = new(r.roster().With(node))
		return nil
	})
	if err == nil {
		m.log.Info("a node has a new address", "node", c.Node, "address", c.Peer)
	}
	return err
}

// amend changes the addresses in the record, durably.
func (m *Member) amend(change func(*record) error) error {
	m.saving.Lock()
	defer m.saving.Unlock()

	own := *m.record.Load()
	if err := change(&own); err != nil {
		return err
	}
	if err := own.writeAddresses(m.cfg.Store.FS, m.cfg.Store.Dir); err != nil {
		return err
	}
	m.use(own)
	return nil
}
