package balance

import (
	"cmp"
	"math"
	"slices"
)

// Replace moves each leaving replica to a node that has space for it, if there is one. Earlier units choose first.
// They prefer the rack with the fewest of their replicas, and then the node with the highest share.
func (p *Plan) Replace() {
	for _, u := range p.units {
		for _, from := range u.Leaving {
			able := slices.DeleteFunc(slices.Clone(p.hosts), func(h *host) bool { return !h.takes(u) })
			if len(able) == 0 {
				break
			}
			p.move(u, from, slices.MinFunc(able, func(a, b *host) int {
				return cmp.Or(p.rackmates(u, from, a)-p.rackmates(u, from, b), cmp.Compare(b.share(u), a.share(u)))
			}).ID)
		}
	}
}

// share is the free space that each replica of a node could grow into after it took a unit. By free space alone, one
// node would get all partitions that are still small. A node that has a copy already beats all others.
func (h *host) share(u *Unit) int64 {
	if slices.Contains(u.Holders, h.ID) {
		return math.MaxInt64
	}
	return (h.Free - u.Disk) / (h.copies + 1)
}
