package main

// A wallet keeps the balances itself, in the state of its worker. A transfer reads and changes any number of accounts,
// and those changes commit together with its receipt.

import (
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"sekali"
)

const (
	// outside is the account from which money comes in and to which it leaves. It pays no fee, and may be overdrawn.
	outside    = "outside"
	feeAccount = "fees"
	feeCents   = 10
	// mostCents bounds a transfer and the overdraft of outside, so that no sum can overflow.
	mostCents = 1_000_000_000_000_000
)

type transfer struct {
	ID    string `json:"id"`
	From  string `json:"from"`
	To    string `json:"to"`
	Cents int64  `json:"cents"`
}

// receipt says what became of a transfer: "booked", "declined" or "invalid".
type receipt struct {
	ID      string `json:"id"`
	Outcome string `json:"outcome"`
}

func (t transfer) check() error {
	switch {
	case !validID.MatchString(t.ID):
		return errors.New("the id must be 1 to 200 ASCII characters, without spaces")
	case !validAccount.MatchString(t.From) || !validAccount.MatchString(t.To):
		return errors.New("an account must be a text of 1 to 200 characters, none of them garbled")
	case t.Cents <= 0 || t.Cents > mostCents:
		return fmt.Errorf("the cents must be from 1 to %d", mostCents)
	}
	return nil
}

// createWallet creates what runWallet needs. The worker creates the topic of its state by itself.
func (s service) createWallet(ctx context.Context) error {
	// With one partition, the transfers have one order. So each gets the same outcome again after a restore.
	withIDs := map[string]string{"sekali.dedup.window.ms": "86400000", "retention.ms": "-1"}
	return errors.Join(
		s.db.EnsureTopic(ctx, s.prefix+"transfers", 1, withIDs),
		s.db.EnsureTopic(ctx, s.prefix+"receipts", 1, map[string]string{"retention.ms": "-1"}),
	)
}

// sendTransfer takes an id, two accounts and the cents. It is safe to repeat for a day.
func (s service) sendTransfer(ctx context.Context, args []string) error {
	if len(args) != 4 {
		return errUsage
	}
	cents, err := strconv.ParseInt(args[3], 10, 64)
	t := transfer{ID: args[0], From: args[1], To: args[2], Cents: cents}
	if err := errors.Join(err, t.check()); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	_, err = s.db.Append(ctx, s.prefix+"transfers", sekali.Record{ID: t.ID, Value: encode(t)})
	return err
}

// runWallet books each transfer exactly once. Further instances stand by.
func (s service) runWallet(ctx context.Context) error {
	options := sekali.ProcessOptions{State: s.prefix + "balances"}
	return s.db.Process(ctx, s.prefix+"wallet", s.prefix+"transfers", options,
		func(_ context.Context, tx *sekali.Tx, records []sekali.Stored) error {
			for _, record := range records {
				outcome, err := bookTransfer(tx, record.Value)
				if err != nil {
					return err
				}
				tx.Add(s.prefix+"receipts", sekali.Record{Value: encode(receipt{record.ID, outcome})})
			}
			return nil
		})
}

// bookTransfer returns no error for a bad transfer, since that would stop the worker.
func bookTransfer(tx *sekali.Tx, value []byte) (outcome string, _ error) {
	var t transfer
	if json.Unmarshal(value, &t, json.RejectUnknownMembers(true)) != nil || t.check() != nil {
		return "invalid", nil
	}

	fee, least := int64(feeCents), int64(0)
	if t.From == outside {
		fee, least = 0, -mostCents
	}

	has, err := balance(tx, t.From)
	if err != nil {
		return "", err
	}
	if has-t.Cents-fee < least {
		return "declined", nil
	}
	return "booked", errors.Join(credit(tx, t.From, -t.Cents-fee), credit(tx, t.To, t.Cents), credit(tx, feeAccount, fee))
}

// balanceKey has a prefix, which keeps accounts apart from other kinds of keys and from sekali's own key.
func balanceKey(account string) string { return "balance/" + account }

func balance(tx *sekali.Tx, account string) (int64, error) {
	value, err := tx.Get(balanceKey(account))
	if err != nil {
		return 0, err
	}
	return parseBalance(value)
}

func credit(tx *sekali.Tx, account string, cents int64) error {
	has, err := balance(tx, account)
	if err != nil {
		return err
	}
	return tx.Put(balanceKey(account), strconv.AppendInt(nil, has+cents, 10))
}

func parseBalance(value []byte) (int64, error) {
	if value == nil { // a new account
		return 0, nil
	}
	return strconv.ParseInt(string(value), 10, 64)
}

// printBalances prints accounts as they were at one moment. A service keeps its View, whose first call loads the state.
func (s service) printBalances(ctx context.Context, accounts []string, out io.Writer) error {
	var keys []string
	for _, account := range accounts {
		keys = append(keys, balanceKey(account))
	}

	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	values, err := s.db.View(s.prefix+"balances", sekali.ViewOptions{}).Get(ctx, keys...)
	if err != nil {
		return err
	}

	for i, value := range values {
		cents, err := parseBalance(value)
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintln(out, accounts[i], cents); err != nil {
			return err
		}
	}
	return nil
}
