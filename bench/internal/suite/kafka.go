package suite

import (
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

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
