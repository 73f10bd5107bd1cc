package clock

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepUnless(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cancel := Real(), make(chan struct{})
		c.AfterFunc(3*time.Second, func() { close(cancel) })
		if !SleepUnless(c, 2*time.Second, cancel) || c.Mono() != 2*time.Second {
			t.Errorf("a sleep of 2 s ended at %v, or as cancelled", c.Mono())
		}
		if SleepUnless(c, 2*time.Second, cancel) || c.Mono() != 3*time.Second {
			t.Errorf("a sleep cancelled at 3 s ended at %v, or as complete", c.Mono())
		}
	})
}
