package shareapi

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/clock"
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
	"sekali/internal/share/queues"
	"sekali/internal/share/reset"
	"sekali/internal/storage/store"
)

type (
	askedTopic         = kmsg.DescribeShareGroupOffsetsRequestGroupTopic
	describedTopic     = kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	describedPartition = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
)

// DescribeShareGroupOffsets reports start offsets and lag. Both are -1 without state, as for a group that does not
// exist. The lag is also -1 while the partition's leader is out of reach.
func (s *Handlers) DescribeShareGroupOffsets(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.DescribeShareGroupOffsetsRequest)
	resp := &kmsg.DescribeShareGroupOffsetsResponse{Version: req.Version}
	ctx, cancel := clock.WithTimeout(r.Caller.Context(), s.node.Config.Clock, endsWait)
	defer cancel()

	type askedGroup = kmsg.DescribeShareGroupOffsetsRequestGroup
	idOf := func(g askedGroup) string { return g.GroupID }
	progressOf := func(g askedGroup) (share.Queue, *kerr.Error) { return ask(s, g.GroupID, s.queues.Progress) }

	for g, answer := range api.AskEach(req.Groups, idOf, progressOf) {
		out := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID}
		if no := answer.Again; no != nil {
			out.ErrorCode, out.ErrorMessage = no.Code, &no.Why
		} else if q, err := answer.Value, answer.Code; err != nil && err != kerr.GroupIDNotFound {
			out.ErrorCode, out.ErrorMessage = groupError(err, g.GroupID)
		} else {
			if len(req.Groups) == 1 && fronttag.AsksWhy(&req.UnknownTags) {
				s.diagnose(r, &q).AttachToQueue(&out.UnknownTags)

				// The diagnosis may have used up the time.
				ctx, cancel = clock.WithTimeout(r.Caller.Context(), s.node.Config.Clock, endsWait)
				defer cancel()
			}
			if fronttag.Marked(&req.UnknownTags) {
				s.queues.Date(ctx, q)
				fronttag.AttachIdle(&out.UnknownTags, q.Idle)
				if q.Ordered {
					fronttag.MarkOrdered(&out.UnknownTags)
				}
			}

			ends := s.ends(ctx, q.Partitions)
			out.Topics = s.describeOffsets(r, g.Topics, q.Partitions, ends)
			fronttag.AttachHeldNames(&out.UnknownTags, q.Deleted)
			if q.Native {
				fronttag.Mark(&out.UnknownTags)
			}
		}
		resp.Groups = append(resp.Groups, out)
	}
	return resp
}

// diagnose tells the caller as much as its ACLs allow. It takes the offsets without records out of the queue's lag, and
// adds the partitions in which records wait for a first fetch.
func (s *Handlers) diagnose(r *api.Request, q *share.Queue) fronttag.Diagnosis {
	ctx, all := r.Caller.Context(), []share.Queue{*q}
	measured := s.node.Unread.MeasureQueues(all)
	measured.Date(ctx)
	*q = all[0]

	may := func(op auth.Operation, kind auth.ResourceType, name string) bool {
		return s.node.Authorizer == nil || s.node.Authorizer.May(r.Caller.Who(), op, kind, name)
	}
	d := s.node.Unread.DiagnoseQueue(ctx, measured.Parts).ShownTo(may)
	if d == nil {
		return fronttag.Diagnosis{}
	}
	return fronttag.Diagnosis{Cause: string(d.Cause), Text: d.Text(), Next: d.Next()}
}

