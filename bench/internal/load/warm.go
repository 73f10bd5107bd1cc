package load

import (
	"context"
	"slices"
	"strings"
	"time"
)

// warm repeats a row's load on Kafka until it is warm for it, or -warm has passed. In either case the page marks a row
// during which the compilers took more.
func (b *bench) warm(ctx context.Context, r row) error {
	// Kafka's sides share their JVMs and most of their code, so they take turns in one warm-up.
	sides := slices.DeleteFunc(slices.Clone(r.sides), func(side string) bool { return !isKafka(side) })

	return b.kafka.WarmUp(r.name, opt.Warm, func(n int, length time.Duration) (busy float64, _ error) {
		note := func(unit string, value float64) {
			if strings.HasPrefix(unit, compilerCores) {
				busy = max(busy, value)
			}
		}
		err := b.turn(ctx, run{row: r, side: sides[n%len(sides)], length: length, note: note})
		return busy, err
	})
}
