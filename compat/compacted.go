package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	library "sekali/compat/client"
	"sekali/compat/corpus"
	"sekali/compat/record"
)

// producerWindow is how many batches of a producer compaction keeps as headers when their records are gone.
const producerWindow = 5

// emptyRuns are the lengths of the runs of empty batches; the longest is several fetches of kafkajs.
var emptyRuns = []int{2, 1, 60, 3}

// sparseTopic is a compacted topic whose first partition has empty batches between its records.
type sparseTopic struct {
	name, bootstrap string
	left            []record.Record // by compaction
}

// compacted lets the client read a sparseTopic. One that runs no transactions gets a topic without any.
func (b *bench) compacted(ctx context.Context, c *client) (string, error) {
	t := b.sparse[c.loops]
	if t == nil {
		t = &sparseTopic{name: fmt.Sprintf("%s-%s-compacted-%v", b.topics, b.run, c.loops), bootstrap: b.ref.bootstrap}
		if err := t.make(ctx, b.ref.admin, c.loops); err != nil {
			return "", fmt.Errorf("make the topic: %w", err)
		}
		if b.sparse == nil {
			b.sparse = map[bool]*sparseTopic{}
		}
		b.sparse[c.loops] = t
	}
	defer b.clean(t.name)
	out, counts := b.file(t.name, "read"), fmt.Sprint(len(t.left))+strings.Repeat(",0", corpus.Partitions-1)
	if err := c.start(ctx, "consume", t.bootstrap, t.name, counts, out).wait(); err != nil {
		return "", fmt.Errorf("read: %w", err)
	}
	read, err := record.Read[record.Record](out)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%d records between runs of %v empty batches", len(read), emptyRuns), t.compare(read)
}

func (t *sparseTopic) compare(read []record.Record) error {
	if len(read) != len(t.left) {
		return fmt.Errorf("%d records, want %d", len(read), len(t.left))
	}
	for i, want := range t.left {
		if read[i].Offset != want.Offset {
			return fmt.Errorf("record %d has offset %d, want %d", i, read[i].Offset, want.Offset)
		}
		if err := compare(want, read[i]); err != nil {
			return fmt.Errorf("offset %d: %w", want.Offset, err)
		}
	}
	return nil
}

// make writes the topic and waits until compaction has removed every record but the last of each key.
func (t *sparseTopic) make(ctx context.Context, admin *kadm.Client, transactions bool) error {
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	set := map[string]*string{"cleanup.policy": new("compact"), "segment.ms": new("500"),
		"min.cleanable.dirty.ratio": new("0")}
	if _, err := admin.CreateTopic(ctx, corpus.Partitions, 1, set, t.name); err != nil {
		return err
	}
	for i, run := range emptyRuns {
		if err := t.writeRun(ctx, fmt.Sprint(i), run, transactions); err != nil {
			return err
		}
	}
	if err := t.write(ctx, nil, []string{"replaced"}); err != nil {
		return err
	}
	for {
		var read []record.Record
		keep := func(r *kgo.Record) { read = append(read, library.FromFranz(r)) }
		if err := library.ReadAll(ctx, t.bootstrap, t.name, kgo.ReadUncommitted(), keep); err != nil {
			return err
		}
		if len(read) <= len(t.left) {
			return t.compare(read)
		}
		time.Sleep(downTime)
	}
}

// writeRun writes what becomes a run of empty batches, a whole batch, and one that loses its last record.
func (t *sparseTopic) writeRun(ctx context.Context, id string, run int, transactions bool) error {
	for batches := range slices.Chunk(slices.Repeat([][]string{{"replaced"}}, run), producerWindow) {
		if err := t.write(ctx, nil, batches...); err != nil {
			return err
		}
	}
	if transactions {
		for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
			if err := t.write(ctx, &end, []string{fmt.Sprint("txn-", end, id)}, []string{"replaced"}); err != nil {
				return err
			}
		}
	}
	return t.write(ctx, nil, []string{"whole-a" + id, "whole-b" + id}, []string{"first" + id, "replaced"})
}

// write sends batches of records with these keys from a new producer, in a transaction if end is not nil.
func (t *sparseTopic) write(ctx context.Context, end *kgo.TransactionEndTry, batches ...[]string) error {
	options := []kgo.Opt{kgo.SeedBrokers(t.bootstrap), kgo.DefaultProduceTopic(t.name), kgo.ManualFlushing(),
		kgo.RecordPartitioner(kgo.ManualPartitioner())}
	if end != nil {
		options = append(options, kgo.TransactionalID(t.name))
	}
	cl, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer cl.Close()
	if end != nil {
		if err := cl.BeginTransaction(); err != nil {
			return err
		}
	}
	for _, keys := range batches {
		var records []*kgo.Record
		var first kgo.FirstErrPromise
		for _, key := range keys {
			r := &kgo.Record{Key: []byte(key), Value: []byte(strings.Repeat(key, 20))}
			cl.Produce(ctx, r, first.Promise())
			records = append(records, r)
		}
		if err := cl.Flush(ctx); err != nil {
			return err
		}
		if err := first.Err(); err != nil {
			return err
		}
		if end == nil || *end == kgo.TryCommit {
			t.expect(records)
		}
	}
	if end == nil {
		return nil
	}
	return cl.EndTransaction(ctx, *end)
}

// expect notes stored records; each replaces the one before it with its key.
func (t *sparseTopic) expect(records []*kgo.Record) {
	for _, r := range records {
		t.left = slices.DeleteFunc(t.left, func(old record.Record) bool { return slices.Equal(old.Key, r.Key) })
		t.left = append(t.left, library.FromFranz(r))
	}
}
