package coordapi

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/front/fronttag"
	"sekali/internal/group"
	"sekali/internal/share/queues"
)

// stateDead is what DescribeGroups calls a group that is not there.
const stateDead = "Dead"

// Group tells of a group; there is none while there are no internal topics.
func (s *Handlers) Group(id string) (group.Info, *kerr.Error) {
	if s.engine.Idle() {
		return group.Info{Group: id}, kerr.GroupIDNotFound
	}
	return api.Await(func(done func(group.Info, *kerr.Error)) { s.engine.Groups().Describe(id, done) })
}

// DescribeGroups tells of groups of the classic protocol. Any other is "Dead", which is no error before version
// 6.
func (s *Handlers) DescribeGroups(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.DescribeGroupsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeGroupsResponse)
	for id, answer := range api.AskEachID(req.Groups, s.Group) {
		out := kmsg.DescribeGroupsResponseGroup{Group: id, AuthorizedOperations: api.NoOperations}
		if no := answer.Again; no != nil {
			out.ErrorCode = no.Code
			resp.Groups = append(resp.Groups, out)
			continue
		}
		info, code := answer.Value, answer.Code
		why := fmt.Sprintf("Group %s not found.", id)
		if code == nil && info.Type != group.TypeClassic {
			code, why = kerr.GroupIDNotFound, fmt.Sprintf("Group %s is not a classic group.", id)
		}
		switch {
		case code == kerr.GroupIDNotFound:
			out.State = stateDead
			if req.Version >= 6 {
				out.ErrorCode, out.ErrorMessage = code.Code, &why
			}
		case code != nil:
			out.ErrorCode = code.Code
		default:
			describeClassic(&out, &info)
		}
		if req.IncludeAuthorizedOperations && out.ErrorCode == 0 {
			out.AuthorizedOperations = api.GroupOperations
		}
		resp.Groups = append(resp.Groups, out)
	}
	return resp
}

func describeClassic(out *kmsg.DescribeGroupsResponseGroup, info *group.Info) {
	out.State, out.ProtocolType, out.Protocol = info.State, info.ProtocolType, info.Protocol
	for _, m := range info.Members {
		out.Members = append(out.Members, kmsg.DescribeGroupsResponseGroupMember{
			MemberID: m.Member, InstanceID: api.NonEmpty(m.Instance), ClientID: m.ClientID, ClientHost: m.Host,
			ProtocolMetadata: api.OrBytes(m.Metadata), MemberAssignment: api.OrBytes(m.LastAssignment)})
	}
}

// ListGroups lists all groups, of the states and types asked for.
func (s *Handlers) ListGroups(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.ListGroupsRequest)
	resp := req.ResponseKind().(*kmsg.ListGroupsResponse)
	if s.engine.Idle() {
		return resp
	}
	if s.topology.AdoptsGroups() {
		resp.ErrorCode = kerr.CoordinatorLoadInProgress.Code
		return resp
	}
	all, code := api.Await(func(done func([]group.Info, *kerr.Error)) {
		s.engine.Groups().List(req.StatesFilter, req.TypesFilter, done)
	})
	// A part must not pass for the whole. But stock clients would retry this error and show no group at all.
	if code == nil && fronttag.Marked(&req.UnknownTags) && s.topology.LacksGroups() {
		code = kerr.CoordinatorNotAvailable
	}
	resp.ErrorCode = api.CodeNumber(code)
	for _, g := range all {
		resp.Groups = append(resp.Groups, kmsg.ListGroupsResponseGroup{
			Group: g.Group, ProtocolType: g.ProtocolType, GroupState: g.State, GroupType: g.Type})
		if fronttag.Marked(&req.UnknownTags) {
			fronttag.AttachUnused(&resp.Groups[len(resp.Groups)-1].UnknownTags, g.IdleMs)
		}
	}
	return resp
}

