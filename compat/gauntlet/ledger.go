package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The harms, in the words of the table in docs/clients.md.
var (
	errDoubled  = errors.New("payments are booked twice")
	errLost     = errors.New("payments are lost")
	errUnowed   = errors.New("payments are booked that were never committed")
	errStuck    = errors.New("later payments fail too")
	errUnfenced = errors.New("the last run's transaction stays open")
	errLoop     = errors.New("after a crash, the workers end each other in turn")
)

// payment is also the form of an entry in the ledger.
type payment struct {
	ID      string `json:"id"`
	Account string `json:"account"`
	Cents   int64  `json:"cents"`
}

func (p payment) encode() []byte {
	value, _ := json.Marshal(p) // strings and integers cannot fail
	return value
}

// entries returns the debit and the credit that book the payment.
func (p payment) entries() []payment {
	return []payment{{p.ID, p.Account, -p.Cents}, {p.ID, "shop", p.Cents}}
}

// ledger compares what a service has booked with what it owes. Any goroutine may use it.
type ledger struct {
	mu     sync.Mutex
	owed   map[payment]bool
	booked map[payment]int // by entry
	next   map[int32]int64 // by partition: the offset up to which it has been read
	aborts map[int64]int   // markers, by producer id
}

func newLedger() *ledger {
	return &ledger{
		owed: map[payment]bool{}, booked: map[payment]int{}, next: map[int32]int64{}, aborts: map[int64]int{},
	}
}

func (l *ledger) owe(payments ...payment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range payments {
		l.owed[p] = true
	}
}

// add takes a committed record or a marker of the service's output.
func (l *ledger) add(r *kgo.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.next[r.Partition] = r.Offset + 1

	if r.Attrs.IsControl() {
		var marker kmsg.ControlRecordKey
		if marker.ReadFrom(r.Key) == nil && marker.Type == kmsg.ControlRecordKeyTypeAbort {
			l.aborts[r.ProducerID]++
		}
		return
	}

	var p payment
	if json.Unmarshal(r.Value, &p) != nil {
		p = payment{ID: string(r.Value)} // nobody owes that
	}
	l.booked[p]++
}

// has is nil if all of the payments are booked.
func (l *ledger) has(payments ...payment) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range payments {
		for _, entry := range p.entries() {
			if l.booked[entry] == 0 {
				return fmt.Errorf("%s is not booked", p.ID)
			}
		}
	}
	return nil
}

func (l *ledger) readUpTo(partition int32) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.next[partition]
}

func (l *ledger) abortsOf(producer int64) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.aborts[producer]
}

func (l *ledger) size() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.booked)
}

// payments returns those that are owed.
func (l *ledger) payments() []payment {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.owed))
}

// verdict is nil if each payment that is owed has one debit and one credit, and nothing else is booked. The ledger
// then sums to zero.
func (l *ledger) verdict() error {
	l.mu.Lock()
	defer l.mu.Unlock()

	var entries []payment
	for p := range l.owed {
		entries = append(entries, p.entries()...)
	}
	return compare(entries, l.booked, errLost, errDoubled, errUnowed).err()
}

// harms has the ids of the payments that have come to each harm.
type harms map[error][]string

// compare finds what differs if each of want must be counted once, and nothing else.
func compare(want []payment, counts map[payment]int, missing, doubled, unwanted error) harms {
	found := harms{}
	others := maps.Clone(counts)

	for _, p := range want {
		if counts[p] == 0 {
			found[missing] = append(found[missing], p.ID)
		} else if counts[p] > 1 {
			found[doubled] = append(found[doubled], p.ID)
		}
		delete(others, p)
	}

	for p := range others {
		found[unwanted] = append(found[unwanted], p.ID)
	}
	return found
}

func (h harms) err() (err error) {
	for harm, ids := range h {
		ids = slices.Compact(slices.Sorted(slices.Values(ids)))
		err = errors.Join(err, fmt.Errorf("%w: %d, such as %s", harm, len(ids), ids[0]))
	}
	return err
}
