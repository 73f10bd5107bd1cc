package coordapi

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/group"
)

// The protocol that a member speaks, in ConsumerGroupDescribe version 1.
const (
	memberTypeClassic  = 0
	memberTypeConsumer = 1
)

// ConsumerGroupHeartbeat is all that a member of the consumer protocol says and hears (KIP-848). The answer comes
// when what the heartbeat changed is durable.
func (s *Handlers) ConsumerGroupHeartbeat(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.ConsumerGroupHeartbeatRequest)
	resp := req.ResponseKind().(*kmsg.ConsumerGroupHeartbeatResponse)
	in := group.ConsumerIn{
		Member: group.Member{Group: req.Group, Member: req.MemberID, Instance: api.OrEmpty(req.InstanceID),
			Generation: req.MemberEpoch},
		Version: req.Version, ClientID: r.Header.ClientID, Host: api.MemberHost(r.Caller), Rack: req.RackID,
		RebalanceMs: req.RebalanceTimeoutMillis, Topics: req.SubscribedTopicNames, Assignor: req.ServerAssignor,
		InstanceGiven: req.InstanceID != nil,
	}
	if req.Version >= 1 {
		in.Regex = req.SubscribedTopicRegex
	}
	if s.authorizer != nil {
		who := r.Caller.Who()
		in.MayDescribe = func(topic string) bool { return s.authorizer.May(who, auth.Describe, auth.Topic, topic) }
	}
	if req.Topics != nil {
		in.Owned = []group.TP{}
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			in.Owned = append(in.Owned, group.TP{ID: t.TopicID, Partition: p})
		}
	}
	if req.MemberEpoch == 0 {
		s.unread.Joins(req.Group, api.ClientOf(r), req.SubscribedTopicNames)
	}
	answer := r.Later()
	respond := func(out group.ConsumerOut, code *kerr.Error) {
		if code != nil {
			if out.Reason != "" { // librdkafka shows only the text of the error code
				s.complaints.Warn("group member rejected", "group", api.Clip(in.Group), "client_id", api.Clip(in.ClientID),
					"reason", strings.Replace(out.Reason, in.Group, api.Clip(in.Group), 1))
			}
			resp.ErrorCode, resp.ErrorMessage = code.Code, new(cmp.Or(out.Reason, code.Description))
			answer(resp)
			return
		}
		resp.MemberID, resp.MemberEpoch, resp.HeartbeatIntervalMillis = new(out.Member), out.Epoch, out.HeartbeatMs
		if out.Changed {
			resp.Assignment = assignmentOf(out.Assigned)
		}
		answer(resp)
	}

	s.engine.Groups().ConsumerHeartbeat(in, func(out group.ConsumerOut, code *kerr.Error) {
		if code != nil || !out.Changed {
			respond(out, code)
			return
		}
		s.onceHeld(in.Group, nil, func(code *kerr.Error) { respond(out, code) })
	})
	return nil
}

// assignmentOf puts partitions, which are sorted, under their topics. None is an empty list, which is not null: null
// means that nothing changed.
func assignmentOf(tps []group.TP) *kmsg.ConsumerGroupHeartbeatResponseAssignment {
	a := &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
	for i, tp := range tps {
		if i == 0 || tps[i-1].ID != tp.ID {
			a.Topics = append(a.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: tp.ID})
		}
		t := &a.Topics[len(a.Topics)-1]
		t.Partitions = append(t.Partitions, tp.Partition)
	}
	return a
}

// ConsumerGroupDescribe tells of groups of the consumer protocol. Any other is GROUP_ID_NOT_FOUND, upon which
// administration clients ask DescribeGroups.
func (s *Handlers) ConsumerGroupDescribe(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.ConsumerGroupDescribeRequest)
	resp := req.ResponseKind().(*kmsg.ConsumerGroupDescribeResponse)
	for id, answer := range api.AskEachID(req.Groups, s.Group) {
		out := kmsg.NewConsumerGroupDescribeResponseGroup()
		out.Group = id
		if no := answer.Again; no != nil {
			out.ErrorCode, out.ErrorMessage = no.Code, new(no.Why)
			resp.Groups = append(resp.Groups, out)
			continue
		}
		info, code := answer.Value, answer.Code
		why := fmt.Sprintf("Group %s not found.", id)
		switch {
		case id == "":
			code, why = kerr.InvalidGroupID, kerr.InvalidGroupID.Description
		case code == nil && info.Type != group.TypeConsumer:
			code, why = kerr.GroupIDNotFound, fmt.Sprintf("Group %s is not a consumer group.", id)
		case code != nil && code != kerr.GroupIDNotFound:
			why = code.Description
		}
		if code != nil {
			out.ErrorCode, out.ErrorMessage = code.Code, &why
		} else {
			describeConsumer(&out, &info)
			if req.IncludeAuthorizedOperations {
				out.AuthorizedOperations = api.GroupOperations
			}
		}
		resp.Groups = append(resp.Groups, out)
	}
	return resp
}

func describeConsumer(out *kmsg.ConsumerGroupDescribeResponseGroup, info *group.Info) {
	out.State, out.Epoch, out.AssignmentEpoch = info.State, info.Generation, info.AssignmentEpoch
	out.AssignorName = info.Assignor
	for _, m := range info.Members {
		member := kmsg.NewConsumerGroupDescribeResponseGroupMember()
		member.MemberID, member.InstanceID = m.Member, api.NonEmpty(m.Instance)
		member.ClientID, member.ClientHost = m.ClientID, m.Host
		member.MemberType = memberTypeConsumer
		if c := m.Consumer; c != nil {
			if c.Classic {
				member.MemberType = memberTypeClassic
			}
			member.RackID, member.MemberEpoch = api.NonEmpty(c.Rack), c.Epoch
			member.SubscribedTopics, member.SubscribedTopicRegex = c.Topics, new(c.Regex)
			member.Assignment.TopicPartitions = topicPartitions(c.Assigned)
			member.TargetAssignment.TopicPartitions = topicPartitions(c.Target)
		}
		out.Members = append(out.Members, member)
	}
}

// topicPartitions puts partitions, which are sorted by topic id, under their topics.
func topicPartitions(tps []group.TP) []kmsg.AssignmentTopicPartition {
	var all []kmsg.AssignmentTopicPartition
	for i, tp := range tps {
		if i == 0 || tps[i-1].ID != tp.ID {
			all = append(all, kmsg.AssignmentTopicPartition{TopicID: tp.ID, Topic: tp.Topic})
		}
		t := &all[len(all)-1]
		t.Partitions = append(t.Partitions, tp.Partition)
	}
	return all
}
