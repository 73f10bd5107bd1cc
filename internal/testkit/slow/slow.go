// Package slow lets a test say that it is too slow for `make test`.
package slow

import (
	"os"
	"testing"
)

// Sweep marks a test that repeats one scenario for every crash point, damaged place, state, seed or day. `make test`
// skips it, and `make sweeps` finds it by this call, which must therefore stand in the test function itself.
//
// The switch is not -short, under which the property tests would try only a fifth of their cases.
func Sweep(t *testing.T) {
	t.Helper()
	if os.Getenv("TEST_SWEEPS") == "skip" {
		t.Skip("a sweep: make sweeps runs it")
	}
}

// Test marks another test that takes over a second, where a quicker one covers the same feature. It moves to
// `make sweeps` in the same way, but unlike a sweep it stays in `make race-part`.
func Test(t *testing.T) {
	t.Helper()
	if os.Getenv("TEST_SLOW") == "skip" {
		t.Skip("a slow test: make sweeps runs it")
	}
}
