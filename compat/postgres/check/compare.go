package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// compare requires a row for every committed record, and no record twice. If the program has settled everything, it
// also requires every transfer, both records of every row, and that no transaction is open.
func (w *world) compare(ctx context.Context, settled bool) error {
	records, open, err := w.committed(ctx) // before the table, which is never behind
	if err != nil {
		return fmt.Errorf("read the topic: %w", err)
	}
	entries, err := w.entries(ctx)
	if err != nil {
		return fmt.Errorf("read the table: %w", err)
	}
	if settled && (open || len(entries) != 2*w.last) {
		return fmt.Errorf("%d of %d transfers are in the table; a transaction is open: %v", len(entries)/2, w.last, open)
	}
	for _, r := range records {
		if !entries[r] {
			return fmt.Errorf("the record %q is in the topic twice, or has no row", r)
		}
		delete(entries, r)
	}
	for e := range entries {
		if settled {
			return fmt.Errorf("the table has %q, the topic does not", e)
		}
	}
	return nil
}

// entries are the records that the rows stand for.
func (w *world) entries(ctx context.Context) (map[string]bool, error) {
	entries := map[string]bool{}
	return entries, w.sql(ctx, func(db *pgx.Conn) error {
		rows, err := db.Query(ctx, `select concat_ws(' ', id, payer, -cents, reference) from transfers
			union all select concat_ws(' ', id, payee, cents, reference) from transfers`)
		if err != nil {
			return err
		}
		all, err := pgx.CollectRows(rows, pgx.RowTo[string])
		for _, e := range all {
			entries[e] = true
		}
		return err
	})
}

// committed reads the topic up to its last stable offsets; open says that one of them is behind the end.
func (w *world) committed(ctx context.Context) (records []string, open bool, err error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(w.bootstrap), kgo.ConsumeTopics(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	if err != nil {
		return nil, false, err
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	stable, errStable := adm.ListCommittedOffsets(ctx, topic)
	ends, errEnds := adm.ListEndOffsets(ctx, topic)
	if err := errors.Join(errStable, errEnds, stable.Error(), ends.Error()); err != nil {
		return nil, false, err
	}
	unread := map[int32]int64{}
	for p, at := range stable[topic] {
		if open = open || at.Offset != ends[topic][p].Offset; at.Offset > 0 {
			unread[p] = at.Offset
		}
	}
	for len(unread) > 0 {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, false, err
		}
		for _, r := range fetches.Records() {
			if !r.Attrs.IsControl() {
				records = append(records, string(r.Value))
			}
			if r.Offset+1 >= unread[r.Partition] {
				delete(unread, r.Partition)
			}
		}
	}
	return records, open, nil
}
