package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sekali/internal/localcluster"
)

// restartAll kills all nodes and starts them, while a record waits for every partition. It measures the time to the
// first acknowledgement, and second that to the last.
func restartAll(ctx context.Context, c *localcluster.Cluster, partitions int32) (*result, error) {
	client, err := newProducer(c)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	p, r := &probe{client: client, partitions: partitions}, &result{}
	for range opt.Rounds {
		if err := errors.Join(c.Rebalance(ctx), p.sweep(ctx), c.KillAll()); err != nil {
			return nil, err
		}
		began, acks := time.Now(), make(chan float64, partitions)
		for _, n := range c.Nodes {
			if err := n.Start(); err != nil {
				return nil, err
			}
		}
		for partition := range partitions {
			p.send(ctx, partition, func() { acks <- time.Since(began).Seconds() })
		}
		waits := make([]float64, partitions)
		for i := range waits {
			select {
			case waits[i] = <-acks:
			case <-ctx.Done():
				return nil, fmt.Errorf("%d partitions have acknowledged: %w", i, ctx.Err())
			}
		}
		r.values, r.second = append(r.values, waits[0]), append(r.second, waits[partitions-1])
	}
	_, err = p.take()
	return r, err
}
