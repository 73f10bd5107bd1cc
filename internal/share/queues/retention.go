package queues

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
)

// yield serves a share.Call with Retention. The leader deletes records on this reply, so it waits until the state is
// committed, and until this node has proven that it is still the coordinator.
func (s *Service) yield(in share.Call, done func(share.Reply)) {
	reject := func(code *kerr.Error) { done(share.Reply{Code: code.Code}) }
	s.on(in.Group, false, reject, func(r *request, g *group) {
		c := &call{Call: in, g: g, set: g.settings()}
		c.reply.Parts = make([]share.PartReply, len(in.Parts))
		for i := range c.Parts {
			c.yield(&c.Parts[i], &c.reply.Parts[i])
		}

		r.commit(g, func() { done(c.reply) })
	})
}

// yield leaves the Start at 0 if the state cannot vouch for the caller's log, so that everything is kept.
func (c *call) yield(in *share.Part, out *share.PartReply) {
	p := c.g.parts[in.TP]
	if p == nil {
		p = c.startUnfetched(in, out)
	}
	if p == nil || !c.follow(p, in, out) {
		return
	}

	p.Trim(in.LogStart)
	c.g.settle(p, c.set)

	out.Start = p.Yield(in.Expired, c.set)
	c.g.settle(p, c.set)
}

// startUnfetched makes the state of a partition that no worker has fetched from, such as one that was added to the
// topic, so that its losses are counted. It returns nil if the queue would skip the records, or has left the topic.
func (c *call) startUnfetched(in *share.Part, out *share.PartReply) *partition {
	fresh := c.g.record.Fresh[in.Topic]
	switch {
	case fresh.ID != in.ID:
		return nil
	case fresh.Has(in.Partition) && c.set.Start == share.Latest:
		out.Start = in.Stable
		return nil
	}
	return c.start(in, out, in.Stable)
}
