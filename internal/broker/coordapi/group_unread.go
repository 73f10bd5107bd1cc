package coordapi

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/front/fronttag"
	"sekali/internal/group"
	"sekali/internal/health/unread"
	"sekali/internal/storage/store"
)

// tagUnread adds to a group's response what waits in each partition, and why. The topics of out are those of wanted,
// since the newer versions leave their names out. A partition that the group reads without an offset is added, and so
// is its topic if the request is for all topics.
func (s *Handlers) tagUnread(r *api.Request, asked *kmsg.OffsetFetchRequestGroup, out *kmsg.OffsetFetchResponseGroup,
	wanted []wantedTopic) {
	g, code := api.Await(func(done func(group.Summary, *kerr.Error)) { s.engine.Groups().Summary(out.Group, done) })
	if code != nil {
		return
	}

	parts := s.unread.Measure(r.Caller.Context(), []group.Summary{g})
	s.diagnose(r, &g, parts, fronttag.AsksWhy(&asked.UnknownTags)).Attach(&out.UnknownTags)

	byTP := map[store.TP]*unread.GroupBacklog{}
	for n := range parts {
		at, tp := &parts[n], parts[n].TP()
		byTP[tp] = at
		if !at.Implied {
			continue
		}

		i := slices.IndexFunc(wanted, func(t wantedTopic) bool { return t.name == tp.Topic })
		if i < 0 && asked.Topics == nil {
			i, wanted = len(wanted), append(wanted, wantedTopic{name: tp.Topic})
			out.Topics = append(out.Topics, kmsg.OffsetFetchResponseGroupTopic{Topic: tp.Topic, TopicID: at.TopicID()})
		}
		if i >= 0 && !slices.Contains(wanted[i].partitions, tp.Partition) {
			out.Topics[i].Partitions = append(out.Topics[i].Partitions, kmsg.OffsetFetchResponseGroupTopicPartition{
				Partition: tp.Partition, Offset: -1, LeaderEpoch: -1, Metadata: new("")})
		}
	}

	for i, t := range out.Topics {
		for j := range t.Partitions {
			p := &t.Partitions[j]
			if at := byTP[store.TP{Topic: wanted[i].name, Partition: p.Partition}]; at != nil {
				fronttag.Unread{AgeMs: at.Alarming().Age.Milliseconds(), Lost: at.Lost}.Attach(&p.UnknownTags)
				waiting := fronttag.Waiting{Lag: at.Lag, ClearTo: at.ClearTo, Unknown: at.Unknown, MayHaveLost: at.MayHaveLost}
				waiting.Attach(&p.UnknownTags)
			}
		}
	}
}

// diagnose tells the caller as much as its ACLs allow.
func (s *Handlers) diagnose(r *api.Request, g *group.Summary, parts []unread.GroupBacklog,
	withCause bool) (out fronttag.Diagnosis) {
	if worker := s.unread.Worker(g); worker != nil {
		out.Worker = worker.String()
	}
	if !withCause {
		return out
	}

	may := func(op auth.Operation, kind auth.ResourceType, name string) bool {
		return s.authorizer == nil || s.authorizer.May(r.Caller.Who(), op, kind, name)
	}
	if d := s.unread.Diagnose(r.Caller.Context(), g, parts).ShownTo(may); d != nil {
		out.Cause, out.Text, out.Next = string(d.Cause), d.Text(), d.Next()
	}
	return out
}

// noteAsker tells the diagnosis of an OffsetFetch that shows a running worker. Monitors and tools ask for all topics,
// or do not wait for transactions.
func (s *Handlers) noteAsker(r *api.Request, req *kmsg.OffsetFetchRequest, g *kmsg.OffsetFetchRequestGroup) {
	if req.Version >= api.CommitByID && req.RequireStable && g.Topics != nil && g.MemberEpoch < 0 {
		s.unread.Asks(g.Group, api.ClientOf(r))
	}
}

// noteSeeker tells the diagnosis of a client that looks for one group. That is the only request in which librdkafka
// names its group while it cannot see its topic. The node's own client looks on behalf of all its callers.
func (s *Handlers) noteSeeker(r *api.Request, req *kmsg.FindCoordinatorRequest) {
	id := req.CoordinatorKey
	if len(req.CoordinatorKeys) == 1 {
		id = req.CoordinatorKeys[0]
	}

	if c := api.ClientOf(r); id != "" && req.CoordinatorType == api.CoordinatorGroup && !c.IsTool() && !r.Caller.Front() {
		s.clients.Seeks(c, id)
	}
}

// subscriptionOf returns the topics for which a classic consumer joins.
func subscriptionOf(req *kmsg.JoinGroupRequest) []string {
	if req.ProtocolType != "consumer" || len(req.Protocols) == 0 {
		return nil
	}

	// Every version begins with its number and the topics. The rest is not read, so it cannot cost memory.
	in := kbin.Reader{Src: req.Protocols[0].Metadata}
	in.Int16()

	var topics []string
	for left := min(in.ArrayLen(), unread.JoinedTopicsMax); left > 0 && in.Ok(); left-- {
		topics = append(topics, in.String())
	}
	return topics
}
