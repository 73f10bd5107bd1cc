package main

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"path"
	"slices"
	"strconv"
	"sync"
	"time"
)

// bankTime is how long a call takes, so that a rebalance can meet work in progress.
const bankTime = 50 * time.Millisecond

// The harms that only the bank sees.
var (
	errChargedTwice  = errors.New("payments are charged twice")
	errUncharged     = errors.New("payments are not charged")
	errChargedUnowed = errors.New("payments are charged that nobody owes")
	errKeyReused     = errors.New("keys came again with another body")
)

// bank is what the workers call for each payment, each at the path of its instance. It treats idempotency keys in the
// usual way: it repeats its first response for a key, also a decline, and rejects that key with another body.
//
// It charges before it responds. By not responding, it stops a worker at a known place, so the services need no hooks
// for tests.
type bank struct {
	mu      sync.Mutex
	trouble trouble
	traps   map[string]chan struct{}
	calls   map[string][]int    // by payment: the instance of each call
	first   map[string]decision // by key
	charges map[payment]int
	reused  []string // keys that it has rejected
}

// trouble is what is wrong with the bank.
type trouble struct {
	delay    time.Duration // of each response
	down     bool          // it responds 503, and does nothing
	declined string        // the id of a payment that it declines under any new key
	broken   string        // the id of a payment that it charges, but answers with 500
}

type decision struct {
	body   string
	status int
}

func newBank() *bank {
	return &bank{
		traps: map[string]chan struct{}{}, calls: map[string][]int{},
		first: map[string]decision{}, charges: map[payment]int{},
	}
}

func (b *bank) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	instance, err := strconv.Atoi(path.Base(r.URL.Path))
	if err != nil {
		http.NotFound(w, r)
		return
	}

	var p payment
	key := r.Header.Get("Idempotency-Key")
	body, err := io.ReadAll(r.Body) // only then does the request's context end with its connection
	if err != nil || key == "" || json.Unmarshal(body, &p) != nil {
		http.Error(w, "a call needs a key and a payment", http.StatusBadRequest)
		return
	}

	b.mu.Lock()
	b.calls[p.ID] = append(b.calls[p.ID], instance)
	status := b.decide(key, string(body), p)
	delay := bankTime + b.trouble.delay
	released := b.traps[p.ID]
	delete(b.traps, p.ID)
	b.mu.Unlock()

	if released != nil {
		select {
		case <-released:
		case <-r.Context().Done():
		}
	}

	time.Sleep(delay)
	w.WriteHeader(status)
}

// decide charges or declines if the key is new, and returns the response's status. The caller holds the lock.
func (b *bank) decide(key, body string, p payment) int {
	if b.trouble.down {
		return http.StatusServiceUnavailable
	}

	first, known := b.first[key]
	switch {
	case known && first.body != body:
		b.reused = append(b.reused, key)
		return http.StatusUnprocessableEntity
	case known:
	case p.ID == b.trouble.declined:
		b.first[key] = decision{body, http.StatusPaymentRequired}
	default:
		b.first[key] = decision{body, http.StatusOK}
		b.charges[p]++
	}

	if p.ID == b.trouble.broken {
		return http.StatusInternalServerError
	}
	return b.first[key].status
}

// trap makes the first call for the payment wait for release.
func (b *bank) trap(p payment) (release func()) {
	b.mu.Lock()
	defer b.mu.Unlock()

	released := make(chan struct{})
	b.traps[p.ID] = released
	return func() { close(released) }
}

// suffer replaces the bank's trouble.
func (b *bank) suffer(t trouble) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.trouble = t
}

// callers returns the instance of each call for the payment, in their order.
func (b *bank) callers(p payment) []int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.calls[p.ID])
}

// calledForAny reports whether a worker has called for one of the payments.
func (b *bank) calledForAny(payments ...payment) bool {
	return slices.ContainsFunc(payments, func(p payment) bool { return len(b.callers(p)) > 0 })
}

// verdict is nil if each payment that is owed is charged once, and nothing else is.
func (b *bank) verdict(owed []payment) error {
	b.mu.Lock()
	defer b.mu.Unlock()

	found := compare(owed, b.charges, errUncharged, errChargedTwice, errChargedUnowed)
	if len(b.reused) > 0 {
		found[errKeyReused] = b.reused
	}
	return found.err()
}
