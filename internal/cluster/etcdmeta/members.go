package etcdmeta

import (
	"context"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"sekali/meta"
)

// Health is what this member knows of the quorum.
type Health struct {
	Leader        int32 // node id; 0: none is known
	Term          uint64
	Voters        []int32 // node ids
	Rev           meta.Rev
	Bytes, Quota  int64 // live keys and values, and their limit
	FileBytes     int64
	LeaderChanges int64 // seen since Open
	Alarms        []string
}

// Health waits for no other member.
func (s *Store) Health() Health {
	v := s.cache.now.Load()
	h := Health{
		Leader: s.Leader(), Term: s.srv.Term(), Rev: v.rev, Bytes: v.bytes, Quota: s.cfg.Quota,
		FileBytes: s.srv.Backend().Size(), LeaderChanges: s.leaderChanges.Load(),
	}
	for _, m := range s.srv.Cluster().Members() {
		h.Voters = append(h.Voters, s.nodeOf(m))
	}
	slices.Sort(h.Voters)
	if h.Bytes >= h.Quota-h.Quota/10 {
		h.Alarms = append(h.Alarms, "the metadata store has reached 90% of sekali.cluster.etcd.quota.bytes")
	}
	if err := s.Err(); err != nil {
		h.Alarms = append(h.Alarms, err.Error())
	}
	return h
}

// Leader is the node whose member leads, or 0 while this one reaches no quorum.
func (s *Store) Leader() int32 {
	id := s.srv.Leader()
	if id == 0 || s.life.Err() != nil {
		return 0
	}
	if node, ok := s.nodes.Load(id); ok {
		return node.(int32)
	}
	m := s.srv.Cluster().Member(id)
	if m == nil {
		return 0
	}
	s.nodes.Store(id, s.nodeOf(m))
	return s.nodeOf(m)
}

func urlOf(addr string) string {
	u := peerURL(addr)
	return u.String()
}

func (s *Store) nodeOf(m *membership.Member) int32 {
	return 1 + int32(slices.IndexFunc(s.cfg.Peers, func(addr string) bool {
		return slices.Contains(m.PeerURLs, urlOf(addr))
	}))
}

func (s *Store) reportLeaders() {
	for last := int32(0); ; {
		changed := s.srv.LeaderChangedNotify()
		if leader := s.Leader(); leader != 0 && leader != last {
			last = leader
			s.leaderChanges.Add(1)
			s.cfg.Log.Info("etcd has a leader", "node", leader)
		}
		select {
		case <-changed:
		case <-s.life.Done():
			return
		}
	}
}

// MoveLeadership hands etcd's leadership to another member if this one has it, so that its stop costs no election.
func (s *Store) MoveLeadership(ctx context.Context) error {
	if err := s.ended(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*s.cfg.Election)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- s.srv.TryTransferLeadershipOnShutdown() }()
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil && s.srv.Leader() == s.srv.MemberID() {
		return fmt.Errorf("no other etcd member took the leadership: %w", err)
	}
	return nil
}

// Replace makes member the etcd member of another node, in place of the one whose files are lost. It needs a quorum
// without that node, tries until ctx ends, and may be repeated.
func (s *Store) Replace(ctx context.Context, node int32, member uint64) error {
	if node < 1 || int(node) > len(s.cfg.Peers) || node == s.cfg.NodeID || member == 0 {
		return fmt.Errorf("node %d cannot replace the etcd member of node %d", s.cfg.NodeID, node)
	}
	ctx, leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	for {
		done, err := s.replaceStep(ctx, node, types.ID(member))
		if done {
			return nil
		}
		if err != nil && !s.sleep(ctx, s.cfg.Heartbeat) {
			return s.ended(ctx)
		}
	}
}

// replaceStep makes the next change of membership, judging by a linearizable read.
func (s *Store) replaceStep(ctx context.Context, node int32, id types.ID) (done bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*s.cfg.Election)
	defer cancel()
	members, err := s.srv.MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
	if err != nil {
		return false, err
	}
	at := slices.IndexFunc(members, func(m *membership.Member) bool { return s.nodeOf(m) == node })
	switch {
	case at < 0:
		m := membership.Member{ID: id}
		m.Name, m.PeerURLs = memberName(node), []string{urlOf(s.cfg.Peers[node-1])}
		_, err = s.srv.AddMember(ctx, m)
	case members[at].ID != id:
		_, err = s.srv.RemoveMember(ctx, uint64(members[at].ID))
	default:
		return true, nil
	}
	return false, err
}
