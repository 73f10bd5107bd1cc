package load

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"time"
)

// flushingTurn is the longest heavy load of Kafka that flushes. The other sides need more to fill the page cache.
const flushingTurn = 10 * time.Second

// bestFetchers gives Kafka that flushes a short turn with several numbers of replica fetchers, unless -fetchers names
// one. A fetcher flushes its partitions in turn, so more of them wait less, but they make more requests.
func (b *bench) bestFetchers(ctx context.Context, r row) (best int, _ error) {
	if r.nodes == 1 || r.partitions == 1 || !slices.Contains(r.sides, apacheFlushed) {
		return 1, nil
	}
	if *fetchers > 0 {
		return *fetchers, nil
	}

	bestRate := 0.0
	for _, r.flushingFetchers = range []int{1, 4, 16} {
		got := map[string]float64{}
		note := func(unit string, value float64) { got[unit] = value }
		if err := b.turn(ctx, run{row: r, side: apacheFlushed, length: opt.Turn / 5, note: note}); err != nil {
			return 0, err
		}

		rate := cmp.Or(got[consumed], got[perSecond])
		fmt.Fprintf(os.Stderr, "%s: %.0f records/s with %d fetchers\n", r.name, rate, r.flushingFetchers)
		if rate > bestRate {
			best, bestRate = r.flushingFetchers, rate
		}
	}
	return best, nil
}

// actAs makes a running Kafka one of its two sides, so that both have the same warm JVMs.
func (b *broker) actAs(ctx context.Context, side string, flushingFetchers int) error {
	b.flushes = side == apacheFlushed
	want := 1 // Kafka's default
	if b.flushes {
		want = max(flushingFetchers, 1)
	}

	err := b.ChangeFetchers(ctx, b.fetchers, want)
	b.fetchers = want
	return err
}
