package etcdmeta

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
)

// Member is one node's member of etcd. A learner has all the data and no vote.
type Member struct {
	Node    int32
	ID      uint64
	Addr    string
	Learner bool
}

func nodeOf(m *membership.Member) int32 {
	node, err := strconv.ParseInt(strings.TrimPrefix(m.Name, namePrefix), 10, 32)
	if err != nil {
		return noNode
	}
	return int32(node)
}

func membersOf(list []*membership.Member) []Member {
	all := make([]Member, len(list))
	for i, m := range list {
		all[i] = Member{nodeOf(m), uint64(m.ID), strings.TrimPrefix(m.PeerURLs[0], "https://"), m.IsLearner}
	}
	slices.SortFunc(all, func(a, b Member) int { return cmp.Compare(a.Node, b.Node) })
	return all
}

// Voters returns the nodes of the members that vote.
func Voters(members []Member) (nodes []int32) {
	for _, m := range members {
		if !m.Learner {
			nodes = append(nodes, m.Node)
		}
	}
	return nodes
}

// Members returns the members by node, as far as this one has learned of them.
func (s *Store) Members() []Member { return membersOf(s.srv.Cluster().Members()) }

// CurrentMembers is Members by a linearizable read. It waits for a quorum until ctx ends.
func (s *Store) CurrentMembers(ctx context.Context) ([]Member, error) {
	if _, err := s.Barrier(ctx); err != nil {
		return nil, err
	}
	return s.Members(), nil
}

// Promote makes one attempt to give a learner a vote. It fails if the learner lags.
func (s *Store) Promote(ctx context.Context, member uint64) error {
	return s.attempt(ctx, func(ctx context.Context) error {
		_, err := s.srv.PromoteMember(ctx, member)
		return err
	})
}

// Remove makes one attempt to remove a member. The caller knows that a majority of the others is up.
func (s *Store) Remove(ctx context.Context, member uint64) error {
	return s.attempt(ctx, func(ctx context.Context) error {
		_, err := s.srv.RemoveMember(ctx, member)
		return err
	})
}

// attempt bounds a call of the server: raft drops a change of members without notice while another is under way.
func (s *Store) attempt(ctx context.Context, call func(context.Context) error) error {
	ctx, leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()

	ctx, cancel := context.WithTimeout(ctx, 2*s.cfg.Election)
	defer cancel()
	return call(ctx)
}

// Admit makes member, at addr, the etcd member of another node, in place of one whose files are lost, and returns all
// members. It gets a vote at once only beside an even number of voters, whose majority it does not raise. Admit needs
// a quorum without that node, tries until ctx ends, and may be repeated.
func (s *Store) Admit(ctx context.Context, node int32, addr string, member uint64) ([]Member, error) {
	if node < 0 || node == s.cfg.NodeID || member == 0 {
		return nil, fmt.Errorf("node %d cannot replace the etcd member of node %d", s.cfg.NodeID, node)
	}

	for {
		members, err := s.CurrentMembers(ctx)
		at := slices.IndexFunc(members, func(m Member) bool { return m.Node == node })
		// Each round takes one step: it removes the node's former member, or adds the new one, or finds that done.
		switch {
		case err != nil:
		case at < 0:
			m := membership.Member{ID: types.ID(member)}
			m.Name = memberName(node)
			m.PeerURLs = []string{urlOf(addr)}
			m.IsLearner = len(Voters(members))%2 == 1
			err = s.attempt(ctx, func(ctx context.Context) error {
				_, err := s.srv.AddMember(ctx, m)
				return err
			})
		case members[at].ID == member:
			return members, nil
		case slices.Equal(Voters(members), []int32{node}):
			return nil, fmt.Errorf("node %d is etcd's only voter", node)
		default:
			err = s.Remove(ctx, members[at].ID)
		}

		if err != nil && (s.ended(ctx) != nil || !s.sleep(ctx, s.cfg.Heartbeat)) {
			return nil, s.ended(ctx)
		}
	}
}
