package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/localcluster"
)

const transactionalID = "bench-pause"

// committer commits one-record transactions to one partition after the other, and keeps the longest time between two
// commits. After an error it begins again with a new client, as an application would.
type committer struct {
	mu      sync.Mutex
	commits int
	last    time.Time
	longest time.Duration
	err     error // the latest
}

func (m *committer) run(ctx context.Context, c *localcluster.Cluster, partitions int32) {
	for sleep(ctx, probeEvery) == nil {
		err := m.session(ctx, c, partitions)
		m.mu.Lock()
		m.err = err
		m.mu.Unlock()
	}
}

func (m *committer) session(ctx context.Context, c *localcluster.Cluster, partitions int32) error {
	client, err := newProducer(c, kgo.TransactionalID(transactionalID))
	if err != nil {
		return err
	}
	// Only closing the client ends the retries of a batch that was sent.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, client.Close)
	for n := int32(0); ; n++ {
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		record := &kgo.Record{Partition: n % partitions, Value: make([]byte, 100)}
		if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
			return err
		}
		if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
			return err
		}
		m.mu.Lock()
		m.longest = max(m.longest, time.Since(m.last))
		m.commits, m.last = m.commits+1, time.Now()
		m.mu.Unlock()
		if err := sleep(ctx, probeEvery); err != nil {
			return err
		}
	}
}

// note waits until every partition has had a commit and the cluster has settled, and adds the longest pause since the
// last call to r.
func (m *committer) note(ctx context.Context, c *localcluster.Cluster, partitions int32, r *result) error {
	m.mu.Lock()
	want := m.commits + int(partitions) + 1
	m.mu.Unlock()
	err := c.Await(ctx, func() error {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.commits < want {
			return errors.Join(errors.New("commits do not resume"), m.err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	err = sleep(ctx, *settle)
	m.mu.Lock()
	defer m.mu.Unlock()
	r.values, m.longest = append(r.values, max(m.longest, time.Since(m.last)).Seconds()), 0
	return err
}

// commitPauses measures the longest time without a commit after each kill of the transaction coordinator.
func commitPauses(ctx context.Context, c *localcluster.Cluster, partitions int32) (*result, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	m, pause, healthy := &committer{last: time.Now()}, &result{}, &result{}
	go m.run(ctx, c, partitions)
	for range opt.Rounds {
		err := errors.Join(c.Rebalance(ctx), m.note(ctx, c, partitions, &result{}), m.note(ctx, c, partitions, healthy))
		if err != nil {
			return nil, err
		}
		n, err := c.TxnCoordinator(ctx, transactionalID)
		if err != nil {
			return nil, err
		}
		if err := errors.Join(n.Kill(), m.note(ctx, c, partitions, pause), n.Start()); err != nil {
			return nil, err
		}
	}
	pause.text = pauseText(pause, healthy)
	return pause, nil
}
