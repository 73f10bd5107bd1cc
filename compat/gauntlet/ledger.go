package main

import (
	"encoding/json"
	"errors"
	"fmt"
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
)

type payment struct {
	ID      string `json:"id"`
	Account string `json:"account"`
	Cents   int64  `json:"cents"`
}

func (p payment) encode() []byte {
	value, _ := json.Marshal(p) // strings and integers cannot fail
	return value
}

// ledger compares what a service has booked with what it owes. Any goroutine may use it.
type ledger struct {
	mu     sync.Mutex
	owed   map[payment]bool
	booked map[payment]int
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
		if l.booked[p] == 0 {
			return fmt.Errorf("%s is not booked", p.ID)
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

// verdict is nil if each payment that is owed is booked once, with its account and amount, and nothing else is.
func (l *ledger) verdict() (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	harmed := map[error][]string{}
	for p := range l.owed {
		if l.booked[p] == 0 {
			harmed[errLost] = append(harmed[errLost], p.ID)
		}
	}
	for p, times := range l.booked {
		if !l.owed[p] {
			harmed[errUnowed] = append(harmed[errUnowed], p.ID)
		} else if times > 1 {
			harmed[errDoubled] = append(harmed[errDoubled], p.ID)
		}
	}

	for harm, ids := range harmed {
		err = errors.Join(err, fmt.Errorf("%w: %d of %d, such as %s", harm, len(ids), len(l.owed), slices.Min(ids)))
	}
	return err
}
