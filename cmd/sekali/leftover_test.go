package main

import (
	"testing"
	"time"
)

// mustEnd fails a test that leaves its daemon running. Such a daemon writes to the test's directory while that is
// removed, and takes the signals of later tests.
func mustEnd(t *testing.T, ended <-chan struct{}) {
	t.Cleanup(func() {
		select {
		case <-ended:
		case <-time.After(time.Minute):
			t.Error("the test has not stopped its daemon")
		}
	})
}