// describeOffsets describes the named partitions, or with nil all that have state.
func (s *Handlers) describeOffsets(r *api.Request, topics []askedTopic, state []share.Progress,
	ends map[store.TP]end) (all []describedTopic) {
	// Index the state by partition. If the request names no topics, list those of the state, where the partitions of a
	// topic are adjacent.
	named, progress := topics != nil, map[store.TP]*share.Progress{}
	for i, p := range state {
		progress[byName(p.TP)] = &state[i]
		if named {
			continue
		}
		if i == 0 || state[i-1].Topic != p.Topic {
			topics = append(topics, askedTopic{Topic: p.Topic})
		}
		topics[len(topics)-1].Partitions = append(topics[len(topics)-1].Partitions, p.Partition)
	}

	marked := fronttag.Marked(&r.Msg.(*kmsg.DescribeShareGroupOffsetsRequest).UnknownTags)
	for _, t := range topics {
		out := describedTopic{Topic: t.Topic}
		denied := named && !s.guard.May(r.Caller, auth.Describe, auth.Topic, t.Topic)
		if !denied {
			out.TopicID = s.idOf(t.Topic)
		}

		for _, n := range t.Partitions {
			part := describedPartition{Partition: n, StartOffset: -1, LeaderEpoch: -1, Lag: -1}
			if p := progress[store.TP{Topic: t.Topic, Partition: n}]; denied {
				part.ErrorCode, part.ErrorMessage = errorFields(kerr.TopicAuthorizationFailed, "")
			} else if p != nil && p.ID == out.TopicID { // the state of a deleted topic of that name does not count
				part.StartOffset = p.Start
				if e, known := ends[byName(p.TP)]; known {
					part.LeaderEpoch, part.Lag = e.epoch, p.Lag(e.high)
				}
				if marked {
					fronttag.Backlog{Acquired: p.Acquired, Staged: p.Staged, Dead: p.Dead}.Attach(&part.UnknownTags)
					fronttag.Figures{Delayed: p.Delayed, Parked: p.Parked, Lettered: p.Lettered, Dropped: p.Dropped,
						OldestMs: p.OldestMs}.Attach(&part.UnknownTags)
					orderOf(p).Attach(&part.UnknownTags)
					orderDetailsOf(p).Attach(&part.UnknownTags)
				}
			}
			out.Partitions = append(out.Partitions, part)
		}
		all = append(all, out)
	}
	return all
}

// idOf returns a topic's id, or zero.
func (s *Handlers) idOf(topic string) (id [16]byte) {
	if t := s.node.Store.Catalog().ByName[topic]; t != nil {
		id = t.ID
	}
	return id
}

// AlterShareGroupOffsets moves the start offsets of a group without members, and creates a group that is missing.
func (s *Handlers) AlterShareGroupOffsets(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.AlterShareGroupOffsetsRequest)
	resp := &kmsg.AlterShareGroupOffsetsResponse{Version: req.Version}
	if no := s.checkLevel(); no != nil {
		resp.ErrorCode, resp.ErrorMessage = no.Code, &no.Why
		return resp
	}
	if in, sound := reset.RedriveOf(req); in != nil {
		s.redrive(in, sound, resp)
		return resp
	}

	// A mark on the first topic sets only the partitions in which the group has no state.
	q, apply := share.Queue{Group: req.GroupID}, s.queues.Reset
	if len(req.Topics) > 0 && fronttag.Marked(&req.Topics[0].UnknownTags) {
		apply = s.queues.Adopt
	}
	for _, t := range req.Topics {
		if !s.mayAddTopic(r.Caller, req.GroupID, t.Topic) {
			resp.ErrorCode, resp.ErrorMessage = errorFields(kerr.TopicAuthorizationFailed,
				"To add a topic to a queue, you need Write on the queue's dead-letter topic.")
			return resp
		}

		for _, p := range t.Partitions {
			q.Partitions = append(q.Partitions, reset.ProgressOf(t.Topic, &p))
		}
	}

	var codes []*kerr.Error
	err := queues.NewPatience(s.node.Config.Clock, s.node.Stopped).Try(func() (err *kerr.Error) {
		codes, err = api.Await(func(done func([]*kerr.Error, *kerr.Error)) { apply(q, done) })
		return err
	})
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = groupError(err, req.GroupID)
		return resp
	}

	for _, t := range req.Topics {
		out := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic, TopicID: s.idOf(t.Topic)}
		for _, p := range t.Partitions {
			part := kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition}
			part.ErrorCode, part.ErrorMessage = errorFields(codes[0], "")
			out.Partitions, codes = append(out.Partitions, part), codes[1:]
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// DeleteShareGroupOffsets makes a group without members forget topics.
func (s *Handlers) DeleteShareGroupOffsets(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.DeleteShareGroupOffsetsRequest)
	resp := &kmsg.DeleteShareGroupOffsetsResponse{Version: req.Version}
	var topics []string
	for _, t := range req.Topics {
		topics = append(topics, t.Topic)
	}

	var codes []*kerr.Error
	err := queues.NewPatience(s.node.Config.Clock, s.node.Stopped).Try(func() (err *kerr.Error) {
		codes, err = ask(s, req.GroupID, func(id string, done func([]*kerr.Error, *kerr.Error)) {
			s.queues.DeleteOffsets(id, topics, done)
		})
		return err
	})
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = groupError(err, req.GroupID)
		return resp
	}

	for i, name := range topics {
		out := kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: name, TopicID: s.idOf(name)}
		out.ErrorCode, out.ErrorMessage = errorFields(codes[i], "")
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}
