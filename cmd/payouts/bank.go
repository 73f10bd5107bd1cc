package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	frozenAccount = "account-0"
	loseEvery     = 7  // of the bookings, the response
	pendingEvery  = 11 // of the bookings, the first response is that it is pending
	bankLatency   = 30 * time.Millisecond
)

var (
	errDown       = errors.New("the bank is down")
	errNoResponse = errors.New("the bank has not responded")
	errPending    = errors.New("the payment is pending")
	errFrozen     = errors.New("the account is frozen")
)

// balances are in cents, by account.
type balances map[string]int64

// book returns the line of the account's statement. It declines a withdrawal that the balance does not cover, which is
// why the order of an account's payments decides its balance.
func (b balances) book(id, account string, cents int64) (booking string) {
	if b[account]+cents < 0 {
		return fmt.Sprintf("%s declined, balance %d", id, b[account])
	}

	b[account] += cents
	return fmt.Sprintf("%s booked, balance %d", id, b[account])
}

// bank books once for each idempotency key. No queue can do without that: after a lost response, only the bank knows
// whether it has booked.
type bank struct {
	mu                sync.Mutex
	downUntil         time.Time
	thawed            bool // the frozen account
	balances          balances
	bookings          map[string]string // by idempotency key
	refused, repeated int               // calls
}

func newBank() *bank { return &bank{balances: balances{}, bookings: map[string]string{}} }

// Book returns the line of the account's statement.
func (b *bank) Book(ctx context.Context, id, account string, cents int64) (booking string, err error) {
	b.with(func() { booking, err = b.respond(id, account, cents) })

	select {
	case <-time.After(bankLatency):
		return booking, err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

func (b *bank) respond(id, account string, cents int64) (string, error) {
	switch {
	case time.Now().Before(b.downUntil):
		b.refused++
		return "", errDown
	case b.bookings[id] != "":
		b.repeated++
		return b.bookings[id], nil
	case account == frozenAccount && !b.thawed:
		return "", errFrozen
	}

	b.bookings[id] = b.balances.book(id, account, cents)
	switch {
	case len(b.bookings)%loseEvery == 0:
		return "", errNoResponse
	case len(b.bookings)%pendingEvery == 0:
		return "", errPending
	}
	return b.bookings[id], nil
}

func (b *bank) with(fn func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	fn()
}
