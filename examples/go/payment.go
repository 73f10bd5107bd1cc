package main

import (
	"bytes"
	"encoding/json/v2"
	"errors"
	"fmt"
	"regexp"
	// This is encoding/json/v2. Version 1 garbles text that is not UTF-8, and drops a field that is given twice.
)

// payment is what a line of a file and a record hold.
type payment struct {
	ID      string `json:"id"`
	Account string `json:"account"`
	Cents   int64  `json:"cents"`
	Attempt int64  `json:"attempt"` // how often the bank has declined it
	Retry   int64  `json:"retry"`   // how often this attempt has been set aside without an outcome
}

// validID admits what fits into an HTTP header and a message id.
var validID = regexp.MustCompile(`^[!-~]{1,200}$`)

var validAccount = regexp.MustCompile(`^[^\x{fffd}]{1,200}$`)

// mostTries leaves room to count on.
const mostTries = 1_000_000

// parse rejects a field that payment lacks, because to drop a currency would change the payment.
func parse(value []byte) (p payment, err error) {
	if bytes.ContainsAny(value, "\x00\ufffd") { // which matches every invalid byte too
		return p, errors.New("the text is not UTF-8")
	}
	if err := json.Unmarshal(value, &p, json.RejectUnknownMembers(true)); err != nil {
		return p, fmt.Errorf("this is no payment: %w", err)
	}

	switch {
	case !validID.MatchString(p.ID):
		return p, errors.New("id must be 1 to 200 ASCII characters, without spaces")
	case !validAccount.MatchString(p.Account):
		return p, errors.New("account must be a text of 1 to 200 characters, none of them garbled")
	case p.Cents <= 0:
		return p, errors.New("cents must be above 0")
	case min(p.Attempt, p.Retry) < 0 || max(p.Attempt, p.Retry) > mostTries:
		return p, fmt.Errorf("attempt and retry must be from 0 to %d", mostTries)
	}
	return p, nil
}

// bankKey changes only after a decline, since the bank charges each new key.
func (p payment) bankKey() string {
	return fmt.Sprintf("%s/%d", p.ID, p.Attempt)
}

// messageID is the same for an accidental duplicate, but new when the payment is sent back.
func (p payment) messageID() string {
	return fmt.Sprintf("%s/%d", p.bankKey(), p.Retry)
}

// entry is a debit or a credit in the ledger.
type entry struct {
	ID      string `json:"id"`
	Account string `json:"account"`
	Cents   int64  `json:"cents"`
}

func encode[T payment | entry | transfer | receipt](fields T) []byte {
	value, _ := json.Marshal(fields) // integers, and strings that parse has checked, cannot fail
	return value
}
