package names

import (
	"context"
	"net"
	"testing"
	"time"

	"sekali/internal/clock"
)

func TestOnlyFailuresAreRemembered(t *testing.T) {
	clk := clock.NewSim(0)
	r, lookups, outcome := New(clk), 0, error(&net.DNSError{IsNotFound: true})
	r.lookup = func(context.Context, string) ([]net.IPAddr, error) {
		lookups++
		return nil, outcome
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := r.Lookup(canceled, "a"); err == nil || r.Failing("a") {
		t.Fatal("a canceled lookup counts against the name")
	}
	for range 6000 {
		if _, err := r.Lookup(t.Context(), "a"); err == nil || !r.Failing("a") || r.Failing("b") {
			t.Fatal("the failure is not that name's")
		}
		clk.Advance(10 * time.Millisecond)
	}
	if lookups < 30 || lookups > 40 {
		t.Errorf("%d lookups in a minute", lookups)
	}
	clk.Advance(pauseMax)
	outcome, lookups = nil, 0
	for want := 1; want <= 2; want++ {
		if _, err := r.Lookup(t.Context(), "a"); err != nil || r.Failing("a") || lookups != want {
			t.Fatalf("after the name has returned: %v, %d lookups", err, lookups)
		}
	}
}
