package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/procfs"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/bench/shape"
	"sekali/internal/localcluster"
)

const (
	idleTime   = 10 * time.Second
	watchEvery = 200 * time.Millisecond
)

// The loads, without their partitions.
var (
	writers       = shape.Shape{Clients: 16, Records: 8}
	loneCommitter = shape.Shape{Clients: 1, Records: 1, Txn: true}
	committers    = shape.Shape{Clients: 16, Records: 1, Txn: true}
)

// throughput measures the records a second of a load; with one record in each, they are transactions.
func throughput(s shape.Shape, unit string) func(context.Context, *localcluster.Cluster, int32) (*result, error) {
	return func(ctx context.Context, c *localcluster.Cluster, partitions int32) (*result, error) {
		r := &result{}
		for range opt.Rounds {
			got, err := s.Over(partitions).Run(ctx, c, topic, opt.Turn)
			if err != nil {
				return nil, err
			}
			r.values = append(r.values, got.RecordsPS)
		}
		r.text = fmt.Sprintf("%.0f %s/s", r.median(), unit)
		return r, nil
	}
}

func idleMemory(ctx context.Context, c *localcluster.Cluster, _ int32) (*result, error) {
	if err := sleep(ctx, idleTime); err != nil {
		return nil, err
	}
	r := &result{}
	for _, n := range c.Nodes {
		process, err := procfs.NewProc(n.PID())
		if err != nil {
			return nil, err
		}
		status, err := process.NewStatus()
		if err != nil {
			return nil, err
		}
		r.values = append(r.values, float64(status.VmRSS)/(1<<20))
	}
	r.text = fmt.Sprintf("%.0f MiB", r.worst())
	return r, nil
}

// changes counts what happened between successive looks at the metadata.
type changes struct {
	last                         *kmsg.MetadataResponse
	elections, fencings, shrinks int
}

func (c *changes) see(m *kmsg.MetadataResponse) {
	if len(m.Topics) != 1 || m.Topics[0].ErrorCode != 0 { // the node is out of touch; the next look shows the outcome
		return
	}
	if c.last != nil {
		c.fencings += max(0, len(c.last.Brokers)-len(m.Brokers))
		for _, was := range c.last.Topics[0].Partitions {
			for _, is := range m.Topics[0].Partitions {
				if is.Partition == was.Partition {
					c.elections += int(is.LeaderEpoch - was.LeaderEpoch)
					c.shrinks += max(0, len(was.ISR)-len(is.ISR))
				}
			}
		}
	}
	c.last = m
}

// stability counts elections by leader epochs and the quorum's term, and fencings by the brokers that Metadata lists.
func stability(ctx context.Context, c *localcluster.Cluster, partitions int32) (*result, error) {
	_, firstTerm, err := c.QuorumLeader(ctx)
	if err != nil {
		return nil, err
	}
	var rate float64
	done := make(chan error, 1)
	go func() {
		got, err := writers.Over(partitions).Run(ctx, c, topic, *steady)
		if err == nil {
			rate = got.RecordsPS
		}
		done <- err
	}()
	var seen changes
	for loaded := true; loaded; {
		m, err := c.Nodes[0].Metadata(ctx)
		if err != nil {
			return nil, err
		}
		seen.see(m)
		select {
		case err := <-done:
			if loaded = false; err != nil {
				return nil, err
			}
		case <-time.After(watchEvery):
		}
	}
	_, term, err := c.QuorumLeader(ctx)
	return &result{
		values: []float64{float64(seen.elections), float64(term - firstTerm), float64(seen.fencings)},
		text: fmt.Sprintf("%d of leaders, %d of the quorum, %d fencings in %v (%.0f records/s, %d ISR shrinks)",
			seen.elections, term-firstTerm, seen.fencings, *steady, rate, seen.shrinks),
	}, err
}
