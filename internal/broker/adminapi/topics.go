package adminapi

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/broker/settings"
	"sekali/internal/clock"
	"sekali/internal/storage/store"
)

// plannedTopic is a topic of a CreateTopics request: what to create, or why not.
type plannedTopic struct {
	spec store.NewTopic
	no   *api.Refused
	made *store.Topic
}

// CreateTopics creates topics in one durable step; a Metadata request after the answer sees them. With
// validateOnly every check is made and nothing else. Topics that were not checked within the timeout are left out.
func (s *Handlers) CreateTopics(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.CreateTopicsRequest)
	resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
	plans := s.planTopics(r, req)
	if !req.ValidateOnly {
		s.createPlanned(plans)
		s.awaitCreated(r, plans)
	}
	for i := range plans {
		resp.Topics = append(resp.Topics, s.createdTopic(&plans[i]))
		if p := &plans[i]; p.made != nil {
			s.warnOfFloor(p.made, p.spec.Factor)
		}
	}
	if !req.ValidateOnly {
		s.creations.remember(req, plans)
	}
	// As the last amendment it also sees the topics that the authorizer has rejected.
	r.Amend(func(kmsg.Response) { s.logRejected(resp, req.ValidateOnly) })
	return resp
}

// awaitCreated waits until all nodes know of the new topics. One that still leads a deleted topic of the same name
// would acknowledge records into that. The topics exist in any case, so a wait in vain is no error: the client would
// try again, and get TOPIC_ALREADY_EXISTS.
func (s *Handlers) awaitCreated(r *api.Request, plans []plannedTopic) {
	if !slices.ContainsFunc(plans, func(p plannedTopic) bool { return p.made != nil }) {
		return
	}

	ctx, cancel := clock.WithTimeout(r.Caller.Context(), s.clk, r.Ends-s.clk.Mono())
	defer cancel()
	s.core.AwaitSettings(ctx)
}

// planTopics checks every topic of the request. A name that occurs more than once is refused, and told once.
func (s *Handlers) planTopics(r *api.Request, req *kmsg.CreateTopicsRequest) []plannedTopic {
	count := map[string]int{}
	for _, t := range req.Topics {
		count[t.Topic]++
	}
	var plans []plannedTopic
	total := int64(0)
	s.startTimeout(r, req.TimeoutMillis)
	for _, t := range req.Topics {
		if count[t.Topic] == 0 {
			continue
		}
		plan := plannedTopic{spec: store.NewTopic{Name: t.Topic}}
		if count[t.Topic] > 1 {
			count[t.Topic] = 0
			plan.no = api.Refuse(kerr.InvalidRequest, "Duplicate topic name.")
		} else if s.clk.Mono() > r.Ends {
			plan.no = api.Refuse(kerr.RequestTimedOut, "The request's timeout has passed, and the topic was not created.")
		} else {
			plan.no = r.Change(func() (no *api.Refused) {
				if plan.spec, no = s.planTopic(&t); no == nil {
					no = checkNewOwner(plan.spec.Config.Set, r.Mirror)
				}
				if no == nil {
					no = s.checkTopicLevel(nil, plan.spec.Config.Set)
				}
				return no
			})
		}
		if plan.no == nil {
			if total += int64(plan.spec.Partitions); total > settings.PartitionsPerRequestMax {
				plan.no = tooMany()
			} else if !req.ValidateOnly {
				plan.no = r.Mutate(int(plan.spec.Partitions))
			}
		}
		plans = append(plans, plan)
	}
	return plans
}

// tooMany refuses to make so many partitions in one request.
func tooMany() *api.Refused {
	return api.Refuse(kerr.PolicyViolation,
		fmt.Sprintf("More than %d partitions in one request.", settings.PartitionsPerRequestMax))
}

// planTopic checks one topic in the order Kafka does: name and existence, settings, then counts and assignments.
func (s *Handlers) planTopic(t *kmsg.CreateTopicsRequestTopic) (store.NewTopic, *api.Refused) {
	spec := store.NewTopic{Name: t.Topic, Partitions: 1}
	if reserved(t.Topic) {
		return spec, api.Refuse(kerr.InvalidRequest, "Topic "+t.Topic+" is internal and made by the node alone.")
	}
	if err := s.store.Validate(spec); errors.Is(err, store.ErrInvalidName) || errors.Is(err, store.ErrTopicExists) ||
		errors.Is(err, store.ErrNoQuorum) {
		return spec, api.RefuseErr(err)
	}
	set := map[string]string{}
	for _, c := range t.Configs {
		if c.Value == nil {
			return spec, api.Refuse(kerr.InvalidConfig, "Null value not supported for topic config "+c.Name)
		}
		set[c.Name] = *c.Value
	}
	config, err := store.ParseTopic(set, s.store.Defaults())
	if err != nil {
		return spec, api.RefuseErr(err)
	}
	spec.Config = config
	var no *api.Refused
	if spec.Partitions, no = s.plannedPartitions(t); no != nil {
		return spec, no
	}
	if spec.Partitions > settings.PartitionsPerRequestMax {
		return spec, tooMany()
	}
	if s.clustered {
		s.planReplicas(&spec, t)
	}
	if err := s.store.Validate(spec); err != nil {
		return spec, api.RefuseErr(err)
	}
	return spec, nil
}

