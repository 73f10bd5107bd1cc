package tier

import (
	"context"
	"errors"
	"fmt"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

const cacheMiB = 64

var smallCache = []string{enable, fmt.Sprint("sekali.tier.cache.bytes=", cacheMiB<<20)}

func (b *bench) scale(ctx context.Context) error {
	const start, memory = "a start", "memory during a cold read"
	return b.staged(ctx, func(s *stage) error {
		starts, reads := map[string]func() (float64, error){}, map[string]func() (float64, error){}
		for side, bytes := range map[string]int64{tiered: b.bytes, baseline: b.bytes / 10} {
			t := topic{name: ledger, partitions: 4, bytes: bytes, segment: 1 << 20}
			node, err := s.start(1, s.sekali(smallCache...))
			if err != nil {
				return err
			}
			if err := errors.Join(node.fill(t), node.Nodes[0].Stop(ctx)); err != nil {
				return err
			}
			starts[side], reads[side] = node.medianStart, func() (float64, error) { return node.peakMemory(t) }
		}
		if err := errors.Join(b.compare(start, "ms", starts), b.compare(memory, "MiB", reads)); err != nil {
			return err
		}
		var growth []float64
		for i, large := range b.figures.Of(memory, "MiB", tiered) {
			growth = append(growth, (large-b.figures.Of(memory, "MiB", baseline)[i])/cacheMiB)
		}
		b.judge("scale", goal.AtMost(1.2), start, "ms", "a tenth of the remote data")
		b.results = append(b.results,
			goal.AtMost(1).Judge("scale", "memory added by ten times the remote data, against the cache's size", growth))
		return nil
	})
}

func (c *cluster) medianStart() (median float64, err error) {
	times := make([]float64, 9)
	for i := 0; i < len(times) && err == nil; i++ {
		times[i], err = c.timeStart(c.Nodes[0].Dir, smallCache...)
	}
	median, _, _ = goal.Spread(times)
	return median, err
}

// peakMemory runs the node for one read of the topic, and returns MiB.
func (c *cluster) peakMemory(t topic) (peak float64, unmeasured error) {
	n := c.Nodes[0]
	if err := errors.Join(n.Start(), c.AwaitInSync(c.ctx)); err != nil {
		return 0, err
	}
	_, err := c.read(t, func() {
		status, err := suite.Status(n.PID())
		peak, unmeasured = max(peak, float64(status.RssAnon)/(1<<20)), err
	})
	return peak, errors.Join(err, unmeasured, n.Stop(c.ctx))
}
