package notice

import (
	"fmt"
	"testing"
	"time"

	"sekali/internal/metrics/telemetry"
)

func TestTakeoversCountOnlyIfTheyDisrupt(t *testing.T) {
	for _, c := range []struct {
		name       string
		pause      time.Duration
		afterAbort bool
		fenced     int // requests of the former holder
		want       int64
	}{
		{"at every checkpoint", time.Second, false, 0, 0},
		{"two instances", time.Second, false, 3, 20},
		{"two instances within transactions", time.Second, true, 3, 20},
		{"a crash loop with a backoff", 5 * time.Minute, true, 0, 20},
		{"a crash now and then", takeoverPause + time.Second, true, 0, 0},
	} {
		b, clk, _ := newBoard()
		for range 20 {
			clk.Advance(c.pause)
			b.NoteTakeover("billing", telemetry.Client{ID: "worker"}, c.afterAbort)
			for range c.fenced {
				b.NoteFenced("billing")
			}

			// Ids that come and go do not push it out.
			for i := range 2 * len(b.takeovers.slots) {
				if c.want > 0 {
					b.NoteTakeover(fmt.Sprint("sink-", i), telemetry.Client{}, false)
				}
			}
		}

		var got int64
		for _, n := range b.List() {
			got += n.Count
		}
		if got != c.want {
			t.Errorf("%s: %d takeovers in notices, want %d", c.name, got, c.want)
		}
	}
}

func TestAFewTakeoversAreNotLogged(t *testing.T) {
	b, _, logged := newBoard()
	takeOver := func(host int) {
		b.NoteTakeover("billing", telemetry.Client{ID: "worker", Host: fmt.Sprint("10.0.0.", host)}, true)
	}

	for host := range takeoversLeast - 1 {
		takeOver(host)
	}
	wantLogged(t, logged, "\n", 0)

	takeOver(9)
	wantLogged(t, logged, `level=WARN msg="a transactional id is taken over again and again" client=worker `+
		`host=10.0.0.9 transactional_id=billing detail="taken from the client worker at 10.0.0.3, whose last `+
		`transaction was aborted" takeovers=5`, 1)
}
