package suite

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// WarmCores is the most that the JIT compilers of all nodes together take under a load for which Kafka is warm.
	WarmCores = 0.1

	// The compilers work in waves, so one quiet turn can be a pause between two.
	quietTurns = 2
	warmTurn   = 12 * time.Second
)

// WarmTurn is the nth turn of a warm-up. It returns the cores that the JIT compilers took.
type WarmTurn func(n int, length time.Duration) (cores float64, err error)

// WarmUp repeats a row's load on Kafka until it is warm for it, or limit has passed.
func (b *Brokers) WarmUp(row string, limit time.Duration, turn WarmTurn) error {
	// On full cores the compilers would get only a small share, and seem to be done sooner than they are.
	b.FavourCompilers(true)
	defer b.FavourCompilers(false)

	quiet, began := 0, time.Now()
	for n := 0; quiet < quietTurns && time.Since(began) < limit; n++ {
		busy, err := turn(n, warmTurn)
		if err != nil {
			return err
		}

		fmt.Fprintf(os.Stderr, "%s: Kafka's compilers take %.2f cores after %.0f s\n",
			row, busy, time.Since(began).Seconds())
		quiet++
		if busy >= WarmCores {
			quiet = 0
		}
	}
	return nil
}

// ChangeFetchers takes a running Kafka from one number of replica fetchers to another.
func (b *Brokers) ChangeFetchers(ctx context.Context, from, to int) error {
	for now := from; now != to; {
		now = min(max(to, (now+1)/2), 2*now) // one change may at most double or halve the number
		if err := b.Reconfigure(ctx, "num.replica.fetchers", strconv.Itoa(now)); err != nil {
			return err
		}
	}
	return nil
}

// Reconfigure changes a setting of a running Kafka, and returns when every node reports the new value.
func (b *Brokers) Reconfigure(ctx context.Context, setting, value string) error {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(b.Addrs()...))
	if err != nil {
		return err
	}
	defer admin.Close()

	altered, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: setting, Value: &value}})
	if err != nil {
		return fmt.Errorf("set %s=%s: %w", setting, value, err)
	}
	for _, a := range altered {
		if a.Err != nil {
			return fmt.Errorf("set %s=%s: %w: %s", setting, value, a.Err, a.ErrMessage)
		}
	}

	var ids []int32
	for _, n := range b.Nodes {
		ids = append(ids, n.ID)
	}
	return b.Await(ctx, func() error {
		nodes, err := admin.DescribeBrokerConfigs(ctx, ids...)
		if err != nil {
			return err
		}

		missing := len(ids)
		for _, node := range nodes {
			for _, c := range node.Configs {
				if c.Key == setting && c.MaybeValue() == value {
					missing--
				}
			}
		}
		if missing > 0 {
			return fmt.Errorf("%d nodes do not have %s=%s", missing, setting, value)
		}
		return nil
	})
}
