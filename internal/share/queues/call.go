package queues

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
)

// Call acknowledges and acquires records for a leader. The call's slices belong to the Service until done.
func (s *Service) Call(in share.Call, done func(share.Reply)) {
	if in.Retention {
		s.yield(in, done)
		return
	}

	fetches := !in.IsSurvey() && slices.ContainsFunc(in.Parts, func(p share.Part) bool { return p.Fetch })
	reject := func(code *kerr.Error) {
		if !fetches && errors.Is(code, kerr.GroupIDNotFound) {
			done(withoutGroup(&in))
			return
		}
		done(share.Reply{Code: code.Code})
	}

	s.on(in.Group, fetches, reject, func(r *request, g *group) {
		if in.Worker.Resumes && r.hasForgotten(g, &in) {
			r.fail(kerr.UnknownMemberID)
			return
		}

		if g == nil {
			g = r.createOnFetch(&in)
		}
		if g == nil {
			return
		}
		if fetches {
			g.recordDefaults()
		}
		if !in.Session {
			g.serveTake(&in, fetches)
		}

		c := &call{Call: in, g: g, set: g.settings()}
		c.run()
		if fetches {
			g.noteFetch(&in, &c.reply)
		}
		if c.renewed && !in.Session { // after a load, nothing else tells of a worker that is busy with one job
			g.serveTake(&in, true)
		}

		if !c.binding {
			r.respond(false, func() { done(c.reply) })
			return
		}

		// The locks start only once the grants are committed. If the request fails, the grants are taken back.
		r.rejected = func() { c.granted(revoke) }
		r.commit(g, func() {
			c.granted(c.deliver)
			done(c.reply)
		})
	})
}

// createOnFetch returns the new group of a fetch, or fails the request and returns nil.
func (r *request) createOnFetch(in *share.Call) *group {
	if in.Dry && in.Worker.ID == share.CreatorID {
		return r.create(in.Group)
	}

	var topics []string
	for _, part := range in.Parts {
		topics = append(topics, part.Topic)
	}

	g := r.createFor(in.Group, in.Worker, topics)
	switch {
	case g != nil:
	case in.Session:
		r.fail(kerr.GroupIDNotFound)
	default: // to the Go API and HTTP, GROUP_ID_NOT_FOUND means that the name is a consumer group's
		r.fail(kerr.UnknownMemberID)
	}
	return g
}

// withoutGroup is the reply to acknowledgements for a group that does not exist.
func withoutGroup(in *share.Call) (out share.Reply) {
	for _, part := range in.Parts {
		out.Parts = append(out.Parts, share.PartReply{AckCode: withoutState(part.Acks), Next: -1})
	}
	return out
}

// withoutState is the code for acknowledgements in a partition that has no state. Only releases succeed.
func withoutState(acks []share.Ack) int16 {
	if slices.ContainsFunc(acks, func(a share.Ack) bool { return !a.Type.Releases() }) {
		return kerr.InvalidRecordState.Code
	}
	return 0
}

// call is a share.Call in progress.
type call struct {
	share.Call
	g       *group
	set     *share.Settings
	budget  share.Budget
	reply   share.Reply
	binding bool // the reply reports something that must be committed
	renewed bool // a lock
}

// run applies the call to the group's memory, and fills in reply and binding.
func (c *call) run() {
	c.budget = share.Budget{
		Records: int64(c.MaxRecords), Bytes: int64(c.MaxBytes), Exact: c.Exact, Session: c.Session, Dry: c.Dry,
		Load: c.Load, Ticket: c.Ticket,
	}
	c.reply = share.Reply{
		LockMs: int32(c.set.Lock.Milliseconds()), Committed: c.set.Committed, Ordered: c.set.Ordered,
		Parts: make([]share.PartReply, len(c.Parts)),
	}

	for i := range c.Parts {
		in, out := &c.Parts[i], &c.reply.Parts[i]
		out.Next = -1
		if len(in.Acks) > 0 {
			out.AckCode, c.binding = c.acknowledge(in), true
		}
		if in.Fetch {
			c.fetch(in, out)
		}

		if p := c.g.parts[in.TP]; p != nil {
			out.Incarnation = p.Incarnation()
			c.g.settle(p, c.set)
		}
		c.binding = c.binding || len(out.Grants) > 0
	}

	if len(c.Parts) == 0 {
		for _, p := range c.g.parts {
			c.reply.Dead += p.Progress().Dead
		}
		c.binding = c.Worker.Leaves
	}
	c.excuseAmbiguous()

	// Even an empty response promises that the start is fixed, and the group's record goes with each start.
	recordInFlight := c.g.flying != nil && c.g.flying.record
	c.binding = c.binding || c.g.pending.record || recordInFlight
}

func (c *call) acknowledge(in *share.Part) int16 {
	p := c.g.parts[in.TP]
	switch {
	case p == nil:
		return withoutState(in.Acks)
	case in.LeaderEpoch < p.Epoch():
		return kerr.FencedLeaderEpoch.Code
	}

	switch err := p.Acknowledge(in.Acks, c.g.shard.Now(), c.set); {
	case errors.Is(err, share.ErrStale):
		return kerr.InvalidRecordState.Code
	case err != nil:
		return kerr.InvalidRequest.Code
	}

	c.renewed = c.renewed || slices.ContainsFunc(in.Acks, func(a share.Ack) bool { return a.Type == share.Renew })
	if in.Fetch {
		c.g.settle(p, c.set) // records that are dropped leave the window
	}
	return 0
}

