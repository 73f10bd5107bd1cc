package group

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// upgrade makes a consumer group of a classic group with members, in one batch with the member whose heartbeat asks
// for it. The classic members stay and keep their partitions.
func (s *shard) upgrade(g *group, in *ConsumerIn, done func(ConsumerOut, *kerr.Error)) {
	old, c := g.classic, newConsumerGroup(g)
	reject := func(code *kerr.Error) { done(ConsumerOut{Member: in.Member.Member}, code) }
	retry := func(s *shard) { s.consumerHeartbeat(*in, done) }

	// The new group is computed as a draft, so the classic one stays untouched if the upgrade is rejected.
	d := &draft{c: c, state: c.state}
	var out ConsumerOut
	var code *kerr.Error
	err := d.inherit(old)
	if err == nil {
		out, code = d.heartbeat(in)
	}

	recs := append([]Record{tombstoneClassic(g.id)}, d.last()...)
	if err == nil && (d.huge || !s.fits(recs)) {
		err = errors.New("its members do not fit into one batch; raise max.message.bytes of __consumer_offsets")
	}

	switch {
	case err != nil:
		why := fmt.Sprintf("Group %s has members of the classic protocol and cannot be upgraded: %v.", g.id, err)
		done(ConsumerOut{Member: in.Member.Member, Reason: why}, kerr.GroupIDNotFound)
	case code != nil:
		reject(code)
	case !s.admit(sizeOf(recs), true):
		reject(codeFull)
	case !s.m.mayMix():
		s.allowMixed(g.id, reject, retry)
	case old.storing > 0: // what the members own depends on the outcome
		s.settled(func() {
			if !s.post(func() { s.enter(g.id, reject, retry) }) {
				reject(s.unavailable())
			}
		})
	default:
		old.suspend()
		g.convert(recs, func(code *kerr.Error) {
			if code != nil {
				old.resume()
				reject(code)
				return
			}

			g.classic, g.consumer = nil, c
			c.stale = true // no change of a topic has reached it while the batch was written
			c.install(d)
			old.close(kerr.RebalanceInProgress)
			done(out, nil)
		})
	}
}

// suspend stops the timers of a classic group, so that it does not change while it is converted.
func (c *classic) suspend() {
	s := c.g.s
	for id := range c.pending {
		c.withdraw(id)
	}

	s.stop(c.rebalance)
	s.stop(c.syncTimer)
	for _, m := range c.members {
		s.stop(m.timer)
	}
}

// resume starts the timers anew after a conversion has failed.
func (c *classic) resume() {
	if c.state == stateDead {
		return
	}

	for _, m := range c.members {
		c.renew(m)
		if m.fresh {
			c.expireIn(m, freshTimeout)
		}
	}

	if generation := c.generation; len(c.pendingSync) > 0 {
		c.syncTimer = c.g.s.after(c.rebalanceMs(), func() { c.syncExpired(generation) })
	}
	if c.state == statePreparing {
		c.initial = false
		c.armRebalance()
		c.complete()
	}
}

// inherit fills an empty draft with the members of a classic group. The generation becomes every epoch, and what a
// member was assigned becomes its target. The error says why the group cannot be upgraded.
func (d *draft) inherit(c *classic) error {
	cfg := &c.g.s.m.cfg
	switch {
	case !cfg.Migration.upgrades():
		return errors.New("group.consumer.migration.policy does not allow it; stop all members first")
	case c.protocolType != typeConsumer:
		return errors.New("its members are not consumers")
	case len(c.members) > cfg.ConsumerSizeMax:
		return errors.New("it is larger than group.consumer.max.size")
	}

	d.do(groupChange{epoch: c.generation})
	d.do(targetEpochChange{epoch: c.generation})

	claims := make([][]TP, len(c.members))
	for i, m := range c.members {
		var err error
		claims[i], err = d.inheritMember(c, m)
		if err != nil {
			return err
		}
	}

	// The claims come after all members, since only then is it known which partitions are assigned to nobody.
	for i, m := range c.members {
		d.inheritClaims(m.id, claims[i])
	}

	topics, partitions := d.topics(), 0
	for _, t := range topics {
		partitions += int(t.partitions)
	}
	d.do(groupChange{epoch: c.generation, hash: topicsHash(topics)})

	// An inherited assignment that is unsettled or incomplete must not stand, so the epoch will rise.
	d.outdated = c.state != stateStable || len(d.state.owner) != partitions || d.state.name() != consumerStable
	return nil
}

// standardAssignors need nothing from an assignment but its partitions. Some libraries add user data all the same:
// librdkafka's and sarama's sticky assignors.
var standardAssignors = []string{"range", "roundrobin", "sticky", "cooperative-sticky"}

// inheritMember adds one classic member, and returns the partitions that it owned when it last joined.
func (d *draft) inheritMember(c *classic, m *member) (claims []TP, err error) {
	metadata := m.metadata(c.protocol)
	if metadata == nil && len(m.protocols) > 0 { // it has joined since the protocol was selected
		metadata = m.protocols[0].Metadata
	}

	topics := c.g.s.m.topics
	sub, ok := decodeSubscription(metadata, topics)
	assigned, userData, decoded := decodeAssignment(m.assignment, topics)
	if !ok || !decoded {
		return nil, errors.New("a subscription or an assignment is malformed")
	}

	next := &consumerMember{id: m.id, instance: m.instance, clientID: m.clientID, host: m.host, rack: sub.rack,
		hasRegex: true, topics: sub.topics, rebalanceMs: m.rebalanceMs, classic: classicInfo{m.sessionMs, m.protocols},
		epoch: c.generation, previousEpoch: c.generation, assigned: epochMap{}}
	target := partitionSet{}
	for _, tp := range assigned {
		p := partitionKey{tp.ID, tp.Partition}
		next.assigned[p] = c.generation
		target[p] = struct{}{}
	}

	needsUserData := userData && !slices.Contains(standardAssignors, c.protocol)
	if needsUserData || slices.ContainsFunc(assigned, d.isOwned) {
		return nil, errors.New("it uses a custom assignor; move it to the range, round-robin or a sticky assignor first")
	}

	d.do(memberChange{m.id, next})
	d.do(targetChange{m.id, target})
	d.do(currentChange{m.id, next})
	return sub.owned, nil
}

// inheritClaims makes a member revoke the partitions that it claims and that are assigned to nobody. A cooperative
// member keeps reading those until it joins again, so they are not free yet.
func (d *draft) inheritClaims(id string, claims []TP) {
	m := *d.state.members[id]
	m.state, m.revoking = memberUnrevoked, epochMap{}
	for _, tp := range claims {
		if !d.isOwned(tp) {
			m.revoking[partitionKey{tp.ID, tp.Partition}] = m.epoch
		}
	}

	if len(m.revoking) > 0 {
		d.do(currentChange{id, &m})
	}
}

func (d *draft) isOwned(tp TP) bool {
	_, owned := d.state.owner[partitionKey{tp.ID, tp.Partition}]
	return owned
}
