package coord

import (
	"testing"
	"time"

	"sekali/internal/base/retention"
	"sekali/internal/clock"
)

func TestIDExpiresByTheConfirmedSetting(t *testing.T) {
	expiry := time.Minute
	r := newRig(t, func(c *Config) { c.IDExpiry = func() int64 { return expiry.Milliseconds() } })
	calm := clock.NewCalm(r.clk, clock.SteadyUntil(r.clk.Wall()))
	fresh := retention.NewFreshness(calm, func() {})
	r.c.cfg.Freshness = fresh
	r.fresh("x")

	after := func(when string, d time.Duration, want int) {
		t.Helper()
		r.tick(d)
		if got := len(r.s.entries); got != want {
			t.Fatalf("%s: %d ids, want %d", when, got, want)
		}
	}
	after("without a confirmation", 2*time.Minute, 1)

	expiry = 5 * time.Minute
	fresh.Confirm(fresh.Now())
	after("under a setting that was raised after its deadline was set", 4*time.Minute, 1)

	fresh.Confirm(fresh.Now())
	after("when the raised time has passed", 3*time.Minute, 0)
}
