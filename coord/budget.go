package coord

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// idCost and tpCost are what an id and a partition of its transaction take in memory beside their names, about.
	idCost = 512
	tpCost = 48
	// tpsShare: the partitions of open transactions have this share of Config.StateBytesMax beside it and to
	// themselves, so that ids which exist go on however many others there are.
	tpsShare = 4
	// tpsFree bytes of partitions are not counted: large transactions cannot keep small ones from beginning.
	tpsFree = 1024
)

// codeFull answers what there is no room for. Every client tries again after it.
var codeFull = kerr.CoordinatorNotAvailable

// weight is the bytes of ids, and of the partitions of their transactions.
type weight struct{ ids, tps int64 }

// tally is the weight of all entries of a shard. The shard writes it, anybody reads.
type tally struct{ ids, tps atomic.Int64 }

func weigh(id string, tps []TP) weight {
	n := 0
	for i := range tps {
		n += tpCost + len(tps[i].Topic)
	}
	return weight{int64(idCost + len(id)), int64(max(n-tpsFree, 0))}
}

// charge makes w the weight of e. Exactly what was counted before is taken back, so the tally cannot drift.
func (s *shard) charge(e *entry, w weight) {
	s.kept.ids.Add(w.ids - e.weight.ids)
	s.kept.tps.Add(w.tps - e.weight.tps)
	e.weight = w
}

// Kept is about how many bytes all transactional ids and their transactions take. It does not block.
func (c *Coordinator) Kept() int64 {
	w := c.weight()
	return w.ids + w.tps
}

// weight is a sum over the shards there are, so one that is replaced leaves nothing behind.
func (c *Coordinator) weight() (w weight) {
	for _, s := range c.all() {
		w.ids += s.kept.ids.Load()
		w.tps += s.kept.tps.Load()
	}
	return w
}

// admit reports whether an id may go from one weight to the other, and tells of a refusal. Requests under way at the
// same time may pass the limit together.
func (c *Coordinator) admit(from, to weight) bool {
	most, ids, tps := c.cfg.StateBytesMax, to.ids-from.ids, to.tps-from.tps
	full := most > 0 && (ids > 0 && c.weight().ids+ids > most || tps > 0 && c.weight().tps+tps > most/tpsShare)
	if full && c.cfg.Events.Full != nil {
		c.cfg.Events.Full()
	}
	return !full
}
