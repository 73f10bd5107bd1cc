package queues

import "sekali/internal/share"

// reportLast tells the worker what the grant in one partition has found of last deliveries.
func (c *call) reportLast(out *share.PartReply) {
	found, w := c.budget.Last, c.g.workers[c.Worker.ID]
	c.budget.Last = share.NoLast

	if w != nil && c.Load == share.Idle {
		w.clearing = false
	}

	switch {
	case found == share.LastGranted:
		out.Last = found
	case found == share.LastWaits && c.g.chooseToClear(w, c.set):
		out.Last, out.Ready = found, c.Dry
	}
}

// chooseToClear reports whether a busy worker is to let its jobs end for a last delivery. Only one does so at a time,
// since the jobs may be long. That one renews its locks meanwhile, so its silence shows that it has died.
func (g *group) chooseToClear(w *worker, set *share.Settings) bool {
	if w == nil { // the group cannot tell it from others
		return true
	}

	for _, other := range g.workers {
		if other != w && other.clearing && g.shard.Now()-other.seen < set.Lock {
			return false
		}
	}
	w.clearing = true
	return true
}
