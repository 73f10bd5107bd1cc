package main

import (
	"context"
	"errors"

	"sekali"
)

// work is all that an application needs. It runs until ctx ends or db is closed.
func work(ctx context.Context, db *sekali.DB, bank *bank) error {
	return db.Work(ctx, "payouts", "orders", sekali.WorkOptions{}, func(ctx context.Context, job *sekali.Job) error {
		transfer, err := bank.Pay(ctx, string(job.Key), string(job.Value)) // the order's key is the idempotency key
		if errors.Is(err, errAccountClosed) {
			return sekali.Reject(err)
		} else if err != nil {
			return err // tried again after the backoff
		}
		job.Append("paid", sekali.Record{Key: job.Key, Value: []byte(transfer)})
		return nil
	})
}
