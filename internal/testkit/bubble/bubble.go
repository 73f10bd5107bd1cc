// Package bubble runs tests with brokers on the simulated clock of testing/synctest.
package bubble

import (
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/testkit/rawclient"
)

// Run runs a test beside others, in a bubble. Time passes only while all of its goroutines wait, so a wait costs no
// real time, and the machine's load trips no timer.
//
// The test may call neither t.Run nor t.Parallel. It hangs if it needs time to pass while a goroutine spins, or waits
// for a mutex or a socket.
func Run(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		// A bubble begins in 2000, when the records of rawclient would lie in the future.
		time.Sleep(time.Until(time.UnixMilli(rawclient.Time)) + time.Second)

		// Time stops after the last cleanup, and a goroutine that is still in a backoff could then never end.
		t.Cleanup(func() { time.Sleep(time.Minute) })

		test(t)
	})
}

// Subtest is t.Run for a subtest that needs a bubble.
func Subtest(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Run(t, test) })
}
