package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/etcdmeta"
	"sekali/meta"
)

// rosterEvery is how often a node looks at the roster in its own etcd member.
const rosterEvery = 100 * time.Millisecond

// ErrMajority rejects a change after which etcd could not go on.
var ErrMajority = errors.New("etcd would be left without a majority")

// followRoster stores the founders as the roster if there is none, and starts the loops that follow it.
func (m *Member) followRoster(ctx context.Context) error {
	state, _ := m.Meta().Cached()
	if _, ok := state.Get(cluster.RosterKey); !ok {
		if _, err := m.Meta().Txn(ctx, []meta.Cond{{Key: cluster.RosterKey}}, []meta.Op{m.Roster().Op()}); err != nil {
			return err
		}
	}
	m.refresh()

	ctx, m.stop = context.WithCancel(context.Background())
	m.loops.Go(func() { m.watchRivals(ctx) })
	m.loops.Go(func() { m.greetAbsent(ctx) })

	for _, round := range []func(context.Context){
		func(context.Context) { m.refresh() }, m.reconcileMembers, m.tendAddresses, m.retryNames,
	} {
		m.loops.Go(func() {
			for clock.SleepUnless(m.clock, rosterEvery, ctx.Done()) {
				round(ctx)
			}
		})
	}
	return nil
}

// refresh takes a newer roster from the etcd member, and keeps it for the next start, with the secret's file.
func (m *Member) refresh() {
	m.saving.Lock()
	defer m.saving.Unlock()

	state, _ := m.Meta().Cached()
	old := m.record.Load()
	own := old.following(state)
	if err := old.superseded(own); err != nil {
		m.Meta().Fail(err)
		return
	}
	if own.MembersRev == old.MembersRev && own.SecretFile == m.cfg.SecretFile {
		return
	}

	own.SecretFile = m.cfg.SecretFile
	if err := m.save(own); err != nil {
		m.log.Warn("the list of nodes was not stored; the next start begins with an older one", "err", err)
		m.use(own)
	}
}

// currentRoster reads the roster linearizably, with the revision of its key, and puts it into force.
func (m *Member) currentRoster(ctx context.Context) (cluster.Roster, meta.Rev, error) {
	state, _, err := m.Meta().Snapshot(ctx)
	if err != nil {
		return cluster.Roster{}, 0, err
	}
	roster, rev := cluster.ReadRoster(state, nil)
	if len(roster.Members) == 0 {
		return roster, 0, errors.New("the cluster has not stored its list of nodes")
	}

	m.refresh()
	roster, _ = withMoves(roster, m.Roster())
	return roster, rev, nil
}

// memberChange is the next change that brings etcd's members in line with the roster.
type memberChange struct {
	do     changeKind
	member etcdmeta.Member
}

type changeKind int

const (
	idle changeKind = iota
	promote
	dismiss // remove the member
	forget  // the node has no member any more
)

// nextMemberChange removes the members of nodes that are leaving or vacant, and promotes learners that are up. A voter
// that is up goes after the promotions and one that is down before them, which keeps the most failures survivable
// meanwhile. A healed voter that is down goes only if a learner is up to take its vote.
func nextMemberChange(roster cluster.Roster, members []etcdmeta.Member, up func(node int32) bool) memberChange {
	var out, learners []etcdmeta.Member
	voters := 0
	for _, e := range members {
		switch node := roster.Member(e.Node); {
		case node.ID == cluster.NoNode || node.Leaving || node.Vacant:
			if !e.Learner && checkMajority(etcdmeta.Voters(members), e.Node, up) != nil {
				continue
			}
			if e.Learner || !up(e.Node) {
				return memberChange{dismiss, e}
			}
			out = append(out, e)
		case !e.Learner:
			voters++
		case up(e.Node):
			learners = append(learners, e)
		}
	}

	if cluster.Promotable(voters, len(learners)) > 0 {
		return memberChange{promote, learners[0]}
	}
	if len(out) > 0 {
		return memberChange{dismiss, out[0]}
	}

	for _, e := range members {
		if roster.Member(e.Node).Healed && !e.Learner && !up(e.Node) && len(learners) > 0 &&
			checkMajority(etcdmeta.Voters(members), e.Node, up) == nil {
			return memberChange{dismiss, e}
		}
	}
	for _, node := range roster.Members {
		if node.Leaving && !slices.ContainsFunc(members, func(e etcdmeta.Member) bool { return e.Node == node.ID }) {
			return memberChange{forget, etcdmeta.Member{Node: node.ID}}
		}
	}
	return memberChange{}
}

