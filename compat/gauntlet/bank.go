package main

import (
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

// bank is what the workers call for each payment, each at the path of its instance. By not responding, it stops a
// worker at a known place, so the services need no hooks for tests.
type bank struct {
	mu       sync.Mutex
	calls    map[string][]int // by payment: the instance of each call
	traps    map[string]chan struct{}
	declined string
}

func newBank() *bank {
	return &bank{calls: map[string][]int{}, traps: map[string]chan struct{}{}}
}

func (b *bank) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	instance, err := strconv.Atoi(path.Base(r.URL.Path))
	if err != nil {
		http.NotFound(w, r)
		return
	}
	id := r.Header.Get("Idempotency-Key")
	_, _ = io.Copy(io.Discard, r.Body) // only then does the request's context end with its connection

	b.mu.Lock()
	b.calls[id] = append(b.calls[id], instance)
	released := b.traps[id]
	delete(b.traps, id)
	declined := b.declined == id
	b.mu.Unlock()

	if released != nil {
		select {
		case <-released:
		case <-r.Context().Done():
		}
	}

	time.Sleep(bankTime)
	if declined {
		w.WriteHeader(http.StatusPaymentRequired)
	}
}

// trap makes the first call for the payment wait for release.
func (b *bank) trap(p payment) (release func()) {
	b.mu.Lock()
	defer b.mu.Unlock()

	released := make(chan struct{})
	b.traps[p.ID] = released
	return func() { close(released) }
}

// decline names the one payment that the bank declines, or none.
func (b *bank) decline(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.declined = id
}

// callers returns the instance of each call for the payment, in their order.
func (b *bank) callers(p payment) []int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.calls[p.ID])
}
