package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"sekali"
)

type service struct {
	db     *sekali.DB
	bank   bank
	prefix string // of every topic, group and queue
}

// send returns once the payment is on disk, from this call or an earlier one.
func (s service) send(ctx context.Context, p payment) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()

	// A duplicate needs the same bytes, so add no time of sending.
	record := sekali.Record{ID: p.messageID(), Key: []byte(p.Account), Value: encode(p)}
	_, err := s.db.Append(ctx, s.prefix+"payments", record)
	return err
}

// sendLines sends one JSON object a line.
func (s service) sendLines(ctx context.Context, in io.Reader, out io.Writer) (failed error) {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, math.MaxInt) // a long line fails alone

	number := 1
	for ; lines.Scan(); number++ {
		text := bytes.Trim(lines.Bytes(), "\ufeff \t\r") // with a byte order mark
		if len(text) == 0 {
			continue
		}

		p, err := parse(text)
		if err == nil {
			err = s.send(ctx, p)
		}
		if err != nil {
			fmt.Fprintf(out, "failed line %d: %v\n", number, err)
			failed = errors.New("some payments failed")
			continue
		}
		fmt.Fprintln(out, "stored", p.ID)
	}

	if err := lines.Err(); err != nil {
		return fmt.Errorf("line %d and those after it were not sent: %w", number, err)
	}
	return failed
}

// runWorker books each payment in the ledger exactly once. If it ends, a restart is always safe.
func (s service) runWorker(ctx context.Context) error {
	if err := s.requireLedger(ctx, "ledger"); err != nil {
		return err
	}

	// Twenty calls of 0.4 s fit into a transaction's 10 s. A slower bank aborts some work, which Process then does again
	// in smaller parts. A single call must always fit. Leave MaxRecords out if your work calls no other system.
	options := sekali.ProcessOptions{MaxRecords: 20}
	unansweredSince := map[string]time.Time{}

	return s.db.Process(ctx, s.prefix+"billing", s.prefix+"payments", options,
		func(ctx context.Context, tx *sekali.Tx, records []sekali.Stored) error {
			for _, record := range records {
				outputs, err := s.book(ctx, record.Value, unansweredSince)
				if err != nil {
					return err
				}

				for _, o := range outputs {
					tx.Add(o.topic, o.record)
				}
			}
			return nil
		})
}

// runQueue pays each payment as a job of a queue, and stores its outputs exactly once.
func (s service) runQueue(ctx context.Context) error {
	if err := s.requireLedger(ctx, "paid"); err != nil {
		return err
	}

	s.bank.timeout = time.Minute // a job renews its lock and has no open transaction, so it can wait long
	return s.db.Work(ctx, s.prefix+"payouts", s.prefix+"payments", sekali.WorkOptions{Grace: 20 * time.Second}, s.runJob)
}

// runJob makes an output of a decline too, because a redrive would only get that decline again.
func (s service) runJob(ctx context.Context, job *sekali.Job) error {
	p, err := parse(job.Value)
	if err != nil {
		return sekali.Reject(err) // it gets a dead letter
	}

	outputs, err := s.pay(ctx, p, "paid")
	if err != nil {
		return err // it comes again after the queue's backoff, with the same key
	}

	for _, o := range outputs {
		job.Append(o.topic, o.record)
	}
	return nil
}
