// Package names looks up the hosts of other nodes, and spares the name server while one of them does not resolve.
package names

import (
	"context"
	"net"
	"sync"
	"time"

	"sekali/internal/clock"
)

const (
	// A failure is remembered for a time that doubles from pauseMin to pauseMax.
	pauseMin, pauseMax = 50 * time.Millisecond, 2 * time.Second
	// failuresMax is well above the number of nodes.
	failuresMax = 256
)

// Resolver remembers failures only, so a name that moves is followed at once. Any goroutine may use it.
type Resolver struct {
	clock  clock.Clock
	lookup func(ctx context.Context, host string) ([]net.IPAddr, error)

	mu       sync.Mutex
	failures map[string]failure
}

type failure struct {
	err          error
	pause, until time.Duration
}

// New uses the system's resolver.
func New(clk clock.Clock) *Resolver {
	return &Resolver{clock: clk, lookup: net.DefaultResolver.LookupIPAddr, failures: map[string]failure{}}
}

// Lookup returns the addresses of a name or an IP address, or a *net.DNSError.
func (r *Resolver) Lookup(ctx context.Context, host string) ([]net.IPAddr, error) {
	r.mu.Lock()
	last := r.failures[host]
	r.mu.Unlock()
	if last.err != nil && r.clock.Mono() < last.until {
		return nil, last.err
	}

	ips, err := r.lookup(ctx, host)

	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		delete(r.failures, host)
	} else if ctx.Err() == nil { // another caller may be more patient
		if len(r.failures) >= failuresMax {
			clear(r.failures)
		}
		pause := min(max(2*last.pause, pauseMin), pauseMax)
		r.failures[host] = failure{err, pause, r.clock.Mono() + pause}
	}
	return ips, err
}

// Failing reports whether the latest lookup of a host has failed. It does not block.
func (r *Resolver) Failing(host string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failures[host].err != nil
}
