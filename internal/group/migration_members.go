package group

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A classic member of a consumer group reconciles like any other, through the requests it knows: a Heartbeat tells it
// to join, its JoinGroup reports what it owns, and its SyncGroup fetches what it may own. Its generation is its member
// epoch. It is never the leader.

// classicInfo is what a consumer group keeps of a classic member beside the rest; the zero value of any other member.
type classicInfo struct {
	sessionMs int32
	protocols []Protocol
}

func (m *consumerMember) isClassic() bool { return len(m.classic.protocols) > 0 }

func (c classicInfo) equal(o classicInfo) bool {
	return c.sessionMs == o.sessionMs && (&member{protocols: c.protocols}).matches(o.protocols)
}

// classicStep is the request that a classic member must send within its rebalance timeout.
type classicStep uint8

const (
	stepNone classicStep = iota
	stepJoin
	stepSync
)

// joinClassic is a JoinGroup for a consumer group with members.
func (c *consumerGroup) joinClassic(in JoinIn, done joinDone) {
	s := c.g.s
	reject := func(code *kerr.Error) { refuseJoin(&in, done, code) }
	retry := func(s *shard) { s.join(in, done) }

	var sub consumerSubscription
	policy := s.m.cfg.Migration
	ok := (policy.upgrades() || policy.downgrades()) && in.ProtocolType == typeConsumer && len(in.Protocols) > 0
	if ok {
		sub, ok = decodeSubscription(in.Protocols[0].Metadata, s.m.topics)
	}

	beat := &ConsumerIn{Member: Member{Group: in.Group, Member: in.Member.Member, Instance: in.Instance},
		ClientID: in.ClientID, Host: in.Host, RebalanceMs: in.RebalanceMs, Topics: sub.topics, Regex: new(""),
		Owned: sub.owned}
	if sub.rack != "" {
		beat.Rack = &sub.rack
	}

	switch {
	case !ok:
		reject(kerr.InconsistentGroupProtocol)
	case tooLong(in.Member.Member):
		reject(kerr.UnknownMemberID)
	case !s.admitHeartbeat(c.g, beat) || !c.admitProtocols(&in):
		reject(codeFull)
	case !s.m.mayMix():
		s.allowMixed(in.Group, reject, retry)
	default:
		c.request(reject, retry, func(d *draft) codeDone {
			out, code := d.joinClassic(&in, beat)
			if code == nil {
				c.alive(out.Member)
			}

			return func(failed *kerr.Error) {
				if failed != nil {
					reject(failed)
					return
				}
				if code == nil {
					c.alive(out.Member) // its session timeout may be another now
					c.expect(out.Member, stepSync)
				}
				done(out, code)
			}
		})
	}
}

// admitProtocols reports whether there is room for the protocols of a JoinGroup, which are kept in memory and in a
// record.
func (c *consumerGroup) admitProtocols(in *JoinIn) bool {
	n, m := protocolsWeight(in.Protocols), c.state.members[in.Member.Member]
	if m == nil {
		m = c.state.members[c.state.instances[in.Instance]]
	}
	if m != nil {
		n -= protocolsWeight(m.classic.protocols)
	}
	return c.g.s.admit(n, m != nil)
}

