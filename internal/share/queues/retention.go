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

		g.reportExpiring(c.set)
		r.commit(g, func() { done(c.reply) })
	})
}

// yield leaves the Start at 0 if the state cannot vouch for the caller's log, so that everything is kept.
func (c *call) yield(in *share.Part, out *share.PartReply) {
	if c.set.HasLettersIn(in.Topic) && c.g.hasLetters() {
		return // the queue does not know where their copies are, and they may be the last ones
	}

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
}

// startUnfetched makes the state of a partition that no worker has fetched from, such as one that was added to the
// topic, so that its losses are counted. It returns nil if the queue would skip the records, or has not begun the
// topic.
func (c *call) startUnfetched(in *share.Part, out *share.PartReply) *partition {
	fresh := c.g.record.Fresh[in.Topic]
	if fresh.ID != in.ID {
		c.yieldUnbegun(in, out)
		return nil
	}

	if fresh.Has(in.Partition) && c.set.Start == share.Latest {
		out.Start = in.Stable
		return nil
	}
	return c.start(in, out, in.Stable)
}

// yieldUnbegun is for a topic that the queue holds by its name: one for its letters, or one to read that was created
// again or whose progress was deleted. It makes no state, which would hide that deletion from a worker that resumes.
func (c *call) yieldUnbegun(in *share.Part, out *share.PartReply) {
	_, hasRead := c.g.record.Fresh[in.Topic]
	toRead := hasRead || in.Topic == c.set.Topic

	skipsRecords := toRead && c.set.Start == share.Latest
	onlyForLetters := !toRead && c.set.HasLettersIn(in.Topic)
	if skipsRecords || onlyForLetters {
		out.Start = in.Stable
	}
}

// heldNamesMax bounds the deleted topics that a queue's record names.
const heldNamesMax = 1000

// forgetDeleted forgets deleted topics. A queue with the hold keeps their names, so that a topic that is created again
// is held from its first record on.
func (g *group) forgetDeleted(gone map[string]bool) {
	read := sortedKeys(g.record.Fresh)
	g.forget(func(name string) bool { return gone[name] })
	if !g.settings().Holds {
		return
	}

	room := heldNamesMax
	for _, fresh := range g.record.Fresh {
		if fresh.NameOnly() {
			room--
		}
	}

	for _, name := range read {
		if gone[name] && room > 0 {
			g.record.Fresh[name] = share.Bits{}
			room--
		}
	}
}

// hasLetters reports whether any letter of the group is open, or is about to be written.
func (g *group) hasLetters() bool {
	for _, p := range g.parts {
		if p.HasLetters() {
			return true
		}
	}
	return false
}

func (g *group) reportExpiring(set *share.Settings) {
	e := Expiring{Group: g.id, DeadTopic: set.DeadTopic}
	for _, p := range g.sorted() {
		if letters := p.Expiring(set); len(letters) > 0 {
			e.Partitions = append(e.Partitions, ExpiringLetters{p.TP, p.Incarnation(), letters})
		}
	}

	if report := g.hooks().Expiring; report != nil && len(e.Partitions) > 0 {
		report(e)
	}
}

// ReleaseOriginals takes those of the Expiring letters that have whole copies in their dead-letter topic. It reports no
// failure, since the letters are then reported again. Retention learns of the release when that is committed (yield).
func (s *Service) ReleaseOriginals(copied Expiring) {
	s.on(copied.Group, false, func(*kerr.Error) {}, func(r *request, g *group) {
		set := g.settings()
		for _, in := range copied.Partitions {
			if p := g.current(in.TP, in.Incarnation); p != nil && set.DeadTopic == copied.DeadTopic {
				p.ReleaseOriginals(in.Letters, set)
				g.settle(p, set)
			}
		}

		r.commit(g, func() {})
	})
}
