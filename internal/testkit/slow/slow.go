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
