package tier

import (
	"cmp"
	"context"
	"errors"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

// cacheMiB is the default of sekali.tier.cache.bytes.
const cacheMiB = 256

// startPairs is how many starts of each side make a round, since one takes only milliseconds.
const startPairs = 7

func (b *bench) scale(ctx context.Context) error {
	const start, memory = "a start", "memory added by a cold read"
	return b.staged(ctx, func(s *stage) error {
		starts, reads := map[string]func() (float64, error){}, map[string]func() (float64, error){}
		for side, bytes := range map[string]int64{tiered: b.bytes, baseline: b.bytes / 10} {
			t := topic{name: ledger, partitions: 4, bytes: bytes, segment: 1 << 20}
			node, err := s.start(1, s.sekali(enable))
			if err != nil {
				return err
			}
			if err := errors.Join(node.fill(t), node.Nodes[0].Stop(ctx)); err != nil {
				return err
			}
			starts[side] = func() (float64, error) { return s.timeStart(node.Nodes[0].Dir, enable, noBackups) }
			reads[side] = func() (float64, error) { return node.addedMemory(t) }
		}
		err := errors.Join(b.compareOver(b.Rounds*startPairs, start, "ms", starts), b.compare(memory, "MiB", reads))
		if err != nil {
			return err
		}
		var growth []float64
		for _, added := range b.figures.Of(memory, "MiB", tiered) {
			growth = append(growth, added/cacheMiB)
		}
		b.judge("scale", goal.AtMost(1.2), start, "ms", "a tenth of the remote data")
		b.results = append(b.results, goal.AtMost(1).Judge("scale", memory+", against the cache's size", growth))
		return nil
	})
}

// addedMemory runs the node for one read of the topic, and returns by how many MiB its peak exceeds the idle node.
func (c *cluster) addedMemory(t topic) (peak float64, _ error) {
	n := c.Nodes[0]
	if err := errors.Join(n.Start(), c.AwaitInSync(c.ctx)); err != nil {
		return 0, err
	}
	idle, unmeasured := suite.Status(n.PID())
	_, err := c.read(t, func() {
		now, err := suite.Status(n.PID())
		peak, unmeasured = max(peak, float64(now.RssAnon)-float64(idle.RssAnon)), cmp.Or(unmeasured, err)
	})
	return peak / (1 << 20), errors.Join(err, unmeasured, n.Stop(c.ctx))
}