// joinClassic computes a JoinGroup; beat is what it says, in the terms of the consumer protocol.
func (d *draft) joinClassic(in *JoinIn, beat *ConsumerIn) (JoinOut, *kerr.Error) {
	id := in.Member.Member
	rejected := JoinOut{Member: id, Generation: -1}
	if id == "" {
		id = randomUUID()
	}

	old := d.state.members[id]
	switch holder, held := d.state.instances[in.Instance]; {
	case d.full(id, in.Instance):
		return rejected, d.c.g.tellLimit(kerr.GroupMaxSizeReached)
	case !d.state.supports(in.Protocols):
		return rejected, kerr.InconsistentGroupProtocol
	case in.Member.Member == "" && in.Instance == "" && in.Version >= 4:
		return JoinOut{Member: id, Generation: -1}, kerr.MemberIDRequired
	case in.Member.Member == "" && held:
		// A static member that has restarted takes the place of its former self.
		old = d.state.members[holder]
		d.takenOver = !old.isClassic()
	case in.Member.Member == "" || in.Instance == "":
		// A new member, or one without an instance id, has no instance to check.
	case !held:
		return rejected, kerr.UnknownMemberID
	case holder != id:
		return rejected, kerr.FencedInstanceID
	}

	var copied member
	copied.update(in)
	resubscribed := d.join(old, beat, id, classicInfo{in.SessionMs, copied.protocols})
	d.refreshClassic(id, resubscribed)
	m := d.reconcile(d.state.members[id], beat.Owned, resubscribed)
	return JoinOut{Member: id, Generation: m.epoch, ProtocolType: typeConsumer, Protocol: in.Protocols[0].Name}, nil
}

// supports reports whether all classic members support one of the protocols, which a downgrade would need.
func (st *consumerState) supports(protocols []Protocol) bool {
	all := []ballot{protocols}
	for _, m := range st.members {
		if m.isClassic() {
			all = append(all, m.classic.protocols)
		}
	}
	return selectProtocol(all) != ""
}

// refreshClassic brings epoch and target up to date for a request of a classic member, so that a group without other
// members moves on too. It resolves no regular expression: only a consumer heartbeat says which topics one may find.
func (d *draft) refreshClassic(id string, resubscribed bool) {
	if resubscribed {
		d.dropRegexes()
	}
	if len(d.state.regexes) == 0 {
		d.refresh(id, resubscribed, func(string) bool { return false })
	} else if resubscribed {
		d.bump()
	}
	if d.state.targetEpoch < d.state.epoch && d.assignmentDue(id) {
		d.retarget()
	}
}

// named finds the member of a SyncGroup, Heartbeat or LeaveGroup.
func (st *consumerState) named(in *Member) (*consumerMember, *kerr.Error) {
	holder, held := st.instances[in.Instance]
	switch {
	case held && holder != in.Member:
		return nil, kerr.FencedInstanceID
	case in.Instance != "" && !held, st.members[in.Member] == nil:
		return nil, kerr.UnknownMemberID
	}
	return st.members[in.Member], nil
}

// checkClassic is the common check of SyncGroup and Heartbeat.
func (st *consumerState) checkClassic(in *Member) (*consumerMember, *kerr.Error) {
	m, code := st.named(in)
	switch {
	case code != nil:
		return nil, code
	case !m.isClassic():
		return nil, kerr.UnknownMemberID
	case m.epoch != in.Generation:
		return nil, kerr.IllegalGeneration
	}
	return m, nil
}

// syncClassic is a SyncGroup for a consumer group. Any protocol of the member is accepted, since its JoinGroup may have
// been answered before the upgrade.
func (c *consumerGroup) syncClassic(in SyncIn, done syncDone) {
	reject := func(code *kerr.Error) { done(SyncOut{}, code) }
	c.request(reject, func(s *shard) { s.sync(in, done) }, func(d *draft) codeDone {
		m, code := d.state.checkClassic(&in.Member)
		asked := func(p Protocol) bool { return in.Protocol == "" || p.Name == in.Protocol }
		switch {
		case code != nil:
		case in.ProtocolType != "" && in.ProtocolType != typeConsumer, !slices.ContainsFunc(m.classic.protocols, asked):
			code = kerr.InconsistentGroupProtocol
		case m.epoch < d.state.targetEpoch && m.state != memberUnrevoked:
			// The group has moved on since its JoinGroup. A member that has partitions to give up still gets its assignment,
			// which tells it so.
			code = kerr.RebalanceInProgress
			c.expect(m.id, stepJoin)
		default:
			c.alive(m.id)
			c.expect(m.id, stepNone)
		}

		return func(failed *kerr.Error) {
			if code = firstCode(failed, code); code != nil {
				reject(code)
				return
			}
			name := m.classic.protocols[slices.IndexFunc(m.classic.protocols, asked)].Name
			done(SyncOut{ProtocolType: typeConsumer, Protocol: name, Assignment: encodeAssignment(m, c.g.s.m.topics)}, nil)
		}
	})
}