// checkMajority tests that a majority of the voters other than node is up.
func checkMajority(voters []int32, node int32, up func(int32) bool) error {
	rest := slices.DeleteFunc(slices.Clone(voters), func(id int32) bool { return id == node })
	down := slices.DeleteFunc(slices.Clone(rest), up)
	switch {
	case len(rest) == 0:
		return fmt.Errorf("%w: node %d is its only voter; add a node, or start one that is down", ErrMajority, node)
	case 2*len(down) >= len(rest):
		return fmt.Errorf("%w: of the voters %v that would remain, %v are down or behind; start or remove those first",
			ErrMajority, rest, down)
	}
	return nil
}

// whoIsUp asks the other nodes whether their etcd members are established and have caught up with this one.
func (m *Member) whoIsUp(ctx context.Context) func(int32) bool {
	_, rev := m.Meta().Cached()
	up := map[int32]bool{m.NodeID: true}
	for range 3 { // a healthy member may be a moment behind
		behind := false
		for _, r := range m.askAll(ctx, request{}, callTimeout/2) {
			runs := r.err == nil && r.Phase == member && r.Cluster == m.record.Load().Cluster && r.Applied != nil
			up[r.node] = runs && *r.Applied >= rev
			if runs && !up[r.node] {
				behind = true
			}
		}
		if !behind || !clock.SleepUnless(m.clock, rosterEvery, ctx.Done()) {
			break
		}
	}
	return func(id int32) bool { return up[id] }
}

// CheckWithout returns an error that wraps ErrMajority if etcd could not go on without a node's member.
func (m *Member) CheckWithout(ctx context.Context, node int32) error {
	members, err := m.Meta().CurrentMembers(ctx)
	voters := etcdmeta.Voters(members)
	if err != nil || !slices.Contains(voters, node) {
		return err
	}

	up := m.whoIsUp(ctx)
	if len(voters) == 1 && slices.ContainsFunc(members, func(e etcdmeta.Member) bool { return e.Learner && up(e.Node) }) {
		return nil // that one is promoted first
	}
	return checkMajority(voters, node, up)
}

// reconcileMembers makes the next change if this node leads etcd. There is thus one at a time, and any leader finishes
// what another has begun.
func (m *Member) reconcileMembers(ctx context.Context) {
	etcd, roster := m.Meta(), m.Roster()
	mayBeUp := func(id int32) bool { return !roster.Member(id).Healed } // asking costs a call to every node
	if etcd.Leader() != m.NodeID || nextMemberChange(roster, etcd.Members(), mayBeUp).do == idle {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, 2*callTimeout+replaceTimeout)
	defer cancel()
	if err := m.changeMembers(ctx, m.whoIsUp(ctx)); err != nil {
		m.log.Debug("etcd's members were not changed", "err", err)
	}
}

// changeMembers carries out what nextMemberChange decides on the current members and roster. A leader that is to go
// itself only hands the leadership over, and leaves its removal to the next one.
func (m *Member) changeMembers(ctx context.Context, up func(int32) bool) error {
	etcd := m.Meta()
	// Members first: one is added only after the roster has its place, so none that is new can pass for one that is out.
	members, err := etcd.CurrentMembers(ctx)
	if err != nil {
		return err
	}
	roster, rev, err := m.currentRoster(ctx)
	if err != nil {
		return err
	}

	c, done := nextMemberChange(roster, members, up), ""
	switch {
	case c.do == idle:
		clock.SleepUnless(m.clock, 5*rosterEvery, ctx.Done()) // a node that it needs is down
		return nil
	case c.do == promote:
		done = "a node now votes in etcd"
		err = etcd.Promote(ctx, c.member.ID)
	case c.member.Node == m.NodeID:
		return etcd.MoveLeadership(ctx)
	case c.do == dismiss:
		done = "removed the etcd member of a node"
		err = etcd.Remove(ctx, c.member.ID)
	default:
		var out meta.Outcome
		out, err = etcd.Txn(ctx, []meta.Cond{{Key: cluster.RosterKey, Rev: rev}}, roster.Forget(c.member.Node))
		if !out.Applied {
			return err
		}
		done = "removed a node from the cluster"
	}

	if err == nil {
		m.log.Info(done, "node", c.member.Node)
	}
	return err
}
