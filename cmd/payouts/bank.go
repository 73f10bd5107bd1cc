package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	closedAccount = "closed"
	loseEvery     = 7 // of the transfers, the response
	bankLatency   = 30 * time.Millisecond
)

var (
	errDown          = errors.New("the bank is down")
	errNoResponse    = errors.New("the bank has not responded")
	errAccountClosed = errors.New("the account is closed")
)

// bank makes one transfer for each idempotency key. No queue can do without that: after a lost response, only the bank
// knows whether it has paid.
type bank struct {
	mu                sync.Mutex
	downUntil         time.Time
	reopened          bool              // the closed account
	transfers         map[string]string // by idempotency key
	refused, repeated int               // calls
}

// Pay returns the id of the transfer.
func (b *bank) Pay(ctx context.Context, key, account string) (transfer string, err error) {
	b.with(func() {
		switch transfer = b.transfers[key]; {
		case time.Now().Before(b.downUntil):
			b.refused, err = b.refused+1, errDown
		case transfer != "":
			b.repeated++
		case account == closedAccount && !b.reopened:
			err = errAccountClosed
		default:
			transfer = fmt.Sprint("transfer-", len(b.transfers))
			if b.transfers[key] = transfer; len(b.transfers)%loseEvery == 0 {
				transfer, err = "", errNoResponse
			}
		}
	})
	select {
	case <-time.After(bankLatency):
		return transfer, err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

func (b *bank) with(fn func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	fn()
}
