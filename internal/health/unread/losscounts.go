package unread

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"sekali/internal/clock"
)

// lossShown is how long a loss is counted after the group has left it behind, so that a scrape and a person see it.
const lossShown = time.Hour

// lossCounts counts each lost offset once, and warns of it once.
type lossCounts struct {
	clk      clock.Clock
	warnings *warnings

	mu sync.Mutex
	of map[lossKey]lossCount
}

type lossKey struct {
	group string
	in    partitionKey
}

// Loss is how many offsets a group has lost in one partition of a topic.
type Loss struct {
	Group, Topic string
	Offsets      int64
}

type lossCount struct {
	Loss
	counted  int64         // the offsets below it are not counted again
	unproven int64         // nor are those below it warned of again without proof
	resumed  int64         // the commit with which the group last left a gap
	at       time.Duration // monotonic; when the group last stood below the start

	abandoned bool // GroupBacklog.Abandoned, as last measured
}

// beyond returns the first offset of a gap that is new.
func (l lossCount) beyond(g gap) int64 {
	if g.cause.isUnproven() {
		return max(g.from, l.counted, l.unproven)
	}
	return max(g.from, l.counted)
}

// lacks reports whether any offset of a gap is new. The group still stands there, so its count is kept.
func (c *lossCounts) lacks(g gap) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	key := lossKey{g.group, g.in.key()}
	l, known := c.of[key]
	if known {
		l.at = c.clk.Mono()
		c.of[key] = l
	}
	return l.beyond(g) < g.to
}

// add counts what is new of a gap.
func (c *lossCounts) add(g gap) { c.addCommit(g, -1) }

// addCommit is add for a gap that the group has left by committing an offset.
func (c *lossCounts) addCommit(g gap, committed int64) {
	if g.from >= g.to {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	key, name := lossKey{g.group, g.in.key()}, fmt.Sprintf("%s-%d", g.in.topic.Name, g.in.number)
	l := c.of[key]
	l.Group, l.Topic, l.at = g.group, g.in.topic.Name, c.clk.Mono()

	if from := l.beyond(g); from < g.to {
		if g.cause.isUnproven() {
			l.unproven = g.to
		} else {
			l.counted = g.to
			l.Offsets += g.to - from
		}
		c.warnings.add(warningKey{g.group, lossWarnings[g.cause]}, g.to-from, fmt.Sprintf("%s:%d-%d", name, from, g.to-1))
	}

	if committed > g.to && committed != l.resumed {
		l.resumed = committed
		c.warnings.add(warningKey{g.group, resumeWarning}, 1, fmt.Sprintf("%s:%d (log start %d)", name, committed, g.to))
	}
	c.of[key] = l
}

// expire forgets the losses that have been shown for long enough.
func (c *lossCounts) expire() {
	now := c.clk.Mono()
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.of, func(_ lossKey, l lossCount) bool { return now-l.at > lossShown })
}

// fill sets GroupBacklog.Lost, and notes which losses are those of abandoned topics.
func (c *lossCounts) fill(all []GroupBacklog) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for i := range all {
		key := lossKey{all[i].Group, all[i].in.key()}
		if l, known := c.of[key]; known {
			all[i].Lost, l.abandoned = l.Offsets, all[i].Abandoned
			c.of[key] = l
		}
	}
}

// Lost returns the losses that are cause for alarm, in no order.
// Each stays for an hour after its group has moved on or gone.
func (w *Watcher) Lost() (all []Loss) {
	w.losses.mu.Lock()
	defer w.losses.mu.Unlock()

	for _, l := range w.losses.of {
		if l.Offsets > 0 && !l.abandoned {
			all = append(all, l.Loss)
		}
	}
	return all
}
