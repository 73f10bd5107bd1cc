package load

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"sekali/bench/internal/suite"
)

// warm repeats a row's load on Kafka until it is warm for it, or -warm has passed.
func (b *bench) warm(ctx context.Context, r row, found *suite.Figures) error {
	sides := slices.DeleteFunc(slices.Clone(r.sides), func(side string) bool { return !isKafka(side) })

	return b.kafka.WarmUp(found, r.name, sides, opt.Warm, func(side string, d time.Duration) (suite.Warmth, error) {
		got, busy := map[string]float64{}, 0.0
		note := func(unit string, value float64) {
			got[unit] = value
			if strings.HasPrefix(unit, compilerCores) {
				busy = max(busy, value)
			}
		}

		err := b.turn(ctx, run{row: r, side: side, length: d, note: note})
		return suite.Warmth{Rate: cmp.Or(got[consumed], got[perSecond]), Compilers: busy}, err
	})
}
