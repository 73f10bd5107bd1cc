package target

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/mirror/owner"
)

// topicsPerRequest keeps a request within the target's limits on its size and its time.
const topicsPerRequest = 100

// changesPerRequest is the same for changes of settings, which a node commits together.
const changesPerRequest = 1000

// journalSettings keep the target's defaults from compacting a journal, and let a shortened one free its space soon.
// By segment.ms its second copies of records also leave the disk while little is written.
var journalSettings = map[string]string{
	"cleanup.policy": "delete", "segment.bytes": "16777216", "unclean.leader.election.enable": "false",
	"segment.ms": "300000",
}

// NewTopic is a topic to create, with the target's default number of replicas.
type NewTopic struct {
	Name       string
	Partitions int32
	Settings   map[string]string
}

// Create creates topics that w owns.
func (w *Writer) Create(ctx context.Context, topics []NewTopic) (errs []error) {
	defer w.c.routes.Store(nil)
	for len(topics) > 0 {
		// A request has a bounded number of topics and partitions, but always at least one topic.
		req := kmsg.NewPtrCreateTopicsRequest()
		total := 0
		for _, t := range topics[:min(len(topics), topicsPerRequest)] {
			total += int(t.Partitions)
			if total > partitionsPerRequest && len(req.Topics) > 0 {
				break
			}
			req.Topics = append(req.Topics, w.creation(t))
		}
		topics = topics[len(req.Topics):]

		resp, err := req.RequestWith(ctx, w)
		results := map[string]error{}
		if err == nil {
			for _, t := range resp.Topics {
				results[t.Topic] = needs("Create on the topic", errorOf(t.ErrorCode, t.ErrorMessage))
			}
		}
		for _, t := range req.Topics {
			errs = append(errs, resultOf(results, t.Topic, err))
		}
	}
	return errs
}

func (w *Writer) creation(t NewTopic) kmsg.CreateTopicsRequestTopic {
	set := map[string]string{}
	if owner.IsJournal(t.Name, w.owner) {
		maps.Copy(set, journalSettings)
	}
	maps.Copy(set, t.Settings)
	set[owner.Setting] = w.owner

	out := kmsg.CreateTopicsRequestTopic{Topic: t.Name, NumPartitions: t.Partitions, ReplicationFactor: -1}
	for name, value := range set {
		out.Configs = append(out.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	return out
}

// resultOf returns the error of a whole request, or else that of one of its topics.
func resultOf(results map[string]error, topic string, err error) error {
	if err != nil {
		return err
	}
	if err, ok := results[topic]; ok {
		return err
	}
	return errIncomplete
}

// Claim is a topic to take from its present owner. The zero From adopts an ordinary topic.
type Claim struct {
	Topic string
	From  Owner
}

// Claim makes w the owner of topics. One that does not belong to From gets ErrFenced, even if it belongs to w. The
// former writers may go on until Ends has returned.
func (w *Writer) Claim(ctx context.Context, claims []Claim) []error {
	changes := make([]change, len(claims))
	for i, c := range claims {
		changes[i] = changeOf(c.Topic, map[string]*string{owner.Setting: &w.owner})
		fronttag.AttachOwner(&changes[i].UnknownTags, c.From.String())
	}
	return w.alter(ctx, changes)
}

// Release makes topics of w ordinary ones, and succeeds for those that are already.
func (w *Writer) Release(ctx context.Context, topics []string) []error {
	changes := make([]change, len(topics))
	for i, topic := range topics {
		changes[i] = changeOf(topic, map[string]*string{owner.Setting: nil})
	}
	return w.alter(ctx, changes)
}

// Configure changes settings of a topic. A nil value deletes one.
func (w *Writer) Configure(ctx context.Context, topic string, set map[string]*string) error {
	return w.alter(ctx, []change{changeOf(topic, set)})[0]
}

type change = kmsg.IncrementalAlterConfigsRequestResource

func changeOf(topic string, set map[string]*string) change {
	c := change{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}
	for name, value := range set {
		op := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value}
		if value == nil {
			op.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		c.Configs = append(c.Configs, op)
	}
	return c
}

func (w *Writer) alter(ctx context.Context, changes []change) (errs []error) {
	for some := range slices.Chunk(changes, changesPerRequest) {
		resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: some}).RequestWith(ctx, w)
		results := map[string]error{}
		if err == nil {
			for _, r := range resp.Resources {
				results[r.ResourceName] = needs("AlterConfigs on the topic", errorOf(r.ErrorCode, r.ErrorMessage))
			}
		}
		for _, c := range some {
			errs = append(errs, resultOf(results, c.ResourceName, err))
		}
	}
	return errs
}

// Grow raises the number of a topic's partitions to total.
func (w *Writer) Grow(ctx context.Context, topic string, total int32) error {
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: total}}
	resp, err := req.RequestWith(ctx, w)
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return errIncomplete
	}
	return needs("Alter on the topic", errorOf(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage))
}

// Delete deletes a topic that w owns, and succeeds if it is gone already.
func (w *Writer) Delete(ctx context.Context, id [16]byte) error {
	defer w.c.routes.Store(nil)
	to, err := w.controller(ctx)
	if err != nil {
		return err
	}

	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}
	resp, err := w.send(ctx, to, req)
	if err != nil {
		return err
	}
	switch got := resp.(*kmsg.DeleteTopicsResponse).Topics; {
	case len(got) != 1:
		return errIncomplete
	case got[0].ErrorCode == kerr.UnknownTopicID.Code:
		return nil
	default:
		return needs("Delete on the topic", errorOf(got[0].ErrorCode, got[0].ErrorMessage))
	}
}
