package workload

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// AddStatements is AddTopic with records that have one key, so that compaction would lose all but the last.
func (w *Workload) AddStatements(ctx context.Context, name string) error {
	if err := w.create(ctx, name, 1, nil); err != nil {
		return err
	}

	records := make([]*kgo.Record, 3)
	for n := range records {
		r := newRecord(partition{name, 0}, n, 0, smallValue)
		r.Headers = []kgo.RecordHeader{{Key: nameHeader, Value: r.Key}}
		r.Key = []byte("statement")
		records[n] = r
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client, err := w.newClient(ctx)
	if err != nil {
		return err
	}
	return w.send(ctx, client, records...)
}
