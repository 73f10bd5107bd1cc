package queues

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
)

// Reset gives partitions a new Start and Done, and voids their receipts. It creates a missing group. A topic id that is
// zero is not checked. The codes are in the order of the partitions.
func (s *Service) Reset(to share.Queue, done func(codes []*kerr.Error, code *kerr.Error)) {
	s.on(to.Group, true, func(code *kerr.Error) { done(nil, code) }, func(r *request, g *group) {
		if g == nil {
			g = r.create(to.Group)
		}

		codes := make([]*kerr.Error, len(to.Partitions))
		r.alter(g, func() {
			for i, from := range to.Partitions {
				codes[i] = g.reset(from)
			}
		}, func() { done(codes, nil) })
	})
}

// reset gives one partition the progress of a request, or adds to it if the request continues an earlier one.
func (g *group) reset(from share.Progress) *kerr.Error {
	id, partitions, ok := g.shard.Topic(from.Topic)
	otherTopic := from.ID != [16]byte{} && from.ID != id
	if !ok || otherTopic || from.Partition < 0 || from.Partition >= partitions {
		return kerr.UnknownTopicOrPartition
	}

	from.ID = id
	p, spans := g.parts[from.TP], len(from.Done)+len(from.Waiting)
	switch {
	case len(from.Waiting) > 0 && !g.settings().Delays:
		return kerr.UnsupportedVersion
	case !from.Valid():
		return kerr.InvalidRequest
	case (p == nil || spans > 0) && !g.shard.Admit(groupCost+len(g.id)+72*spans):
		return kerr.CoordinatorNotAvailable
	case !from.Continues:
		p = g.begin(from, partitions)
	case p == nil || !p.Continue(from):
		return kerr.InvalidRequest
	}

	g.settle(p, g.settings())
	return nil
}

// DeleteOffsets makes a group forget topics, as if it had never read them. The codes are in the order of the topics:
// UNKNOWN_TOPIC_OR_PARTITION for one in which the group has no state.
func (s *Service) DeleteOffsets(id string, topics []string, done func(codes []*kerr.Error, code *kerr.Error)) {
	s.on(id, false, func(code *kerr.Error) { done(nil, code) }, func(r *request, g *group) {
		codes, named := make([]*kerr.Error, len(topics)), map[string]bool{}
		for i, name := range topics {
			_, named[name] = g.record.Fresh[name]
			if !named[name] {
				codes[i] = kerr.UnknownTopicOrPartition
			}
		}

		chosen := func(name string) bool { return named[name] }
		r.alter(g, func() { g.deleteProgress(chosen) }, func() { done(codes, nil) })
	})
}

// Delete is a DeleteGroups of one share group.
func (s *Service) Delete(id string, done func(*kerr.Error)) {
	s.on(id, false, done, func(r *request, g *group) {
		r.alter(g, func() {
			g.deleteProgress(func(string) bool { return true })
			g.deleted = true
		}, func() { done(nil) })
	})
}

// forget removes all that the group knows of the chosen topics.
func (g *group) forget(chosen func(topic string) bool) {
	for tp := range g.parts {
		if chosen(tp.Topic) {
			g.remove(tp)
		}
	}

	for name := range g.record.Fresh {
		if chosen(name) {
			delete(g.record.Fresh, name)
			g.pending.record = true
		}
	}
}

// inUse returns why the group's history may not change now (Q8).
func (g *group) inUse() *kerr.Error {
	switch left := g.workersLeaveIn(); {
	case len(g.members) > 0 || left > workerStay || g.working() || len(g.dead()) > 0:
		return kerr.NonEmptyGroup
	case left > 0:
		return errWorkerWasHere
	case g.shard.Now() < g.rejoinBy:
		return kerr.CoordinatorLoadInProgress
	}
	return nil
}

// alter changes the history of a group that is not in use. If the write fails the change is taken back, so that it does
// not surprise anybody later.
func (r *request) alter(g *group, change, send func()) {
	if code := g.inUse(); code != nil {
		r.fail(code)
		return
	}

	before := g.sorted()
	fresh, strays := maps.Clone(g.record.Fresh), g.record.Strays

	change()
	g.altering = true
	g.pending.record, g.pending.spare = true, true

	g.sync(func(code *kerr.Error) {
		g.altering = false
		if code != nil {
			g.record.Strays = strays
			g.revert(before, fresh)
			r.fail(code)
			return
		}

		g.logReplaced(before)
		for _, w := range g.workers { // they have stopped; a return after this order is no pause between polls
			g.forgetWorker(w)
		}

		if g.deleted {
			// A worker that resumes such a group can repeat no finished record, so hasForgotten lets it go on.
			if !slices.ContainsFunc(before, (*partition).advanced) {
				g.unused = &group{id: g.id, record: share.Group{Fresh: fresh}}
			}
			delete(g.groups, g.id)
			g.shard.Hold(-groupCost - len(g.id))
		}

		r.respond(false, send)
	})
}

func (p *partition) advanced() bool {
	at := p.Progress()
	return at.Start > 0 || at.DoneCount() > 0
}

// logReplaced logs the states that an order has ended. A reset to their starts is the way back.
func (g *group) logReplaced(before []*partition) {
	for _, p := range before {
		now := g.parts[p.TP]
		if now == p {
			continue
		}

		was, message := p.Progress(), "a request has deleted the progress of a share group"
		args := []any{"group", g.id, "topic", p.Topic, "partition", p.TP.Partition, "start", was.Start}
		if n := len(was.Done); n > 0 {
			args = append(args, "last_done", was.Done[n-1].Last)
		}
		if was.Delayed+was.Parked > 0 {
			args = append(args, "delayed", was.Delayed, "parked", was.Parked)
		}
		if now != nil {
			message = "a request has reset a share group"
			args = append(args, "new_start", now.Progress().Start)
		}

		g.service.cfg.Logger.Info(message, args...)
	}
}

// revert gives the group back the states that it had before a change that could not be written.
func (g *group) revert(parts []*partition, fresh map[string]share.Bits) {
	g.forget(func(string) bool { return true })
	g.record.Fresh, g.deleted = fresh, false

	set := g.settings()
	for _, p := range parts {
		g.parts[p.TP] = p
		p.Relock(g.shard.Now() + set.Lock) // a grant may have been committed while its state was replaced
		g.settle(p, set)
	}
}

// DropTopics removes the state of deleted topics from a group. Open claims stay until their marker.
func (t *Table) DropTopics(id string, gone map[string]bool, done func(*kerr.Error)) {
	switch g := t.groups[id]; {
	case g == nil:
		done(nil)
	case g.altering:
		g.sync(func(*kerr.Error) { t.DropTopics(id, gone, done) })
	default:
		for _, p := range g.sorted() {
			if gone[p.Topic] {
				g.keepStrays(p, 0)
			}
		}
		g.forgetDeleted(gone)

		unwritten := g.pending.names(gone) || (g.flying != nil && g.flying.names(gone))
		if unwritten {
			g.sync(done)
			return
		}
		g.writeSoon()
		done(nil)
	}
}

// names reports whether a partition of one of the topics has changed.
func (c *changes) names(topics map[string]bool) bool {
	for tp := range c.parts {
		if topics[tp.Topic] {
			return true
		}
	}
	return false
}
