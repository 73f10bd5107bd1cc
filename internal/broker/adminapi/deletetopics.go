package adminapi

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/cluster"
	"sekali/internal/mirror/owner"
	"sekali/internal/protect"
	"sekali/internal/storage/store"
)

// deletion is a topic of a DeleteTopics request.
type deletion struct {
	asked kmsg.DeleteTopicsRequestTopic
	found *store.Topic
	no    *api.Refused
}

// DeleteTopics deletes topics by name or, from version 6 on, by id. A topic is gone from Metadata when the response
// leaves. Each topic may be named once.
func (s *Handlers) DeleteTopics(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.DeleteTopicsRequest)
	resp := req.ResponseKind().(*kmsg.DeleteTopicsResponse)
	began := s.clk.Mono()
	ctx, cancel := s.withTimeout(r, req.TimeoutMillis)
	defer cancel()

	all := s.planDeletions(r, req)
	var topics, journals []*deletion
	for _, d := range all {
		switch {
		case d.no != nil:
		case owner.IsJournal(d.found.Name, d.found.Config.Mirror):
			journals = append(journals, d)
		default:
			topics = append(topics, d)
		}
	}

	s.deletePlanned(ctx, r, topics)
	s.deletePlanned(ctx, r, journals) // a mirror's journal can go only after its copies

	for _, d := range all {
		out := kmsg.DeleteTopicsResponseTopic{Topic: d.asked.Topic, TopicID: d.asked.TopicID}
		if d.found != nil {
			out.Topic, out.TopicID = new(d.found.Name), d.found.ID
		}
		if d.no != nil {
			out.ErrorCode, out.ErrorMessage = d.no.Code, new(d.no.Why)
			if d.no.Code == kerr.TopicDeletionDisabled.Code && req.Version < 3 {
				out.ErrorCode = kerr.InvalidRequest.Code
			}
		}
		resp.Topics = append(resp.Topics, out)
	}

	if s.clustered {
		s.awaitFreed(resp, timeoutOf(req.TimeoutMillis)-(s.clk.Mono()-began))
	}
	return resp
}

// planDeletions checks every topic of the request. One that occurs more than once is rejected, and listed once.
func (s *Handlers) planDeletions(r *api.Request, req *kmsg.DeleteTopicsRequest) (all []*deletion) {
	asked := req.Topics
	if req.Version < 6 {
		asked = nil
		for _, name := range req.TopicNames {
			asked = append(asked, kmsg.DeleteTopicsRequestTopic{Topic: new(name)})
		}
	}

	noQuorum := r.Change(func() *api.Refused { return nil }) // brings a cluster node's catalog up to date

	// Count how often each name and each id occurs, and how often each topic is meant by either of them.
	catalog := s.store.Catalog()
	names := map[string]int{}
	ids, targets := map[store.TopicID]int{}, map[store.TopicID]int{}
	for _, t := range asked {
		if t.Topic != nil {
			names[*t.Topic]++
		} else {
			ids[t.TopicID]++
		}
		if found := findTopic(catalog, t); found != nil {
			targets[found.ID]++
		}
	}

	// A duplicate is listed where it first occurs. Its count is then set to 0, which skips the other occurrences.
	for _, t := range asked {
		d := &deletion{asked: t, no: noQuorum}
		switch {
		case t.Topic != nil && names[*t.Topic] == 0, t.Topic == nil && ids[t.TopicID] == 0:
			continue // listed already
		case t.Topic != nil && names[*t.Topic] > 1:
			names[*t.Topic] = 0
			d.no = api.Refuse(kerr.InvalidRequest, "Duplicate topic name.")
		case t.Topic == nil && t.TopicID != [16]byte{} && ids[t.TopicID] > 1:
			ids[t.TopicID] = 0
			d.no = api.Refuse(kerr.InvalidRequest, "Duplicate topic id.")
		case noQuorum == nil:
			d.found, d.no = s.planDeletion(r, catalog, t, targets)
		}
		all = append(all, d)
	}
	return all
}

func findTopic(c *store.Catalog, t kmsg.DeleteTopicsRequestTopic) *store.Topic {
	if t.Topic != nil {
		return c.ByName[*t.Topic]
	}
	return c.ByID[t.TopicID]
}

// planDeletion checks one topic, and returns it if it exists.
func (s *Handlers) planDeletion(r *api.Request, c *store.Catalog, t kmsg.DeleteTopicsRequestTopic,
	targets map[store.TopicID]int) (*store.Topic, *api.Refused) {
	byID := t.TopicID != [16]byte{}
	switch {
	case t.Topic == nil && !byID:
		return nil, api.Refuse(kerr.InvalidRequest, "Neither topic name nor id were specified.")
	case t.Topic != nil && byID:
		return nil, api.Refuse(kerr.InvalidRequest, "You may not specify both topic name and topic id.")
	case s.settings.Current().KeepTopics:
		return nil, api.Refuse(kerr.TopicDeletionDisabled, "Topic deletion is disabled.")
	}

	found := findTopic(c, t)
	switch {
	case found == nil && byID:
		return nil, api.Refuse(kerr.UnknownTopicID, kerr.UnknownTopicID.Description)
	case found == nil:
		return nil, api.Refuse(kerr.UnknownTopicOrPartition, kerr.UnknownTopicOrPartition.Description)
	case targets[found.ID] > 1:
		return found, api.Refuse(kerr.InvalidRequest, "The provided topic name maps to an ID that was already supplied.")
	case found.Internal:
		return found, api.Refuse(kerr.InvalidRequest, "Topic "+found.Name+" is internal and cannot be deleted.")
	}
	return found, r.Mutate(len(found.Partitions))
}

// deletePlanned deletes topics that have passed planDeletion, and gives each that fails its refusal.
func (s *Handlers) deletePlanned(ctx context.Context, r *api.Request, todo []*deletion) {
	ids := make([]store.TopicID, len(todo))
	for i, d := range todo {
		ids[i] = d.found.ID
	}

	check := func(t *store.Topic) error {
		if no := checkDeletion(s.store.Catalog(), t, r.Mirror); no != nil {
			return no
		}
		return nil
	}
	errs := commitAll(ctx, r, len(ids), func() []error {
		return s.store.DeleteTopics(ctx, ids, check, s.engine.BeforeDelete)
	})

	for i, d := range todo {
		_, protected := errors.AsType[*protect.Error](errs[i])
		if t := d.found; protected {
			s.complaints.Warn("the deletion of a topic was rejected", "reason", errs[i])
			d.no = api.RefuseErr(errs[i])
		} else if errs[i] != nil {
			s.complaints.Warn("the deletion of a topic failed or is unfinished", "topic", t.Name, "err", errs[i])
			d.no = api.RefuseErr(errs[i])
		} else {
			s.log.Info("topic deleted", "topic", t.Name, "id", t.ID, "partitions", len(t.Partitions))
		}
	}
}

// awaitFreed lets the names of deleted topics become free, so that they can be used again at once. The deletions hold
// and go on if that takes longer.
func (s *Handlers) awaitFreed(resp *kmsg.DeleteTopicsResponse, left time.Duration) {
	s.core.Await(min(max(left, 0), s.core.Timeout()), func(v *cluster.View) bool {
		return !slices.ContainsFunc(resp.Topics, func(t kmsg.DeleteTopicsResponseTopic) bool {
			return t.ErrorCode == 0 && v.TopicByID(t.TopicID) != nil
		})
	})
}
