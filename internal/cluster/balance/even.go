package balance

import (
	"cmp"
	"slices"
)

const (
	// Two nodes count as even within this part of the mean, since sizes change all the time.
	slackShare = 20
	// A replica below this part of the mean replica stays. All such together are less than the slack.
	smallShare = 100
)

// Even moves replicas, the largest first, until no single move brings two nodes notably closer in bytes. No unit ends
// in fewer racks. Every move lowers the sum of the squares of the nodes' bytes, so it ends.
func (p *Plan) Even() {
	var total, copies int64
	for _, h := range p.hosts {
		total += h.bytes
		copies += h.copies
	}
	if total == 0 {
		return
	}

	units := slices.DeleteFunc(slices.Clone(p.units), func(u *Unit) bool { return u.Disk <= total/copies/smallShare })
	slices.SortStableFunc(units, func(a, b *Unit) int { return cmp.Compare(b.Disk, a.Disk) })

	mean := total / int64(len(p.hosts))
	slack := mean / slackShare
	gains := func(from, to, size int64) bool { return from-to-size > slack }
	// Moves that carry no node past the mean come first, since no later move has to make up for them.
	direct := func(from, to, size int64) bool {
		return gains(from, to, size) && from-size >= mean-slack && to+size <= mean+slack
	}

	for again := true; again; {
		again = p.pass(units, direct) || p.pass(units, gains)
	}
}

// pass lets each unit make, among its wanted moves, the one between the nodes that differ most.
func (p *Plan) pass(units []*Unit, wanted func(from, to, size int64) bool) (moved bool) {
	for _, u := range units {
		var giver, taker *host
		for _, id := range u.Replicas {
			from := p.byID[id]
			for _, to := range p.hosts {
				if from == nil || !wanted(from.bytes, to.bytes, u.Disk) || !to.takes(u) ||
					p.rackmates(u, id, to) > p.rackmates(u, id, from) {
					continue
				}
				if giver == nil || from.bytes-to.bytes > giver.bytes-taker.bytes {
					giver, taker = from, to
				}
			}
		}

		if giver != nil {
			p.move(u, giver.ID, taker.ID)
			moved = true
		}
	}
	return moved
}
