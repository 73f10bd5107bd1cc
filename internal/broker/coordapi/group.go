package coordapi

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/group"
)

// JoinGroup makes a client a member of a group, or tells a member about the next generation. The answer comes
// when the rebalance ends, which may be minutes later.
func (s *Handlers) JoinGroup(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.JoinGroupRequest)
	in := group.JoinIn{
		Member:  group.Member{Group: req.Group, Member: req.MemberID, Generation: -1},
		Version: req.Version, ClientID: r.Header.ClientID, Host: api.MemberHost(r.Caller), ProtocolType: req.ProtocolType,
		SessionMs: req.SessionTimeoutMillis, RebalanceMs: -1, OpenTxns: s.openTxnsFor(r.Caller),
	}
	if req.Version >= 1 {
		in.RebalanceMs = req.RebalanceTimeoutMillis
	}
	if req.Version >= 5 {
		in.Instance = api.OrEmpty(req.InstanceID)
	}
	for _, p := range req.Protocols {
		in.Protocols = append(in.Protocols, group.Protocol{Name: p.Name, Metadata: p.Metadata})
	}
	if req.MemberID == "" {
		s.unread.Joins(req.Group, api.ClientOf(r), subscriptionOf(req))
	}
	answer := r.Later()
	s.engine.Groups().Join(in, func(out group.JoinOut, code *kerr.Error) {
		if code == kerr.InconsistentGroupProtocol { // the response has no room for a reason
			s.complaints.Warn("group member rejected", "group", api.Clip(in.Group), "client_id", api.Clip(in.ClientID),
				"reason", "Its protocol type or assignors do not match the group's, the group is a share group, or it "+
					"uses the consumer protocol and group.consumer.migration.policy is disabled.")
		}
		answer(api.JoinAnswer(req, &out, code))
	})
	return nil
}

// SyncGroup takes the assignment from the leader and gives every member its own. The answer comes when the
// leader's is durable.
func (s *Handlers) SyncGroup(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.SyncGroupRequest)
	resp := req.ResponseKind().(*kmsg.SyncGroupResponse)
	in := group.SyncIn{
		Member:       group.Member{Group: req.Group, Member: req.MemberID, Generation: req.Generation},
		ProtocolType: api.OrEmpty(req.ProtocolType), Protocol: api.OrEmpty(req.Protocol),
		Assignments: make(map[string][]byte, len(req.GroupAssignment)),
	}
	if req.Version >= 3 {
		in.Instance = api.OrEmpty(req.InstanceID)
	}
	if req.Version >= 5 && (req.ProtocolType == nil || req.Protocol == nil) {
		resp.ErrorCode = kerr.InconsistentGroupProtocol.Code
		return resp
	}
	for _, a := range req.GroupAssignment {
		in.Assignments[a.MemberID] = a.MemberAssignment
	}
	answer := r.Later()
	s.engine.Groups().Sync(in, func(out group.SyncOut, code *kerr.Error) {
		respond := func(code *kerr.Error) {
			resp.ErrorCode = api.CodeNumber(code)
			if code == nil {
				resp.ProtocolType, resp.Protocol = new(out.ProtocolType), new(out.Protocol)
				resp.MemberAssignment = out.Assignment
			}
			answer(resp)
		}

		if code != nil {
			respond(code)
			return
		}
		s.onceHeld(in.Group, nil, respond)
	})
	return nil
}

// Heartbeat keeps the session of a member and tells it of a rebalance.
func (s *Handlers) Heartbeat(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.HeartbeatRequest)
	resp := req.ResponseKind().(*kmsg.HeartbeatResponse)
	in := group.Member{Group: req.Group, Member: req.MemberID, Generation: req.Generation}
	if req.Version >= 3 {
		in.Instance = api.OrEmpty(req.InstanceID)
	}
	answer := r.Later()
	s.engine.Groups().Heartbeat(in, func(code *kerr.Error) {
		resp.ErrorCode = api.CodeNumber(code)
		answer(resp)
	})
	return nil
}

// LeaveGroup lets members go: one up to version 2, with its code at the top, any number above.
func (s *Handlers) LeaveGroup(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.LeaveGroupRequest)
	resp := req.ResponseKind().(*kmsg.LeaveGroupResponse)
	members := []group.Member{{Group: req.Group, Member: req.MemberID}}
	if req.Version >= 3 {
		members = members[:0]
		for _, m := range req.Members {
			members = append(members, group.Member{
				Group: req.Group, Member: m.MemberID, Instance: api.OrEmpty(m.InstanceID)})
		}
	}
	answer := r.Later()
	s.engine.Groups().Leave(req.Group, members, func(codes []*kerr.Error, code *kerr.Error) {
		resp.ErrorCode = api.CodeNumber(code)
		for i, code := range codes {
			if req.Version < 3 {
				resp.ErrorCode = api.CodeNumber(code)
				break
			}
			resp.Members = append(resp.Members, kmsg.LeaveGroupResponseMember{
				MemberID: req.Members[i].MemberID, InstanceID: req.Members[i].InstanceID, ErrorCode: api.CodeNumber(code)})
		}
		answer(resp)
	})
	return nil
}
