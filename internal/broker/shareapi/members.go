package shareapi

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/share"
	"sekali/internal/share/queues"
)

// ShareGroupHeartbeat joins a share group, stays in it or leaves it.
func (s *Handlers) ShareGroupHeartbeat(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.ShareGroupHeartbeatRequest)
	resp := &kmsg.ShareGroupHeartbeatResponse{Version: req.Version}
	if no := s.checkLevel(); no != nil {
		resp.ErrorCode, resp.ErrorMessage = no.Code, &no.Why
		return resp
	}

	if req.MemberEpoch == 0 {
		s.node.Unread.JoinsQueue(req.GroupID, api.ClientOf(r))
	}

	in := queues.HeartbeatIn{Group: req.GroupID, Member: req.MemberID, Epoch: req.MemberEpoch, Rack: req.RackID,
		ClientID: r.Header.ClientID, Host: api.MemberHost(r.Caller), Topics: req.SubscribedTopicNames}
	respond := r.Later()
	s.queues.Heartbeat(in, func(out queues.HeartbeatOut, err *kerr.Error) {
		defer respond(resp)
		if err != nil {
			resp.ErrorCode, resp.ErrorMessage = errorFields(err, out.Reason)
			return
		}

		resp.MemberID, resp.MemberEpoch = &req.MemberID, out.Epoch
		resp.HeartbeatIntervalMillis = int32(out.Interval.Milliseconds())
		if !out.Changed {
			return
		}
		resp.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		for _, t := range out.Assigned {
			resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: t.ID, Partitions: partitionsOf(t)})
		}
	})
	return nil
}

func partitionsOf(t queues.Topic) []int32 {
	all := make([]int32, t.Partitions)
	for i := range t.Partitions {
		all[i] = i
	}
	return all
}

// ask waits for a coordinator's result about a group. There is no group while there are no internal topics.
func ask[T any](s *Handlers, group string, call func(string, func(T, *kerr.Error))) (none T, _ *kerr.Error) {
	switch {
	case group == "":
		return none, kerr.InvalidGroupID
	case s.node.Engine.Idle():
		return none, kerr.GroupIDNotFound
	}
	return api.Await(func(done func(T, *kerr.Error)) { call(group, done) })
}

// groupError is errorFields for an error of a whole group.
func groupError(err *kerr.Error, group string) (int16, *string) {
	switch err {
	case kerr.GroupIDNotFound:
		return errorFields(err, fmt.Sprintf("Group %s does not exist, or is not a share group.", api.Clip(group)))
	case kerr.NonEmptyGroup:
		return errorFields(err, "The group has members or workers, or records that are locked or claimed by a transaction.")
	}
	return errorFields(err, "")
}

// ShareGroupDescribe lists the members of share groups.
func (s *Handlers) ShareGroupDescribe(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.ShareGroupDescribeRequest)
	resp := &kmsg.ShareGroupDescribeResponse{Version: req.Version}
	infoOf := func(id string) (queues.Info, *kerr.Error) { return ask(s, id, s.queues.Describe) }

	for id, answer := range api.AskEachID(req.GroupIDs, infoOf) {
		out := kmsg.ShareGroupDescribeResponseGroup{GroupID: id, AuthorizedOperations: api.NoOperations}
		if no := answer.Again; no != nil {
			out.ErrorCode, out.ErrorMessage = no.Code, &no.Why
		} else if answer.Code != nil {
			out.ErrorCode, out.ErrorMessage = groupError(answer.Code, id)
		} else {
			describe(&out, &answer.Value)
			if req.IncludeAuthorizedOperations {
				out.AuthorizedOperations = api.GroupOperations
			}
		}
		resp.Groups = append(resp.Groups, out)
	}
	return resp
}

func describe(out *kmsg.ShareGroupDescribeResponseGroup, info *queues.Info) {
	out.GroupState = info.State
	out.GroupEpoch, out.AssignmentEpoch = info.Epoch, info.Epoch
	out.Assignor = share.Assignor

	for _, m := range info.Members {
		member := kmsg.ShareGroupDescribeResponseGroupMember{MemberID: m.ID, RackID: api.NonEmpty(m.Rack),
			MemberEpoch: m.Epoch, ClientID: m.ClientID, ClientHost: m.Host, SubscribedTopicNames: m.Topics}
		for _, t := range m.Assigned {
			member.Assignment.TopicPartitions = append(member.Assignment.TopicPartitions,
				kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{
					TopicID: t.ID, Topic: t.Name, Partitions: partitionsOf(t)})
		}
		out.Members = append(out.Members, member)
	}
}
