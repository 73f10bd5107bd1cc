package main

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/prometheus/procfs"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/localcluster"
)

const (
	clients     = 16
	turnRecords = 8
	recordBytes = 1024
	warmUp      = 10 * time.Second // for the compiler of a JVM
	idleTime    = 10 * time.Second
	watchEvery  = 200 * time.Millisecond
)

// load is clients that each write a few records to random partitions and wait for their acknowledgement.
type load struct {
	clients    []*kgo.Client
	partitions int32
}

func newLoad(c *localcluster.Cluster, partitions int32) (*load, error) {
	l := &load{partitions: partitions}
	for range clients {
		client, err := newProducer(c)
		if err != nil {
			l.close()
			return nil, err
		}
		l.clients = append(l.clients, client)
	}
	return l, nil
}

func (l *load) close() {
	for _, client := range l.clients {
		client.Close()
	}
}

// run returns the records a second.
func (l *load) run(ctx context.Context, d time.Duration) (float64, error) {
	value := make([]byte, recordBytes)
	_, _ = cryptorand.Read(value) // never fails
	var wg sync.WaitGroup
	began, turns, errs := time.Now(), make([]int, clients), make([]error, clients)
	for i, client := range l.clients {
		wg.Go(func() {
			records := make([]*kgo.Record, turnRecords)
			for ; errs[i] == nil && time.Since(began) < d; turns[i]++ {
				for r := range records {
					records[r] = &kgo.Record{Partition: rand.Int32N(l.partitions), Value: value}
				}
				errs[i] = client.ProduceSync(ctx, records...).FirstErr()
			}
		})
	}
	wg.Wait()
	records := 0
	for _, n := range turns {
		records += n * turnRecords
	}
	return float64(records) / time.Since(began).Seconds(), errors.Join(errs...)
}

func throughput(ctx context.Context, c *localcluster.Cluster, partitions int32) (*result, error) {
	l, err := newLoad(c, partitions)
	if err != nil {
		return nil, err
	}
	defer l.close()
	if _, err := l.run(ctx, warmUp); err != nil {
		return nil, err
	}
	r := &result{}
	for range *rounds {
		rate, err := l.run(ctx, *turn)
		if err != nil {
			return nil, err
		}
		r.values = append(r.values, rate)
	}
	r.text = fmt.Sprintf("%.0f records/s", r.median())
	return r, nil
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
	l, err := newLoad(c, partitions)
	if err != nil {
		return nil, err
	}
	defer l.close()
	_, firstTerm, err := c.QuorumLeader(ctx)
	if err != nil {
		return nil, err
	}
	var rate float64
	done := make(chan error, 1)
	go func() {
		var err error
		rate, err = l.run(ctx, *steady)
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