// heartbeatClassic is a Heartbeat for a consumer group.
func (c *consumerGroup) heartbeatClassic(in Member, done codeDone) {
	c.request(done, func(s *shard) { s.heartbeat(in, done) }, func(d *draft) codeDone {
		m, code := d.state.checkClassic(&in)
		if code == nil {
			c.alive(m.id)
			d.refreshClassic(m.id, false)
			if d.state.mustJoin(m) {
				code = kerr.RebalanceInProgress
			}
		}

		return func(failed *kerr.Error) {
			// The member is told to join, and its time for that runs from this response.
			if failed == nil && m != nil && code != nil {
				c.expect(m.id, stepJoin)
			}
			done(firstCode(failed, code))
		}
	})
}

// mustJoin reports whether a JoinGroup would take a classic member further. One that waits for partitions is called
// only when all of them are free, since each round stops an eager member.
func (st *consumerState) mustJoin(m *consumerMember) bool {
	if m.epoch < st.targetEpoch || m.state == memberUnrevoked {
		return true
	}
	if m.state != memberUnreleased {
		return false
	}

	for p := range st.target[m.id] {
		if owner, owned := st.owner[p]; owned && owner != m.id {
			return false
		}
	}
	return true
}

// leaveClassic is a LeaveGroup for a consumer group. Administrators remove members of either protocol with it.
func (c *consumerGroup) leaveClassic(members []Member, done codesDone) {
	reject := func(code *kerr.Error) { done(nil, code) }
	c.request(reject, func(s *shard) { s.leave(c.g.id, members, done) }, func(d *draft) codeDone {
		codes := make([]*kerr.Error, len(members))
		for i, in := range members {
			if in.Member == "" {
				in.Member = d.state.instances[in.Instance]
			}
			_, codes[i] = d.state.named(&in)
			if codes[i] == nil {
				d.forget(in.Member)
			}
		}

		if slices.Contains(codes, nil) {
			d.dropRegexes()
			d.bump()
		}

		return func(failed *kerr.Error) {
			if failed != nil {
				reject(failed)
				return
			}
			done(codes, nil)
		}
	})
}

func firstCode(a, b *kerr.Error) *kerr.Error {
	if a != nil {
		return a
	}
	return b
}

// expect gives a classic member its rebalance timeout for its next request, and removes it after that. The time for a
// JoinGroup runs from the first call, and only a JoinGroup ends it.
func (c *consumerGroup) expect(id string, step classicStep) {
	session, m := c.sessions[id], c.state.members[id]
	if c.closed || session == nil || m == nil {
		return
	}
	if session.step == stepJoin && step != stepSync {
		return
	}

	session.step = step
	c.awaitStep(id, session, time.Duration(m.rebalanceMs)*time.Millisecond)
}

// awaitStep arms the timer that removes a member which has not sent its step within wait. If the removal cannot be
// written, it is tried again.
func (c *consumerGroup) awaitStep(id string, session *consumerSession, wait time.Duration) {
	s := c.g.s
	s.stop(session.stepTimer)
	session.stepTimer = nil
	if session.step == stepNone {
		return
	}

	// The removal waits for its turn, and meanwhile the member may have sent its step or begun another session.
	var armed *timer
	overdue := func() bool { return c.sessions[id] == session && session.stepTimer == armed }
	armed = s.after(wait, func() {
		c.run(func(d *draft) codeDone {
			if m := d.state.members[id]; m == nil || !m.isClassic() || !overdue() {
				return nil
			}
			d.remove(id)
			return func(code *kerr.Error) {
				if code != nil && overdue() {
					c.awaitStep(id, session, consumerRetry)
				}
			}
		})
	})
	session.stepTimer = armed
}
