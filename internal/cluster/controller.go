package cluster

import (
	"log/slog"
	"slices"
	"time"

	"sekali/meta"
)

const (
	// preferredPerTick bounds how many preferred leaders are restored in one controllerTick.
	preferredPerTick = 100
	// settleTime is how long a node is live before it gets its partitions back.
	settleTime = 10 * time.Second
	// sweepInterval is how long an orphan is left at least, since its topic may be about to appear.
	sweepInterval = time.Minute
)

// controller compares a view with what should be. It remembers only what paces its work, so any node can take over.
type controller struct {
	self   int32
	policy policy
	timers Timers
	log    *slog.Logger

	positions *positions

	clean   *View // the last view in which nothing was to be done
	invalid map[string]error

	returns   map[int32]*liveSince
	nextRound time.Duration
	inRound   bool // all preferred leaders are being restored
	// restored has the leader epochs that were to be ended in this interval. A partition that has moved on since is left
	// alone, so a node that resigns is not given it again and again.
	restored map[TP]int32
	nextTick time.Duration
	gathered map[[16]byte]time.Duration // by topic, within gatherPause

	nextSweep time.Duration
	orphans   map[string]meta.Rev // at the last sweep
	doomed    map[string]meta.Rev // at the last two
}

// liveSince is when a node's present live key was first seen.
type liveSince struct {
	liveRev meta.Rev
	since   time.Duration
}

func newController(self int32, y policy, timers Timers, log *slog.Logger) *controller {
	return &controller{self: self, policy: y, timers: timers, log: log, returns: map[int32]*liveSince{},
		restored: map[TP]int32{}, gathered: map[[16]byte]time.Duration{}, positions: new(positions)}
}

// plan returns the changes of the first kind that has any, in the order of urgency: elections that compare copies, what
// the view itself calls for, gathering, and last the preferred leaders and orphaned keys. It returns nothing unless
// this process, of that node epoch, is the controller.
func (c *controller) plan(v *View, epoch int64, now time.Duration) []*change {
	c.observe(v, now)
	c.positions.observe(v, now)
	if v.Controller() != c.self || v.Node(c.self).Epoch != epoch {
		return nil
	}

	if changes := c.positions.elections(v, c.policy, now, 2*c.timers.Silence); len(changes) > 0 {
		return changes
	}

	// converge depends on the view alone, so a view that needed nothing is not examined again.
	if v != c.clean {
		if changes := c.policy.converge(v); len(changes) > 0 {
			return changes
		}
		c.clean = v
	}

	if changes := c.gather(v, now); len(changes) > 0 {
		return changes
	}
	return append(c.rebalance(v, now), c.sweep(v, now)...)
}

// observe notes when each node became live, and logs each key that cannot be decoded once.
func (c *controller) observe(v *View, now time.Duration) {
	for _, n := range v.nodes {
		if r := c.returns[n.ID]; n.Live && (r == nil || r.liveRev != n.liveRev) {
			c.returns[n.ID] = &liveSince{liveRev: n.liveRev, since: now}
			clear(c.restored)
		}
	}

	for key, err := range v.invalid {
		if c.invalid[key] == nil {
			c.log.Error("a key of the cluster's metadata cannot be decoded and counts as absent", "key", key, "err", err)
		}
	}
	c.invalid = v.invalid
}

// converge returns all that the view itself calls for, elections first.
func (y policy) converge(v *View) []*change {
	var elections []*change
	rest := unmarkLost(v)
	var deleting []*Topic
	for t := range v.Topics() {
		if t.Deleting {
			deleting = append(deleting, t)
		}

		s := y.settingsOf(v, t.settings)
		planned := len(elections) + len(rest)
		for _, p := range t.Partitions {
			if p == nil {
				continue
			}
			c := v.bySetting(t, reconcile(v, p, s.floor(p.Factor()), s.unclean == "true" && !t.Internal))
			if c == nil && p.Reassigning() && !t.together() {
				c = finish(v, p, s)
			}
			if c != nil && p.Leader == NoNode {
				elections = append(elections, c)
			} else if c != nil {
				rest = append(rest, c)
			}
		}

		if slices.Contains(t.Partitions, nil) {
			rest = append(rest, y.replace(v, t)...)
		}
		if t.together() && planned == len(elections)+len(rest) { // only if none of its partitions changes in this round
			if c := align(v, t, s); c != nil {
				rest = append(rest, c)
			}
		}
	}

	for _, c := range []*change{free(v, deleting), raiseLevel(v, y.nodes)} {
		if c != nil {
			rest = append(rest, c)
		}
	}

	if len(elections)+len(rest) == 0 {
		return y.vacate(v)
	}
	return append(elections, rest...)
}

// replace places the partitions whose keys were swept before their topic appeared. They have never been visible.
func (y policy) replace(v *View, t *Topic) []*change {
	var changes []*change
	rows := y.assign(v, takenSeats(v), len(t.Partitions), y.factorOf(v, t))
	for n, replicas := range rows {
		tp := TP{Topic: t.ID, Partition: int32(n)}
		if _, exists := v.state.Get(partKey(tp)); !exists {
			r := firstRecord(v, t.Name, replicas, y.settingsOf(v, t.settings))
			changes = append(changes, create(v, tp, &r))
		}
	}
	return changes
}

// rebalance restores preferred leaders: all of them once in each interval, and during the first interval after a
// node's return those of that node, as it catches up.
func (c *controller) rebalance(v *View, now time.Duration) []*change {
	if now < c.nextTick || c.timers.Rebalance < 0 {
		return nil
	}
	c.nextTick = now + controllerTick

	if now >= c.nextRound {
		c.nextRound = now + c.timers.Rebalance
		c.inRound = true
		clear(c.restored)
	}

	// A node is due once it has been live for the settle time: during a round, and for one interval after that time.
	settle := min(settleTime, c.timers.Rebalance)
	due := map[int32]bool{}
	for id, r := range c.returns {
		if age := now - r.since; age >= settle && (c.inRound || age < settle+c.timers.Rebalance) {
			due[id] = true
		}
	}
	if len(due) == 0 {
		return nil
	}

	var changes []*change
	for u := range v.units() {
		p := u[0]
		if p.Leader == p.Replicas[0] || !due[p.Replicas[0]] {
			continue
		}
		if epoch, ok := c.restored[p.TP]; ok && epoch != p.LeaderEpoch {
			continue
		}

		if change, err := u.decide(v, prefer); err == nil {
			c.restored[p.TP] = p.LeaderEpoch
			changes = append(changes, change)
			if len(changes) == preferredPerTick {
				break
			}
		}
	}

	// A round ends with the first tick that finds nothing to restore.
	c.inRound = c.inRound && len(changes) > 0
	return changes
}

// sweep removes the keys that were orphans at two sweeps in a row.
func (c *controller) sweep(v *View, now time.Duration) []*change {
	if now >= c.nextSweep {
		c.nextSweep = now + sweepInterval
		c.doomed, c.orphans = c.orphans, orphans(v)
	}

	var changes []*change
	for key, rev := range c.doomed {
		if change := sweep(v, key, rev); change != nil {
			changes = append(changes, change)
		} else {
			delete(c.doomed, key)
		}
	}
	return changes
}
