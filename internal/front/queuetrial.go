package front

import (
	"context"

	"sekali/internal/share"
)

// claimKind says what a claim is for.
type claimKind struct {
	member string
	trial  bool // see share.TrialBit
}

// HasTrials reports whether the broker has confirmed that the queues of a topic take trials. An earlier release would
// take one for a plain claim, whose abort fails its deliveries.
func (c Caller) HasTrials(ctx context.Context, topic string) bool {
	to, _, err := c.route(ctx, topic)
	return err == nil && to.Trials
}

// Try claims deliveries as a trial, while appends makes the transaction's other steps, so that they share their
// flushes. After an abort the receipts are still current. It needs HasTrials.
func (tx *Tx) Try(ctx context.Context, receipts []Receipt, appends func() error) error {
	t := tx.t
	all, err := tx.beginTrial(receipts)
	if err != nil {
		return err
	}

	// The claim runs without the transaction's mutex. It reads only the producer's id and epoch, which no step changes.
	claimed := make(chan *Error, 1)
	go func() {
		claimed <- tx.caller.claim(ctx, &t.w.producer, claimKind{share.ClaimMember, true}, all, new(bool))
	}()
	appendErr := appends()

	if err := <-claimed; err != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		return t.doom(err)
	}
	return appendErr
}

func (tx *Tx) beginTrial(receipts []Receipt) ([]held, *Error) {
	t := tx.t
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.usable(); err != nil {
		return nil, err
	}

	t.begun, t.filled = true, true
	t.receipts, t.taker = append(t.receipts, receipts...), tx.caller

	all, err := gather(receipts)
	return all, t.doom(err)
}
