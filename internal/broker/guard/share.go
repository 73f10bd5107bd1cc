package guard

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/front/fronttag"
)

// ShareGroupHeartbeat needs Read on the group and Describe on the topics subscribed to.
func ShareGroupHeartbeat(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.ShareGroupHeartbeatRequest)
	var no *kerr.Error
	switch {
	case !g.group(auth.Read, req.GroupID):
		no = noGroup
	case slices.ContainsFunc(req.SubscribedTopicNames, func(name string) bool { return !g.topic(auth.Describe, name) }):
		no = noTopic
	default:
		return nil
	}
	return &kmsg.ShareGroupHeartbeatResponse{Version: req.Version, ErrorCode: no.Code, ErrorMessage: &no.Description}
}

// ShareGroupDescribe needs Describe on each group, and on every topic that one of its members is assigned.
func ShareGroupDescribe(g *Request) kmsg.Response {
	type described = kmsg.ShareGroupDescribeResponseGroup
	req := g.Msg.(*kmsg.ShareGroupDescribeRequest)
	denied := func(id string, no *kerr.Error) described {
		return described{GroupID: id, ErrorCode: no.Code, ErrorMessage: &no.Description,
			AuthorizedOperations: api.NoOperations}
	}
	hidden := func(m kmsg.ShareGroupDescribeResponseGroupMember) bool {
		for _, t := range m.Assignment.TopicPartitions {
			if !g.topic(auth.Describe, t.Topic) {
				return true
			}
		}
		return false
	}

	g.Amend(func(r kmsg.Response) {
		groups := r.(*kmsg.ShareGroupDescribeResponse).Groups
		for i, out := range groups {
			if slices.ContainsFunc(out.Members, hidden) {
				groups[i] = denied(out.GroupID, noTopic)
			} else if out.AuthorizedOperations != api.NoOperations {
				groups[i].AuthorizedOperations = g.operations(auth.Group, out.GroupID)
			}
		}
	})

	req.GroupIDs = hold(g, req.GroupIDs, func(id *string) bool { return g.group(auth.Describe, *id) },
		func(resp *kmsg.ShareGroupDescribeResponse, id *string) {
			resp.Groups = append(resp.Groups, denied(*id, noGroup))
		})
	return nil
}

// ShareFetch needs Read on the group. The handler asks for Read on each topic, since a session has topics that its
// requests no longer name.
func ShareFetch(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.ShareFetchRequest)
	if g.group(auth.Read, api.OrEmpty(req.GroupID)) {
		return nil
	}
	return &kmsg.ShareFetchResponse{Version: req.Version, ErrorCode: noGroup.Code, ErrorMessage: &noGroup.Description}
}

// ShareAcknowledge needs what ShareFetch needs.
func ShareAcknowledge(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.ShareAcknowledgeRequest)
	if g.group(auth.Read, api.OrEmpty(req.GroupID)) {
		return nil
	}
	return &kmsg.ShareAcknowledgeResponse{Version: req.Version, ErrorCode: noGroup.Code,
		ErrorMessage: &noGroup.Description}
}

// DescribeShareGroupOffsets needs Describe on each group. The handler asks for Describe on each topic that a request
// names; of all topics, those that may not be seen are left out here.
func DescribeShareGroupOffsets(g *Request) kmsg.Response {
	type asked = kmsg.DescribeShareGroupOffsetsRequestGroup
	req := g.Msg.(*kmsg.DescribeShareGroupOffsetsRequest)
	req.Groups = hold(g, req.Groups, func(a *asked) bool { return g.group(auth.Describe, a.GroupID) },
		func(resp *kmsg.DescribeShareGroupOffsetsResponse, a *asked) {
			resp.Groups = append(resp.Groups, kmsg.DescribeShareGroupOffsetsResponseGroup{
				GroupID: a.GroupID, ErrorCode: noGroup.Code, ErrorMessage: &noGroup.Description})
		})

	g.Amend(func(r kmsg.Response) {
		groups := r.(*kmsg.DescribeShareGroupOffsetsResponse).Groups

		// The handler responds to the groups that hold has left in the request in their order, so the indexes match.
		for i, a := range req.Groups {
			if a.Topics == nil {
				shown, withheld := split(groups[i].Topics, func(t *kmsg.DescribeShareGroupOffsetsResponseGroupTopic) bool {
					return g.quietly(auth.Describe, auth.Topic, t.Topic)
				})
				groups[i].Topics = shown
				fronttag.AnswerWithheld(&a.UnknownTags, &groups[i].UnknownTags, len(withheld) > 0)
			}

			fronttag.FilterHeldNames(&groups[i].UnknownTags, func(topic string) bool {
				return g.quietly(auth.Describe, auth.Topic, topic)
			})
			g.hideReasons(groups[i].Topics)
		}
	})
	return nil
}

// hideReasons leaves the reasons of failed deliveries to callers who may read the records.
func (g *Request) hideReasons(topics []kmsg.DescribeShareGroupOffsetsResponseGroupTopic) {
	for _, t := range topics {
		if g.quietly(auth.Read, auth.Topic, t.Topic) {
			continue
		}
		for i := range t.Partitions {
			fronttag.HideReasons(&t.Partitions[i].UnknownTags)
		}
	}
}

// AlterShareGroupOffsets needs Read on the group and on each topic.
func AlterShareGroupOffsets(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.AlterShareGroupOffsetsRequest)
	if !g.group(auth.Read, req.GroupID) {
		return &kmsg.AlterShareGroupOffsetsResponse{Version: req.Version, ErrorCode: noGroup.Code,
			ErrorMessage: &noGroup.Description}
	}

	req.Topics = hold(g, req.Topics,
		func(t *kmsg.AlterShareGroupOffsetsRequestTopic) bool { return g.topic(auth.Read, t.Topic) },
		func(resp *kmsg.AlterShareGroupOffsetsResponse, t *kmsg.AlterShareGroupOffsetsRequestTopic) {
			out := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				out.Partitions = append(out.Partitions, kmsg.AlterShareGroupOffsetsResponseTopicPartition{
					Partition: p.Partition, ErrorCode: noTopic.Code, ErrorMessage: &noTopic.Description})
			}
			resp.Topics = append(resp.Topics, out)
		})
	return nil
}

// DeleteShareGroupOffsets needs Delete on the group and Read on each topic.
func DeleteShareGroupOffsets(g *Request) kmsg.Response {
	req := g.Msg.(*kmsg.DeleteShareGroupOffsetsRequest)
	if !g.group(auth.Delete, req.GroupID) {
		return &kmsg.DeleteShareGroupOffsetsResponse{Version: req.Version, ErrorCode: noGroup.Code,
			ErrorMessage: &noGroup.Description}
	}

	req.Topics = hold(g, req.Topics,
		func(t *kmsg.DeleteShareGroupOffsetsRequestTopic) bool { return g.topic(auth.Read, t.Topic) },
		func(resp *kmsg.DeleteShareGroupOffsetsResponse, t *kmsg.DeleteShareGroupOffsetsRequestTopic) {
			resp.Topics = append(resp.Topics, kmsg.DeleteShareGroupOffsetsResponseTopic{
				Topic: t.Topic, ErrorCode: noTopic.Code, ErrorMessage: &noTopic.Description})
		})
	return nil
}