// plannedPartitions is the number of partitions asked for, by count or by assignment.
func (s *Handlers) plannedPartitions(t *kmsg.CreateTopicsRequestTopic) (int32, *api.Refused) {
	if len(t.ReplicaAssignment) > 0 {
		return s.assignedPartitions(t)
	}
	switch {
	case t.ReplicationFactor == 0 || t.ReplicationFactor < -1:
		return 0, api.Refuse(kerr.InvalidReplicationFactor,
			"Replication factor must be larger than 0, or -1 to use the default value.")
	case t.NumPartitions == 0 || t.NumPartitions < -1:
		return 0, api.Refuse(kerr.InvalidPartitions, "Number of partitions was set to an invalid non-positive value.")
	case t.ReplicationFactor > 1 && !s.clustered:
		return 0, api.Refuse(kerr.InvalidReplicationFactor,
			fmt.Sprintf("Replication factor %d on one node: only 1 can be had.", t.ReplicationFactor))
	case t.NumPartitions == -1:
		return s.settings.Current().NumPartitions, nil
	}
	return t.NumPartitions, nil
}

// assignedPartitions checks a manual assignment: partitions 0 to n-1 once each, and this node as the only replica.
func (s *Handlers) assignedPartitions(t *kmsg.CreateTopicsRequestTopic) (int32, *api.Refused) {
	if t.ReplicationFactor != -1 || t.NumPartitions != -1 {
		return 0, api.Refuse(kerr.InvalidRequest,
			"A manual partition assignment was specified, but partitions or replication factor were not set to -1.")
	}
	seen := map[int32]bool{}
	for _, a := range t.ReplicaAssignment {
		if seen[a.Partition] {
			return 0, api.Refuse(kerr.InvalidReplicaAssignment,
				fmt.Sprintf("Partition %d is assigned more than once.", a.Partition))
		}
		seen[a.Partition] = true
		if no := s.checkReplicas(a.Replicas); no != nil {
			return 0, no
		}
	}
	for i := range int32(len(seen)) {
		if !seen[i] {
			return 0, api.Refuse(kerr.InvalidReplicaAssignment, "Partitions should be a consecutive 0-based sequence.")
		}
	}
	return int32(len(seen)), nil
}

func (s *Handlers) checkReplicas(replicas []int32) *api.Refused {
	if !s.clustered && (len(replicas) != 1 || replicas[0] != s.nodeID) {
		return api.Refuse(kerr.InvalidReplicaAssignment,
			fmt.Sprintf("Replicas %v: the only possible assignment is [%d].", replicas, s.nodeID))
	}
	return nil
}

// createPlanned creates all that was not refused in one step. If that fails because of one topic (somebody created it
// meanwhile, say) the others are created one by one, so that each gets the answer that is its own.
func (s *Handlers) createPlanned(plans []plannedTopic) {
	var todo []*plannedTopic
	var specs []store.NewTopic
	for i := range plans {
		if plans[i].no == nil {
			todo, specs = append(todo, &plans[i]), append(specs, plans[i].spec)
		}
	}
	if len(todo) == 0 {
		return
	}
	made, err := s.store.CreateTopics(specs...)
	for i, p := range todo {
		switch one := (*store.TopicError)(nil); {
		case err == nil:
			p.made = made[i]
		case len(todo) > 1 && errors.As(err, &one):
			p.made, p.no = s.createOne(p.spec)
		default:
			p.no = api.RefuseErr(err)
		}
	}
}

func (s *Handlers) createOne(spec store.NewTopic) (*store.Topic, *api.Refused) {
	made, err := s.store.CreateTopics(spec)
	if err != nil {
		return nil, api.RefuseErr(err)
	}
	return made[0], nil
}

