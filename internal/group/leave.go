package group

import "github.com/twmb/franz-go/pkg/kerr"

// leave is a LeaveGroup on the shard of its group (spec 1.3). The rebalance begins once, after all have left.
func (s *shard) leave(id string, members []Member, done codesDone) {
	switch g := s.groups[id]; {
	case g == nil:
		done(repeat(kerr.UnknownMemberID, len(members)), nil)
	case g.consumer != nil:
		g.consumer.leaveClassic(members, done)
	default:
		done(g.classic.leave(members), nil)
	}
}

func (c *classic) leave(members []Member) []*kerr.Error {
	codes := make([]*kerr.Error, len(members))
	before := len(c.members)
	for i := range members {
		codes[i] = c.leaveOne(&members[i])
	}
	if len(c.members) < before {
		c.rebalanceOrComplete()
	} else {
		c.complete()
	}
	return codes
}

// leaveOne drops one member: named by its id, by its instance alone (an administrator removes it), or as a member id
// that was issued and never used.
func (c *classic) leaveOne(in *Member) *kerr.Error {
	if in.Member == "" {
		m := c.statics[in.Instance]
		if in.Instance == "" || m == nil {
			return kerr.UnknownMemberID
		}
		c.drop(m)
		return nil
	}
	if c.pending[in.Member] != nil {
		c.withdraw(in.Member)
		return nil
	}
	m, code := c.known(in)
	if code != nil {
		return code
	}
	c.drop(m)
	return nil
}
