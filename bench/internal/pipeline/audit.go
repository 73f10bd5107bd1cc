package pipeline

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const accounts, valueBytes = 100_000, 256

var be = binary.BigEndian

// payment is the content of a record. Its key is the account.
type payment struct {
	account uint32
	number  uint32        // within the account, from 0
	due     time.Duration // since the pipeline began
}

func (p payment) key() []byte { return strconv.AppendUint(nil, uint64(p.account), 10) }

// value has the fields, random text, and a checksum.
func (p payment) value() []byte {
	b := be.AppendUint32(make([]byte, 0, valueBytes), p.account)
	b = be.AppendUint32(b, p.number)
	b = be.AppendUint64(b, uint64(p.due))

	noise := make([]byte, (valueBytes-len(b)-crc32.Size)/2)
	_, _ = rand.Read(noise) // never fails
	b = hex.AppendEncode(b, noise)

	return be.AppendUint32(b, crc32.ChecksumIEEE(b))
}

func paymentOf(value []byte) (_ payment, intact bool) {
	const sumAt = valueBytes - crc32.Size
	if len(value) != valueBytes || be.Uint32(value[sumAt:]) != crc32.ChecksumIEEE(value[:sumAt]) {
		return payment{}, false
	}

	p := payment{be.Uint32(value), be.Uint32(value[4:]), time.Duration(be.Uint64(value[8:]))}
	return p, p.account < accounts
}

// counts has a number of payments for each account.
type counts [accounts]uint32

// audit checks that the ledger has each account's payments once and in order, and times them.
type audit struct {
	booked atomic.Int64

	mu    sync.Mutex
	next  counts
	waits waits // since the last takeWaits
}

// book takes the next entry of a partition of the ledger, which became visible at a time.
func (a *audit) book(value []byte, seen time.Duration) error {
	p, intact := paymentOf(value)
	if !intact {
		return fmt.Errorf("the ledger has a damaged entry: %x", value)
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	switch next := a.next[p.account]; {
	case p.number < next:
		return fmt.Errorf("account %d has payment %d twice", p.account, p.number)
	case p.number > next:
		return fmt.Errorf("account %d has payment %d, but lacks payment %d before it", p.account, p.number, next)
	}

	a.next[p.account]++
	a.waits = append(a.waits, seen-p.due)
	a.booked.Add(1)
	return nil
}

// balance compares the ledger with what was sent. Only this finds the loss of an account's last payments.
func (a *audit) balance(sent *counts) error {
	a.mu.Lock()
	defer a.mu.Unlock()

	for account, want := range sent {
		if got := a.next[account]; got != want {
			return fmt.Errorf("account %d has %d payments, but %d were sent", account, got, want)
		}
	}
	return nil
}

// takeWaits returns those since its last call, ascending.
func (a *audit) takeWaits() waits {
	a.mu.Lock()
	taken := a.waits
	a.waits = nil
	a.mu.Unlock()

	slices.Sort(taken)
	return taken
}

// waits are the times from when payments were due until the ledger's reader saw them.
type waits []time.Duration

// ms returns a percentile of ascending waits, or 0 if there are none.
func (w waits) ms(percent int) float64 {
	if len(w) == 0 {
		return 0
	}
	return w[min(len(w)*percent/100, len(w)-1)].Seconds() * 1000
}