// createdTopic is the answer for one topic; versions 5 and up tell its settings, also when it was only validated.
func (s *Handlers) createdTopic(p *plannedTopic) kmsg.CreateTopicsResponseTopic {
	t := kmsg.CreateTopicsResponseTopic{Topic: p.spec.Name, NumPartitions: -1, ReplicationFactor: -1,
		Configs: []kmsg.CreateTopicsResponseTopicConfig{}}
	if p.no != nil {
		t.ErrorCode, t.ErrorMessage = p.no.Code, new(p.no.Why)
		return t
	}
	if p.made != nil {
		t.TopicID = p.made.ID
	} else { // only validated: as in Kafka, an id that no topic will have
		_, _ = rand.Read(t.TopicID[:]) // never fails
	}
	t.NumPartitions, t.ReplicationFactor = p.spec.Partitions, max(p.spec.Factor, 1)
	for _, c := range settings.ShowFloor(s.settings.DescribeTopic(p.spec.Config, nil, false, false),
		int(t.ReplicationFactor)) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsResponseTopicConfig{
			Name: c.Name, Value: c.Value, ReadOnly: c.ReadOnly, Source: int8(c.Source), IsSensitive: c.IsSensitive})
	}
	return t
}

// CreatePartitions raises the number of partitions of topics. With validateOnly every check is made and nothing
// else.
func (s *Handlers) CreatePartitions(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.CreatePartitionsRequest)
	resp := req.ResponseKind().(*kmsg.CreatePartitionsResponse)
	count := map[string]int{}
	for _, t := range req.Topics {
		count[t.Topic]++
	}
	ctx, cancel := s.withTimeout(r, req.TimeoutMillis)
	defer cancel()
	b := &batch{validateOnly: req.ValidateOnly}
	for _, t := range req.Topics {
		switch count[t.Topic] {
		case 0:
			continue // told already
		case 1:
			b.endItem(r.Change(func() *api.Refused { return s.createPartitions(r, &t, b) }))
		default:
			count[t.Topic] = 0
			b.endItem(api.Refuse(kerr.InvalidRequest, "Duplicate topic name."))
		}
		resp.Topics = append(resp.Topics, kmsg.CreatePartitionsResponseTopic{Topic: t.Topic})
	}
	for i, no := range b.commit(ctx, r, s.store) {
		if no != nil {
			resp.Topics[i].ErrorCode, resp.Topics[i].ErrorMessage = no.Code, new(no.Why)
		}
	}
	return resp
}

func (s *Handlers) createPartitions(r *api.Request, t *kmsg.CreatePartitionsRequestTopic, b *batch) *api.Refused {
	topic := s.store.Catalog().ByName[t.Topic]
	if topic == nil {
		return api.Refuse(kerr.UnknownTopicOrPartition, kerr.UnknownTopicOrPartition.Description)
	}
	have := int32(len(topic.Partitions))
	switch {
	case topic.Internal:
		return api.Refuse(kerr.InvalidRequest, "Topic "+t.Topic+" is internal; its partitions are fixed.")
	case topic.Config.Mirror != r.Mirror:
		return checkOwner(topic.Config.Mirror, r.Mirror)
	case t.Count == have:
		return api.Refuse(kerr.InvalidPartitions, fmt.Sprintf("Topic already has %d partition(s).", have))
	case t.Count < have:
		return api.Refuse(kerr.InvalidPartitions, fmt.Sprintf(
			"The topic %s currently has %d partition(s); %d would not be an increase.", t.Topic, have, t.Count))
	case t.Count-have > settings.PartitionsPerRequestMax:
		return tooMany()
	case t.Assignment != nil && len(t.Assignment) != int(t.Count-have):
		return api.Refuse(kerr.InvalidReplicaAssignment, fmt.Sprintf(
			"Attempted to add %d additional partition(s), but only %d assignment(s) were specified.",
			t.Count-have, len(t.Assignment)))
	}
	if no := s.guardOrder(r, t.Topic); no != nil {
		return no
	}
	var assignment [][]int32
	for _, a := range t.Assignment {
		if no := s.checkReplicas(a.Replicas); no != nil {
			return no
		}
		assignment = append(assignment, a.Replicas)
	}
	if !b.validateOnly {
		if no := r.Mutate(int(t.Count - have)); no != nil {
			return no
		}
	}
	b.add(store.EditPartitions(t.Topic, t.Count, assignment), func(err error) *api.Refused {
		if err == nil {
			return nil
		}
		s.complaints.Warn("partitions were not added", "topic", t.Topic, "total", t.Count, "err", err)
		return api.RefuseErr(err)
	})
	return nil
}
