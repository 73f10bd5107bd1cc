package queue

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sort"
	"time"

	"sekali"
	"sekali/bench/internal/suite"
)

const (
	perTransaction = 100
	transactions   = 1000 // of a turn, at most
	output         = "out"
)

// source reads the next records, and returns what finishes them in a transaction.
type source func() (records []sekali.Record, finish func(*sekali.Tx) error, err error)

func (b *bench) claims(ctx context.Context, node *suite.Brokers) (err error) {
	db, err := sekali.Connect(ctx, node.Addrs(), sekali.ConnectOptions{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	w, err := db.Writer(ctx, "copier")
	err = errors.Join(err, db.EnsureTopic(ctx, input, 1, nil), db.EnsureTopic(ctx, output, 1, nil))
	records := slices.Repeat([]sekali.Record{{Value: make([]byte, valueBytes)}}, perTransaction)
	for i := 0; i < transactions && err == nil; i++ {
		_, err = db.Append(ctx, input, records...)
	}
	if err != nil {
		return err
	}
	sides := [2]string{"`Take` and `Tx.Accept`", "`Read` and `Advance`"}
	return b.compare(fmt.Sprint(perTransaction, " records a transaction"), sides, 0.7, func(side int) (float64, error) {
		return b.copyRate(ctx, w, []source{taking(ctx, db), reading(ctx, db)}[side])
	})
}

func (b *bench) copyRate(ctx context.Context, w *sekali.Writer, next source) (float64, error) {
	began, done := time.Now(), 0
	for ; done < transactions && time.Since(began) < b.Turn; done++ {
		records, finish, err := next()
		if len(records) != perTransaction {
			return 0, errors.Join(err, fmt.Errorf("got %d records for a transaction", len(records)))
		}
		if err := w.Transact(ctx, func(tx *sekali.Tx) error {
			_, err := tx.Append(ctx, output, records...)
			return errors.Join(err, finish(tx))
		}); err != nil {
			return 0, err
		}
	}
	return float64(done*perTransaction) / time.Since(began).Seconds(), nil
}

func take(ctx context.Context, db *sekali.DB, group, topic string) ([]sekali.Record, []sekali.Receipt, error) {
	jobs, err := db.Take(ctx, group, topic, sekali.TakeOptions{MaxRecords: perTransaction, Wait: time.Minute})
	records, receipts := make([]sekali.Record, len(jobs)), make([]sekali.Receipt, len(jobs))
	for i, job := range jobs {
		records[i].Value, receipts[i] = job.Value, job.Receipt
	}
	return records, receipts, err
}

func taking(ctx context.Context, db *sekali.DB) source {
	group := rand.Text()
	return func() ([]sekali.Record, func(*sekali.Tx) error, error) {
		records, receipts, err := take(ctx, db, group, input)
		return records, func(tx *sekali.Tx) error { return tx.Accept(ctx, receipts...) }, err
	}
}

func reading(ctx context.Context, db *sekali.DB) source {
	group, next := rand.Text(), sekali.Position{Topic: input, Offset: -1}
	// Read has no limit in records. An error here recurs in the first turn.
	pageBytes := 1 + sort.Search(2*perTransaction*valueBytes, func(n int) bool {
		page, _ := db.Read(ctx, next, sekali.ReadOptions{MaxBytes: n + 1})
		return len(page.Records) >= perTransaction
	})
	return func() ([]sekali.Record, func(*sekali.Tx) error, error) {
		from := next
		page, err := db.Read(ctx, from, sekali.ReadOptions{MaxBytes: pageBytes})
		records := make([]sekali.Record, len(page.Records))
		for i, r := range page.Records {
			records[i].Value = r.Value
		}
		next = page.Next
		return records, func(tx *sekali.Tx) error { return tx.Advance(ctx, group, from, page.Next) }, err
	}
}
