package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"time"

	"sekali"
)

type service struct {
	db     *sekali.DB
	bank   bank
	prefix string // of every topic, group and queue
}

func (s service) createTopics(ctx context.Context) error {
	withIDs := map[string]string{"sekali.dedup.window.ms": "86400000", "sekali.dedup.require.id": "true"}
	return errors.Join(
		s.db.EnsureTopic(ctx, s.prefix+"payments", 2, withIDs),
		s.db.EnsureTopic(ctx, s.prefix+"ledger", 2, nil),
		s.db.EnsureTopic(ctx, s.prefix+"failed", 2, nil),
		s.db.EnsureTopic(ctx, s.prefix+"paid", 2, nil),
		s.db.EnsureQueueWith(ctx, s.prefix+"payouts", s.prefix+"payments", sekali.QueueOptions{}),
	)
}

// send returns once the payment is on disk, from this call or an earlier one.
func (s service) send(ctx context.Context, p payment) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()

	// A repeat needs the same bytes, so add no time of sending.
	record := sekali.Record{ID: p.messageID(), Key: []byte(p.Account), Value: p.encode()}
	_, err := s.db.Append(ctx, s.prefix+"payments", record)
	return err
}

// sendLines sends one JSON object a line.
func (s service) sendLines(ctx context.Context, in io.Reader, out io.Writer) (failed error) {
	lines := bufio.NewScanner(in)
	for lines.Scan() {
		p, err := parse(lines.Bytes())
		if err == nil {
			err = s.send(ctx, p)
		}

		if err != nil {
			fmt.Fprintf(out, "failed %s: %v\n", lines.Text(), err)
			failed = errors.New("some payments failed")
			continue
		}
		fmt.Fprintln(out, "stored", p.ID)
	}
	return errors.Join(failed, lines.Err())
}

// runWorker books each payment in the ledger exactly once. An error of the bank ends it, and a restart is always safe.
func (s service) runWorker(ctx context.Context) error {
	return s.db.Process(ctx, s.prefix+"billing", s.prefix+"payments", sekali.ProcessOptions{MaxRecords: 10},
		func(ctx context.Context, tx *sekali.Tx, records []sekali.Stored) error {
			for _, record := range records {
				topic, value, err := s.book(ctx, record.Value)
				if err != nil {
					return err
				}
				if _, err := tx.Append(ctx, topic, sekali.Record{Key: record.Key, Value: value}); err != nil {
					return err
				}
			}
			return nil
		})
}

// book charges the payment in a record, and returns the result with its topic.
func (s service) book(ctx context.Context, value []byte) (topic string, result []byte, err error) {
	p, err := parse(value)
	if err != nil {
		log.Print(err)
		return s.prefix + "failed", value, nil
	}

	err = s.bank.charge(ctx, p)
	if errors.Is(err, errDeclined) {
		log.Printf("the bank declined %q", p.ID)
		p.Attempt++
		return s.prefix + "failed", p.encode(), nil
	}
	return s.prefix + "ledger", value, err
}

// runQueue pays each payment as a job of a queue, and stores its output exactly once.
func (s service) runQueue(ctx context.Context) error {
	return s.db.Work(ctx, s.prefix+"payouts", s.prefix+"payments", sekali.WorkOptions{Grace: 20 * time.Second}, s.pay)
}

func (s service) pay(ctx context.Context, job *sekali.Job) error {
	p, err := parse(job.Value)
	if err != nil {
		return sekali.Reject(err) // it gets a dead letter
	}

	err = s.bank.charge(ctx, p)
	if errors.Is(err, errDeclined) {
		return sekali.Reject(err)
	} else if err != nil {
		return err // it comes again after the queue's backoff
	}

	job.Append(s.prefix+"paid", sekali.Record{Key: job.Key, Value: job.Value})
	return nil
}
