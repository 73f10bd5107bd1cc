package main

// The topics are either the group's, with "ledger", or the queue's, with "paid". A worker of the other kind would begin
// at the oldest payment, and book all a second time. To use it, choose another PREFIX.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sekali"
)

// createTopics creates what runWorker needs.
func (s service) createTopics(ctx context.Context) error {
	return s.create(ctx, "ledger", "paid")
}

// createQueue creates what runQueue needs.
func (s service) createQueue(ctx context.Context) error {
	if err := s.create(ctx, "paid", "ledger"); err != nil {
		return err
	}
	return s.db.EnsureQueueWith(ctx, s.prefix+"payouts", s.prefix+"payments", sekali.QueueOptions{})
}

// create fails if the other kind of worker has its ledger here.
func (s service) create(ctx context.Context, ledger, otherLedger string) error {
	topics, err := s.db.Topics(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(topics, func(t sekali.Topic) bool { return t.Name == s.prefix+otherLedger }) {
		return fmt.Errorf("these payments are booked in %s already; choose another PREFIX", s.prefix+otherLedger)
	}

	// For a day, a payment that is sent again is dropped. After that it is booked again.
	withIDs := map[string]string{
		"sekali.dedup.window.ms":  "86400000",
		"sekali.dedup.require.id": "true",
		"retention.ms":            "-1", // a payment must not expire before it is booked
	}
	forEver := map[string]string{"retention.ms": "-1"} // nor may the entries, or what waits for a person

	return errors.Join(
		s.db.EnsureTopic(ctx, s.prefix+"payments", 2, withIDs),
		s.db.EnsureTopic(ctx, s.prefix+ledger, 2, forEver),
		s.db.EnsureTopic(ctx, s.prefix+"failed", 1, forEver),
		s.db.EnsureTopic(ctx, s.prefix+"unresolved", 1, forEver),
		s.db.EnsureTopic(ctx, s.prefix+"invalid", 1, forEver),
		s.db.EnsureTopic(ctx, s.prefix+"sent-back", 1, forEver),
	)
}

// requireLedger keeps a worker from the payments of the other kind.
func (s service) requireLedger(ctx context.Context, ledger string) error {
	if _, err := s.db.Bounds(ctx, s.prefix+ledger); err != nil {
		return fmt.Errorf("this worker needs %s; see topics.go: %w", s.prefix+ledger, err)
	}
	return nil
}
