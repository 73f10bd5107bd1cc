package main

// Put your own work here. All of it can run twice for a payment. Only the outputs are stored once, so any other call
// that you add needs an idempotency key, as the bank's has.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"time"

	"sekali"
)

type bank struct {
	url      string
	timeout  time.Duration // of a call; see runWorker
	patience time.Duration // until a payment is set aside
}

// connections keeps one for each job of the queue's worker. Go's default keeps only two.
var connections = &http.Transport{
	Proxy:               http.ProxyFromEnvironment,
	MaxIdleConnsPerHost: 8,
	IdleConnTimeout:     time.Minute,
	TLSHandshakeTimeout: 10 * time.Second, // a handshake goes on after its call has timed out
}

// charge returns false if the bank declines. The bank must repeat its first response for a key. After an error it may
// have charged or not, and only another call with the same key is safe.
func (b bank) charge(ctx context.Context, p payment) (bool, error) {
	if b.url == "" { // a stand-in
		log.Printf("BANK_URL is not set, so nobody is charged for %s", p.ID)
		if p.Account == "silent" {
			return false, errors.New("the bank does not respond")
		}
		return p.Account != "frozen", nil
	}

	p.Retry = 0 // the bank rejects a known key with another body
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, b.url, bytes.NewReader(encode(p)))
	if err != nil {
		return false, err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Idempotency-Key", p.bankKey())

	client := http.Client{
		Transport: connections,
		Timeout:   b.timeout,
		// The 200 of a login or maintenance page would pass for a charge.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Do(req)
	if err != nil {
		return false, err
	}

	// Only the status counts. But without reading the body, the next call would need a new connection.
	_, _ = io.Copy(io.Discard, resp.Body)
	_ = resp.Body.Close()

	switch {
	case resp.StatusCode == http.StatusPaymentRequired:
		return false, nil
	case resp.StatusCode >= 300:
		return false, fmt.Errorf("the bank responded %s", resp.Status)
	}
	return true, nil
}

type output struct {
	topic  string
	record sekali.Record
}

func (s service) output(topic, key string, value []byte) output {
	return output{s.prefix + topic, sekali.Record{Key: []byte(key), Value: value}}
}

// pay returns a debit and a credit, or the next attempt of a declined payment.
func (s service) pay(ctx context.Context, p payment, ledger string) ([]output, error) {
	charged, err := s.bank.charge(ctx, p)
	if err != nil {
		return nil, err
	}

	if !charged {
		log.Printf("the bank declined %s", p.ID)
		p.Attempt++
		p.Retry = 0
		return []output{s.output("failed", p.Account, encode(p))}, nil
	}

	debit, credit := entry{p.ID, p.Account, -p.Cents}, entry{p.ID, "shop", p.Cents}
	return []output{
		s.output(ledger, debit.Account, encode(debit)),
		s.output(ledger, credit.Account, encode(credit)),
	}, nil
}

// book returns the outputs of a record, and fails only when ctx ends. The patience with a payment outlasts a
// transaction, so the caller keeps unansweredSince, which is by message id.
func (s service) book(ctx context.Context, value []byte, unansweredSince map[string]time.Time) ([]output, error) {
	p, err := parse(value)
	if err != nil {
		log.Print(err)
		head := value[:min(len(value), 100_000)] // a copy that the node rejects would stop the worker
		return []output{s.output("invalid", "", head)}, nil
	}

	id := p.messageID()
	for {
		outputs, err := s.pay(ctx, p, "ledger")
		if err == nil {
			delete(unansweredSince, id)
			return outputs, nil
		}

		log.Printf("%s has no outcome: %v", p.ID, err)
		if unansweredSince[id].IsZero() {
			unansweredSince[id] = time.Now()
		}
		if time.Since(unansweredSince[id]) >= s.bank.patience {
			p.Retry++ // it keeps its attempt, and so its key
			return []output{s.output("unresolved", p.Account, encode(p))}, nil
		}

		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
