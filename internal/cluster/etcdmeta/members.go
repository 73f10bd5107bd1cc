package etcdmeta

import (
	"context"
	"fmt"

	"sekali/meta"
)

// noNode is cluster.NoNode.
const noNode int32 = -1

// Health is what this member knows of the quorum.
type Health struct {
	Leader        int32 // node id; -1: none is known
	Term          uint64
	Voters        []int32 // node ids
	Learners      []int32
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
	for _, m := range s.Members() {
		if m.Learner {
			h.Learners = append(h.Learners, m.Node)
		} else {
			h.Voters = append(h.Voters, m.Node)
		}
	}

	if h.Bytes >= h.Quota-h.Quota/10 {
		h.Alarms = append(h.Alarms, "the metadata store has reached 90% of sekali.cluster.etcd.quota.bytes")
	}
	if err := s.Err(); err != nil {
		h.Alarms = append(h.Alarms, err.Error())
	}
	return h
}

// Leader is the node whose member leads, or -1 while this one reaches no quorum.
func (s *Store) Leader() int32 {
	id := s.srv.Leader()
	if id == 0 || s.life.Err() != nil {
		return noNode
	}
	if node, ok := s.nodes.Load(id); ok {
		return node.(int32)
	}

	m := s.srv.Cluster().Member(id)
	if m == nil {
		return noNode
	}
	s.nodes.Store(id, nodeOf(m))
	return nodeOf(m)
}

func urlOf(addr string) string {
	u := peerURL(addr)
	return u.String()
}

func (s *Store) reportLeaders() {
	for last := noNode; ; {
		changed := s.srv.LeaderChangedNotify()
		if leader := s.Leader(); leader != noNode && leader != last {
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

// MoveLeadershipTo hands etcd's leadership to the member of a node, if this one has it.
func (s *Store) MoveLeadershipTo(ctx context.Context, node int32) error {
	return s.attempt(ctx, func(ctx context.Context) error {
		for _, m := range s.Members() {
			if m.Node == node && s.Leader() == s.cfg.NodeID {
				return s.srv.MoveLeader(ctx, uint64(s.srv.MemberID()), m.ID)
			}
		}
		return nil
	})
}
