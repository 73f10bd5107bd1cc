package main

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"sekali"
)

// payment is the value of a record. The record's key is the account, so the queue keeps each account's order.
type payment struct {
	ID    string `json:"id"`
	Cents int64  `json:"cents"` // negative for a withdrawal
}

// work is all that an application needs. It runs until ctx ends or db is closed.
func work(ctx context.Context, db *sekali.DB, bank *bank) error {
	options := sekali.WorkOptions{Grace: 20 * time.Second}

	return db.Work(ctx, "payouts", "payments", options, func(ctx context.Context, job *sekali.Job) error {
		var p payment
		if err := json.Unmarshal(job.Value, &p); err != nil {
			return sekali.Reject(err)
		}

		booking, err := bank.Book(ctx, p.ID, string(job.Key), p.Cents) // the payment's id is the idempotency key
		switch {
		case errors.Is(err, errPending):
			return sekali.Postpone(100 * time.Millisecond)
		case errors.Is(err, errFrozen):
			return sekali.Reject(err)
		case err != nil:
			return err // tried again after the backoff
		}

		job.Append("booked", sekali.Record{Key: job.Key, Value: []byte(booking)})
		return nil
	})
}
