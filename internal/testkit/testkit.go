// Package testkit and the packages below it hold what the tests of several packages share.
package testkit

import (
	"testing"
	"time"

	"sekali/internal/clock"
)

// Eventually polls for what other goroutines bring about, and fails the test after at least a minute of real time.
func Eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	const pause = 2 * time.Millisecond
	for left := time.Minute; !holds(); left -= pause {
		if left <= 0 {
			t.Fatal("never happened: " + what)
		}
		clock.Sleep(clock.Real(), pause)
	}
}