// fetch brings a partition's state in line with the leader's log, and grants what the budget allows.
func (c *call) fetch(in *share.Part, out *share.PartReply) {
	readable := in.High
	if c.set.Committed {
		readable = in.Stable
	}

	p := c.g.parts[in.TP]
	if p != nil && len(in.Lost) > 0 {
		p.ReturnLost(in.Lost, c.set)
		c.binding = true // the worker forgets these tickets at the response
	}

	if p == nil && !c.IsSurvey() {
		p = c.start(in, out, readable)
	}
	if p == nil || !c.follow(p, in, out) {
		return
	}

	p.Isolate(c.set.Committed)
	p.Trim(in.LogStart)
	p.Compact(in.Compacted, in.Holes, c.set)
	if c.set.Paused && !c.IsSurvey() { // a fetch that waits asks again each second, so the resumption needs no notice
		return
	}

	if in.Keyed {
		p.LearnKeyed(in.Outline, in.Keys)
		c.g.compareKeys(p, in.Keys)
	} else {
		p.Learn(in.Outline)
	}

	c.set.Crowded = p.Paged() && !c.g.shard.Admit(groupCost)
	c.set.Tight = c.g.tight(c.set) // the keys of its earlier partitions count
	if c.IsSurvey() {
		c.survey(p, out)
		return
	}

	grants, outcome := p.Grant(&c.budget, readable, c.set)
	out.Grants = grants
	out.Starved = outcome == share.Starved
	out.Ready = c.Dry && outcome == share.More
	c.reportLast(out)
	out.Next, out.Ahead = p.Wanted()

	c.g.settle(p, c.set) // before the leader is parked: it needs no notice of what this call has freed
	p.leader, p.fetched = c.Node, c.g.shard.Now()
	p.parked = p.parked || outcome != share.More
}

// start makes the state of a partition, or returns nil.
func (c *call) start(in *share.Part, out *share.PartReply, readable int64) *partition {
	g := c.g
	id, partitions, ok := g.shard.Topic(in.Topic)
	if !ok || id != in.ID || in.Partition < 0 || in.Partition >= partitions {
		out.Code = kerr.UnknownTopicOrPartition.Code
		return nil
	}
	if c.refusesTopic(in.Topic) || !g.shard.Admit(groupCost+len(g.id)) {
		return nil
	}

	// share.auto.offset.reset applies only to a fresh partition. A start by duration needs the leader to look up a time.
	start := readable
	switch {
	case c.set.Start == share.Earliest || !g.fresh(in.TP, partitions).Has(in.Partition):
		start = in.LogStart
	case c.set.Start == share.Latest:
	case in.Answer.Kind != share.OffsetForTime:
		out.Ask = share.Question{Kind: share.OffsetForTime, Of: max(g.shard.Wall()-c.set.StartAge.Milliseconds(), 0)}
		return nil
	case in.Answer.Offset >= 0:
		start = min(in.Answer.Offset, readable)
	}

	if start > in.LogStart {
		g.service.cfg.Logger.Info("a share group starts behind existing records, as share.auto.offset.reset says",
			"group", g.id, "topic", in.Topic, "partition", in.Partition, "start", start, "skipped", start-in.LogStart)
	}
	return g.begin(share.Progress{TP: in.TP, Start: max(start, in.LogStart, 0)}, partitions)
}

// follow reports whether the state belongs to the caller's log, and makes it so after a change of leader (Q6).
func (c *call) follow(p *partition, in *share.Part, out *share.PartReply) bool {
	g, end := c.g, in.Answer.Offset
	switch epoch := p.Epoch(); {
	case in.LeaderEpoch < epoch:
		out.Code = kerr.FencedLeaderEpoch.Code
		return false
	case in.LeaderEpoch == epoch || epoch < 0: // there is no earlier leader to compare with
	case in.Answer.Kind != share.EpochEnd || in.Answer.Of != int64(epoch):
		out.Ask = share.Question{Kind: share.EpochEnd, Of: int64(epoch)}
		return false
	case end < 0 || !p.Beyond(max(end, in.LogStart)): // nothing shows that the log has lost offsets of the state
	case p.Progress().Staged > 0:
		g.warn("a share group waits for open transactions, because its partition has lost records", "group", g.id,
			"topic", in.Topic, "partition", in.Partition)
		return false
	default:
		g.service.cfg.Logger.Warn("a partition has lost records that a share group had passed; their offsets are "+
			"delivered again", "group", g.id, "topic", in.Topic, "partition", in.Partition, "from", end)
		g.keepStrays(p, end)
		p.Forget(max(end, in.LogStart), g.newIncarnation())
	}

	p.Lead(in.LeaderEpoch, in.High)
	return true
}

// granted calls fn for the grants of each partition that still has its state.
func (c *call) granted(fn func(*partition, []share.Span)) {
	for i, out := range c.reply.Parts {
		if p := c.g.current(c.Parts[i].TP, out.Incarnation); p != nil && len(out.Grants) > 0 {
			fn(p, out.Grants)
			c.g.settle(p, c.g.settings())
		}
	}
}

// revoke takes back grants that were not committed. It sends no notice: the fetches that it woke would fail too, and
// wake each other without end.
func revoke(p *partition, grants []share.Span) {
	p.Revoke(grants)
	p.parked = false
}

func (c *call) deliver(p *partition, grants []share.Span) {
	p.Attribute(grants, c.g.late.takerOf(c.g, c.Worker))
	p.Deliver(grants, c.g.shard.Now()+c.set.Lock)
	for _, s := range grants {
		if redelivered := c.g.hooks().Redelivered; s.Count > 1 && redelivered != nil {
			redelivered(s.Len())
		}
	}
}
