package load

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	// warmCores is the most that the JIT compilers of all nodes together take under a load for which Kafka is warm.
	warmCores = 0.1

	// The compilers work in waves, so one quiet turn can be a pause between two.
	quietTurns = 2
	warmTurn   = 12 * time.Second
)

// warm repeats a row's load on Kafka until it is warm for it, or -warm has passed. In either case the page marks a row
// during which the compilers took more.
func (b *bench) warm(ctx context.Context, r row) error {
	// On full cores the compilers would get only a small share, and seem to be done sooner than they are.
	kafka := b.kafka
	kafka.FavourCompilers(true)
	defer kafka.FavourCompilers(false)

	// Kafka's sides share their JVMs and most of their code, so they take turns in one warm-up.
	sides := slices.DeleteFunc(slices.Clone(r.sides), func(side string) bool { return !isKafka(side) })
	quiet, began := 0, time.Now()
	for i := 0; quiet < quietTurns && time.Since(began) < opt.Warm; i++ {
		busy := 0.0
		note := func(unit string, value float64) {
			if strings.HasPrefix(unit, compilerCores) {
				busy = max(busy, value)
			}
		}
		if err := b.turn(ctx, run{row: r, side: sides[i%len(sides)], length: warmTurn, note: note}); err != nil {
			return err
		}

		fmt.Fprintf(os.Stderr, "%s: Kafka's compilers take %.2f cores after %.0f s\n",
			r.name, busy, time.Since(began).Seconds())
		quiet++
		if busy >= warmCores {
			quiet = 0
		}
	}
	return nil
}
