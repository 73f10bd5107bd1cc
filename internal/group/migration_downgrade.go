package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// downgrade is the classic group that replaces a consumer group, and the batch that says so.
type downgrade struct {
	from      *draft
	classic   *classic
	rebalance bool
	records   []Record
}

// downgrade returns nil unless the draft is to become a classic group. That needs all members at one epoch, which
// becomes the generation: a member of another would be fenced and lose its partitions without a commit. Until then the
// group reconciles on as a consumer group.
func (d *draft) downgrade() *downgrade {
	st, s := d.state, d.c.g.s
	onlyClassic := st.tally.classic != 0 && st.tally.classic >= len(st.members)
	if !onlyClassic || !s.m.cfg.Migration.downgrades() || len(st.members) > s.m.cfg.SizeMax {
		return nil
	}

	ids := slices.Sorted(maps.Keys(st.members))
	epoch := st.members[ids[0]].epoch
	if slices.ContainsFunc(ids, func(id string) bool { return st.members[id].epoch != epoch }) {
		return nil
	}

	c := &classic{g: d.c.g, state: stateStable, stateMs: s.wall(), protocolType: typeConsumer, generation: epoch,
		inherited: true}
	c.reset()
	for _, id := range ids {
		m := st.members[id]
		c.insert(&member{id: id, instance: m.instance, clientID: m.clientID, host: m.host, protocols: m.classic.protocols,
			sessionMs: m.classic.sessionMs, rebalanceMs: m.rebalanceMs, assignment: encodeAssignment(m, s.m.topics)})
	}

	c.protocol = c.selected()
	if c.protocol == "" {
		return nil
	}

	// Only a static member that takes over from its consumer-protocol instance leaves the assignment complete.
	next := &downgrade{from: d, classic: c, rebalance: !d.takenOver || st.name() != consumerStable ||
		slices.ContainsFunc(c.members, func(m *member) bool { return m.protocols[0].Name != c.protocol })}

	v := c.value(func(m *member) []byte { return m.assignment })
	next.records = append(d.c.tombstones(), encodeClassic(c.g.id, v))
	if !s.fits(next.records) {
		return nil
	}
	return next
}

// writeDowngrade makes a downgrade durable in place of the draft that it was made from.
func (c *consumerGroup) writeDowngrade(next *downgrade, responses []codeDone) {
	g := c.g
	c.writing = true

	g.convert(next.records, func(code *kerr.Error) {
		c.writing = false
		if code != nil {
			c.stale = true
			answerAll(responses, code)
			c.proceed()
			c.abandon()
			return
		}

		if c.was != nil {
			c.was.close(kerr.UnknownMemberID)
		}
		g.classic, g.consumer = next.classic, nil

		next.classic.subscribe()
		for _, m := range next.classic.members {
			next.classic.renew(m)
		}

		// A topic may have changed while the batch was written.
		if next.rebalance || topicsHash(next.from.topics()) != next.from.state.hash {
			next.classic.prepare()
		}

		c.closed, c.downgraded = true, true
		answerAll(responses, nil)
		c.closing()
	})
}

// request queues the operation of a client's request. If the group is downgraded before its turn, retry runs instead.
func (c *consumerGroup) request(reject codeDone, retry func(*shard), op consumerOp) {
	c.run(func(d *draft) codeDone {
		if c.downgraded {
			c.g.s.enter(c.g.id, reject, retry)
			return nil
		}
		return op(d)
	})
}

// topicsChanged rebalances an inherited generation when one of its topics changes. Otherwise that is the leader's
// task, but a leader watches topics only after it has computed an assignment.
func (c *classic) topicsChanged(changed []string) {
	if c.inherited && c.state == stateStable && c.g.converting == nil && slices.ContainsFunc(changed, c.subscribed) {
		c.prepare()
	}
}
