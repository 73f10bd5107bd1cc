package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"time"
)

type payment struct {
	ID      string `json:"id"`
	Account string `json:"account"`
	Cents   int64  `json:"cents"`
	Attempt int    `json:"attempt"` // how often it has been declined
}

// validID admits what fits into an HTTP header and a message id.
var validID = regexp.MustCompile(`^[!-~]{1,200}$`)

func parse(value []byte) (p payment, err error) {
	if err := json.Unmarshal(value, &p); err != nil {
		return p, fmt.Errorf("this is no payment: %w", err)
	}
	if !validID.MatchString(p.ID) || p.Account == "" || p.Cents == 0 {
		return p, errors.New("a payment needs an ASCII id, an account and cents")
	}
	return p, nil
}

// messageID is the same for an accidental repeat, but new when a declined payment is sent back.
func (p payment) messageID() string {
	return fmt.Sprintf("%s/%d", p.ID, p.Attempt)
}

func (p payment) encode() []byte {
	value, _ := json.Marshal(p) // strings and integers cannot fail
	return value
}

var errDeclined = errors.New("the bank declined the payment")

// bank charges payments. Put your own work here.
type bank struct{ url string }

// charge calls the bank. A crash repeats the call, so the bank must charge once for each key.
func (b bank) charge(ctx context.Context, p payment) error {
	if b.url == "" {
		if p.Account == "frozen" {
			return errDeclined
		}
		return nil
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, b.url, bytes.NewReader(p.encode()))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Idempotency-Key", p.ID)

	client := http.Client{
		Timeout: time.Minute,
		// The 200 of a login or maintenance page would pass for a charge.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	_ = resp.Body.Close() // only the status counts

	switch {
	case resp.StatusCode == http.StatusPaymentRequired:
		return errDeclined
	case resp.StatusCode >= 300:
		return fmt.Errorf("the bank responded %s", resp.Status)
	}
	return nil
}