// DeleteGroups deletes groups without members, durably. Version 3 says why it did not.
func (s *Handlers) DeleteGroups(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.DeleteGroupsRequest)
	resp := req.ResponseKind().(*kmsg.DeleteGroupsResponse)
	patience := queues.NewPatience(s.clk, r.Caller.Context().Done())
	resp.Groups = make([]kmsg.DeleteGroupsResponseGroup, len(req.Groups))
	remove := func(id string, done func(*kerr.Error)) {
		if ms, ok := fronttag.UnusedOf(&req.UnknownTags); ok {
			s.engine.Groups().DeleteIdle(id, ms, done)
		} else if fronttag.Marked(&req.UnknownTags) {
			done(kerr.InvalidRequest)
		} else {
			s.engine.Groups().Delete(id, done)
		}
	}
	var all api.Fanout[string]
	for i, id := range req.Groups {
		all.Go(id, func() {
			out, code := &resp.Groups[i], kerr.GroupIDNotFound
			if !s.engine.Idle() {
				code = patience.Try(func() *kerr.Error {
					_, code := api.Await(func(done func(struct{}, *kerr.Error)) {
						remove(id, func(code *kerr.Error) { done(struct{}{}, code) })
					})
					return code
				})
			}
			code = s.releaseTopics(req, id, code)
			if out.Group, out.ErrorCode = id, api.CodeNumber(code); code != nil && req.Version >= 3 {
				out.ErrorMessage = new(code.Description)
			}
		})
	}
	all.Wait()
	return resp
}

// releaseTopics empties the list of held topics of a group whose deletion has ended with code, and returns the code for
// the client. A group that consists only of its hold is deleted by that, though never as an idle one.
func (s *Handlers) releaseTopics(req *kmsg.DeleteGroupsRequest, id string, code *kerr.Error) *kerr.Error {
	_, ifIdle := fronttag.UnusedOf(&req.UnknownTags)
	onlyHolds := code != nil && code.Code == kerr.GroupIDNotFound.Code && !ifIdle && s.heldLists.Holds(id)
	if code != nil && !onlyHolds {
		return code
	}

	s.heldLists.Leave(context.Background(), id, func(string) bool { return true })
	if onlyHolds && s.heldLists.Holds(id) {
		return kerr.CoordinatorNotAvailable
	}
	return nil
}

// OffsetDelete removes committed offsets of topics that no member of the group reads.
func (s *Handlers) OffsetDelete(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.OffsetDeleteRequest)
	resp := req.ResponseKind().(*kmsg.OffsetDeleteResponse)
	cat := s.store.Catalog()
	var tps []group.TP
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if _, code := api.LogOf(cat.ByName[t.Topic], p.Partition, false); code != kerr.UnknownTopicOrPartition.Code {
				tps = append(tps, group.TP{Topic: t.Topic, Partition: p.Partition})
			}
		}
	}
	codes, code := []*kerr.Error(nil), kerr.GroupIDNotFound
	if !s.engine.Idle() {
		codes, code = api.Await(func(done func([]*kerr.Error, *kerr.Error)) {
			s.engine.Groups().OffsetDelete(req.Group, tps, done)
		})
	}
	if code != nil {
		resp.ErrorCode = code.Code
		return resp
	}

	left := map[string]bool{}
	for i, tp := range tps {
		left[tp.Topic] = left[tp.Topic] || codes[i] == nil
	}
	s.heldLists.Leave(context.Background(), req.Group, func(topic string) bool { return left[topic] })

	for _, t := range req.Topics {
		out := kmsg.OffsetDeleteResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			part := kmsg.OffsetDeleteResponseTopicPartition{
				Partition: p.Partition, ErrorCode: kerr.UnknownTopicOrPartition.Code}
			if len(tps) > 0 && tps[0] == (group.TP{Topic: t.Topic, Partition: p.Partition}) {
				part.ErrorCode = api.CodeNumber(codes[0])
				tps, codes = tps[1:], codes[1:]
			}
			out.Partitions = append(out.Partitions, part)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}
