package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	report "sekali/internal/cluster/status"
)

// A cluster that `cluster init` has begun, as after a restore, has a quorum with its first node alone. If the nodes
// that should join it still form a cluster of their own, its rival, clients with all addresses write to both, and each
// stores what the other would drop as a duplicate.
//
// So such a node looks at the addresses that it expects and its roster lacks, before it starts and while it runs, and
// ends if it finds a rival there. The rival goes on: a restore by mistake must not stop a sound cluster. For the same
// reason a cluster never yields to a smaller one, and to none once it has had three nodes.

const (
	// rivalsEvery is well below the time from a rival's first response to its first write, which takes an election.
	rivalsEvery = 250 * time.Millisecond
	// absentEvery is how often a node greets the addresses of the members to which it has no link.
	absentEvery = time.Second
	// establishedNodes is the size from which a cluster has a quorum of several nodes.
	establishedNodes = 3
)

// greeting tells whoever is at an address of the sender's cluster.
type greeting struct {
	Cluster string   `json:"cluster"`
	From    string   `json:"from"`
	Peers   []string `json:"peers"` // of its roster
}

func addrsOf(roster cluster.Roster) (addrs []string) {
	for _, m := range roster.Members {
		addrs = append(addrs, m.Peer)
	}
	return addrs
}

// grown reports whether `cluster init` began the node's cluster.
func (r record) grown() bool { return r.Cluster != "" && len(r.Nodes) == 0 }

// mayYield reports whether the node's cluster is still growing from `cluster init`, and so gives way to a rival.
func (r record) mayYield() bool {
	roster := r.roster()
	return r.grown() && len(roster.Members)+len(roster.Removed) < establishedNodes
}

// awaitsAt reports whether --cluster lists an address for a node that has yet to join. The address of a node that was
// removed or has moved is free for any use.
func (r record) awaitsAt(listed []string, addr string) bool {
	i := slices.Index(listed, addr)
	return i >= 0 && r.awaits(r.roster().FirstID()+int32(i))
}

// expected returns the addresses that clients may take for one cluster with this node: those of a larger cluster that
// has counted it as a member, or else those of --cluster.
func (r record) expected(listed []string) []string {
	switch {
	case !r.mayYield():
		return nil
	case len(r.Rival) > max(len(listed), len(r.roster().Members)):
		return r.Rival
	}
	return listed
}

// greetAll greets some addresses at once, and returns their replies in the same order.
func (m *Member) greetAll(ctx context.Context, addrs []string) []reply {
	own := m.record.Load()
	hello := request{Greeting: &greeting{own.Cluster, m.Peer(), addrsOf(own.roster())}}

	replies := make([]reply, len(addrs))
	var calls sync.WaitGroup
	for i, addr := range addrs {
		calls.Go(func() { replies[i] = exchange(ctx, m.Net.CallAt, addr, hello, callTimeout) })
	}
	calls.Wait()
	return replies
}

// awaitGreeting gives a rival the time to make itself known, at a first start without addresses to look at.
func (m *Member) awaitGreeting(ctx context.Context) {
	if own := m.record.Load(); own.Phase == importing && len(own.expected(m.cfg.Nodes)) == 0 {
		clock.SleepUnless(m.clock, absentEvery+absentEvery/2, ctx.Done())
	}
}

