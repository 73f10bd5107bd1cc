package coord

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// However often the abort of a transaction fails, that is reported once; the id's next transaction is reported again.
func TestFailedAbortByTimeoutIsReportedOnce(t *testing.T) {
	var reported, want []string
	r := newRig(t, func(c *Config) {
		c.Events.TimeoutFailed = func(id string, code *kerr.Error) { reported = append(reported, id+" "+code.Message) }
	})
	for range 2 {
		r.add("x", r.fresh("x"), 2, tp("a", 0))
		r.j.refuse = slices.Repeat([]error{errors.New("no space left on device")}, 1000)
		r.tick(90 * time.Second)
		want = append(want, "x COORDINATOR_NOT_AVAILABLE")
		if state := r.state("x").state; state != Ongoing || !slices.Equal(reported, want) {
			t.Fatalf("with a full disk: %v, reported %q, want %q", state, reported, want)
		}
		r.j.refuse = nil
		r.tick(2 * retryMost)
		if state := r.state("x").state; state != CompleteAbort {
			t.Fatalf("with free space again: %v, want CompleteAbort", state)
		}
	}
}
