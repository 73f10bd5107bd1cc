package plog

import (
	"errors"
	"testing"

	"sekali/pidmap"
)

type countingReceiver struct {
	waiter  Waiter
	reached int
	err     error
}

func (c *countingReceiver) Reached(err error) { c.reached, c.err = c.reached+1, err }

func TestReceiverTakesThePlaceOfFn(t *testing.T) {
	r := newRig(t)
	c := new(countingReceiver)
	c.waiter.To = c
	out, err := r.log.Append(in(numbered(1, 0, 0, 1)))
	succeeds(t, err)
	if r.log.AfterDurable(out.Until, &c.waiter); c.reached != 0 {
		t.Fatal("reached before the flush")
	}
	if err := r.sync(); err != nil || c.reached != 1 || c.err != nil {
		t.Fatalf("after a flush with %v: reached %d times, with %v", err, c.reached, c.err)
	}
	r.log.AfterDurable(out.Until+1, &c.waiter)
	if r.close(); c.reached != 2 || !errors.Is(c.err, ErrClosed) {
		t.Fatalf("after Close: reached %d times, with %v", c.reached, c.err)
	}
}

func TestRejectionIsStoredWhereTheCallerSays(t *testing.T) {
	r := newRig(t)
	if _, err := r.p(1, 0, 0, 1); err != nil {
		t.Fatal(err)
	}
	gap := in(numbered(1, 0, 5, 1))
	gap.Rejection = new(RejectError)
	allocates(t, "a rejection", 100, func() {
		_, err := r.log.Append(gap)
		if !errors.Is(err, gap.Rejection) || gap.Rejection.Decision.Verdict != pidmap.OutOfOrder {
			t.Fatalf("%v; stored: %v", err, gap.Rejection)
		}
	})
}