// checkRivals returns an error if another cluster serves at an expected address, or has a majority of them and so is
// about to. Nodes with another secret count only before the start, since anybody can pose as one.
func (m *Member) checkRivals(ctx context.Context) error {
	own := m.record.Load()
	expected, members := own.expected(m.cfg.Nodes), addrsOf(own.roster())
	asked := slices.DeleteFunc(slices.Clone(expected), func(addr string) bool { return slices.Contains(members, addr) })

	var rivals []string
	serves := false
	for i, r := range m.greetAll(ctx, asked) {
		// A cluster that has removed this node's address is no rival, unless --cluster still joins the two.
		related := own.awaitsAt(m.cfg.Nodes, asked[i]) || slices.Contains(addrsOf(r.roster()), m.Peer())
		smaller := len(r.roster().Members) < len(members)

		switch {
		case errors.Is(r.err, peer.ErrSecret) && m.Meta() == nil && related:
			rivals = append(rivals, asked[i]+" (which has another secret)")
		case r.err == nil && differ(own.Cluster, r.Cluster) && related && !smaller:
			rivals = append(rivals, asked[i])
			serves = serves || r.Applied != nil
		}
	}

	if !serves && len(rivals) <= len(expected)/2 {
		return nil
	}
	return fmt.Errorf("this node would serve beside another cluster, at %s, and clients would write to both. Those "+
		"nodes may have newer records than this one, and one lost node needs no restore. To keep their data, move %s "+
		"aside, and start this node with that cluster's settings. Only if they are empty, or to give up all that they "+
		"have stored since the backup, stop them, move their data directories aside, and start all nodes. Delete no "+
		"directory, since each may hold the only copy of its records",
		strings.Join(rivals, " and "), m.cfg.Store.Dir)
}

// watchRivals ends the node when a rival comes up after its start.
func (m *Member) watchRivals(ctx context.Context) {
	for m.record.Load().mayYield() && clock.SleepUnless(m.clock, rivalsEvery, ctx.Done()) {
		if err := m.checkRivals(ctx); err != nil {
			m.Meta().Fail(err)
			return
		}
	}
}

// greetAbsent finds the members whose address a node of another cluster has taken. That node thereby learns of this
// cluster, of which it knows nothing if it was started without --cluster.
func (m *Member) greetAbsent(ctx context.Context) {
	for clock.SleepUnless(m.clock, absentEvery, ctx.Done()) {
		own := m.record.Load()

		var absent []string
		for _, node := range own.roster().Members {
			if node.ID == m.NodeID || m.Net.Connected(node.ID) {
				m.foreign.set(node.Peer, false)
			} else {
				absent = append(absent, node.Peer)
			}
		}

		for i, r := range m.greetAll(ctx, absent) {
			if r.err == nil {
				m.foreign.set(absent[i], differ(own.Cluster, r.Cluster))
			}
		}
	}
}

// greeted notes a greeting from another cluster. The rival's addresses are stored, or each start of this node would
// serve until the next greeting.
func (m *Member) greeted(g *greeting) {
	m.saving.Lock()
	defer m.saving.Unlock()

	own := *m.record.Load()
	if !differ(own.Cluster, g.Cluster) {
		return
	}
	if slices.Contains(addrsOf(own.roster()), g.From) {
		m.foreign.set(g.From, true)
	}

	claimed := slices.Contains(g.Peers, m.Peer()) && len(g.Peers) > len(own.roster().Members)
	if !own.mayYield() || !own.runs() || !claimed || slices.Equal(own.Rival, g.Peers) {
		return
	}

	own.Rival = g.Peers
	if err := m.save(own); err != nil {
		m.log.Warn("the addresses of another cluster that lists this node were not stored", "err", err)
		m.use(own)
	}
}

// foreignAddrs is the addresses of members at which a node of another cluster was the last to be seen. Such a node
// exits at once, so an address stays here while nothing responds at it.
type foreignAddrs struct {
	mu    sync.Mutex
	addrs map[string]bool
}

func (f *foreignAddrs) set(addr string, foreign bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.addrs == nil {
		f.addrs = map[string]bool{}
	}
	f.addrs[addr] = foreign
}

func (f *foreignAddrs) findings(roster cluster.Roster) (all []report.Finding) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, node := range roster.Members {
		if f.addrs[node.Peer] {
			all = append(all, report.Finding{Kind: report.KindOtherCluster,
				Text: fmt.Sprintf("the address of node %d, %s, belongs to another cluster", node.ID, node.Peer),
				Help: "if a backup was restored there, this may be the cluster that it was to replace; keep clients out, " +
					"keep every data directory, and read that node's log"})
		}
	}
	return all
}
