package queues

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/base/actor"
	"sekali/internal/share"
)

// The epochs with which a member joins and leaves.
const (
	epochJoin  = 0
	epochLeave = -1
)

// member lives in memory only. After a load it hears UNKNOWN_MEMBER_ID, and joins again.
type member struct {
	Member
	previous  int32 // its epoch before the present one, in case it has missed a response
	session   *actor.Timer
	idleUntil time.Duration // see noteFetch
}

func (m *Member) weight() int {
	if m.ID == "" {
		return 0
	}

	n := memberCost + len(m.ID) + len(m.Rack) + len(m.ClientID)
	for _, name := range m.Topics {
		n += itemCost + len(name)
	}
	return n
}

func (in *HeartbeatIn) fault() string {
	switch {
	case strings.TrimSpace(in.Group) == "":
		return "The group id is empty."
	case strings.TrimSpace(in.Member) == "":
		return "The member id is empty."
	case in.Rack != nil && *in.Rack == "":
		return "The rack id is empty."
	case in.Epoch < epochLeave:
		return "The member epoch is below -1."
	case in.Epoch == epochJoin && len(in.Topics) == 0:
		return "A member that joins must subscribe to a topic."
	}
	return ""
}

// Heartbeat is a ShareGroupHeartbeat.
func (s *Service) Heartbeat(in HeartbeatIn, done func(HeartbeatOut, *kerr.Error)) {
	if reason := in.fault(); reason != "" {
		done(HeartbeatOut{Reason: reason}, kerr.InvalidRequest)
		return
	}

	joins := in.Epoch == epochJoin
	s.on(in.Group, joins, func(code *kerr.Error) { done(HeartbeatOut{}, code) }, func(r *request, g *group) {
		if g == nil {
			g = r.createFor(in.Group, share.Worker{ClientID: in.ClientID, Host: in.Host}, in.Topics)
			if g == nil {
				reason := "There is no such share group, and a worker may not create one on this topic; check the " +
					"name. A new one from sekali queue create gets all records again, also those that are finished."
				r.respond(true, func() { done(HeartbeatOut{Reason: reason}, kerr.GroupIDNotFound) })
				return
			}
			g.writeSoon()
		}

		if in.Epoch != epochLeave && slices.ContainsFunc(in.Topics, g.mayNotBegin) {
			reason := "This share group was auto-created, and may not begin a topic that has a created queue; check " +
				"the names. To read that topic too, give the group offsets there with sekali group reset-offsets."
			r.respond(false, func() { done(HeartbeatOut{Reason: reason}, kerr.InvalidRequest) })
			return
		}

		out, code := g.heartbeat(&in)
		switch send := func() { done(out, nil) }; {
		case code != nil:
			r.fail(code)
		case joins:
			g.pending.record = g.pending.record || !g.record.Joined
			g.record.Joined = true
			r.commit(g, send)
		default:
			r.respond(false, send)
		}
	})
}

// heartbeat lets a member join, stay or leave. A changed subscription or assignment raises the group's epoch.
func (g *group) heartbeat(in *HeartbeatIn) (HeartbeatOut, *kerr.Error) {
	set, m := g.settings(), g.members[in.Member]
	switch {
	case m == nil && in.Epoch != epochJoin:
		return HeartbeatOut{}, kerr.UnknownMemberID
	case m == nil && len(g.members) >= set.SizeMax:
		return HeartbeatOut{}, kerr.GroupMaxSizeReached
	case m == nil:
		m = &member{}
	case in.Epoch == epochLeave:
		g.leave(m)
		return HeartbeatOut{Epoch: epochLeave}, nil
	case in.Epoch != epochJoin && in.Epoch != m.Epoch && in.Epoch != m.previous:
		return HeartbeatOut{}, kerr.FencedMemberEpoch
	}

	next := m.Member
	next.ID = in.Member
	next.ClientID, next.Host = in.ClientID, in.Host
	if in.Rack != nil {
		next.Rack = *in.Rack
	}
	if in.Topics != nil {
		next.Topics = slices.Clone(slices.Compact(slices.Sorted(slices.Values(in.Topics))))
	}

	growth := next.weight() - m.weight()
	if !g.shard.Admit(growth) {
		return HeartbeatOut{}, kerr.CoordinatorNotAvailable
	}
	g.shard.Hold(growth)

	next.Assigned = g.assign(next.Topics)
	if !slices.Equal(next.Topics, m.Topics) || !slices.Equal(next.Assigned, m.Assigned) {
		g.nextEpoch()
	}
	next.Epoch = g.epoch
	if next.Epoch != in.Epoch {
		m.previous = in.Epoch
	}
	m.Member = next
	g.members[in.Member] = m

	g.shard.Timers().Stop(m.session)
	m.session = g.shard.Timers().At(g.shard.Now()+set.Session, func() { g.leave(m) })

	return HeartbeatOut{
		Epoch: m.Epoch, Interval: set.Heartbeat, Assigned: m.Assigned, Changed: in.Epoch != m.Epoch || in.Topics != nil,
	}, nil
}

func (g *group) assign(topics []string) (assigned []Topic) {
	for _, name := range topics {
		if id, partitions, ok := g.shard.Topic(name); ok {
			assigned = append(assigned, Topic{name, id, partitions})
		}
	}
	return assigned
}

func (g *group) nextEpoch() { g.epoch = g.epoch%math.MaxInt32 + 1 }

func (g *group) leave(m *member) {
	g.shard.Timers().Stop(m.session)
	g.shard.Hold(-m.weight())
	delete(g.members, m.ID)
	g.nextEpoch()
}

func (g *group) info() Info {
	info := Info{Group: g.id, State: "Empty", Epoch: g.epoch}
	for _, id := range sortedKeys(g.members) {
		info.Members = append(info.Members, g.members[id].Member)
	}

	info.Members = append(info.Members, g.presentWorkers()...)
	if len(info.Members) > 0 {
		info.State = "Stable"
	}
	return info
}
