package plog

import (
	"context"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/base/retention"
	"sekali/internal/clock"
)

func TestLimitOfSizeWaitsForAConfirmation(t *testing.T) {
	var fresh *retention.Freshness
	r := newRig(t, func(o *Options) {
		fresh = retention.NewFreshness(clock.NewCalm(o.Clock, clock.SteadyUntil(o.Clock.Wall())), func() {})
		o.Freshness, o.Config.SegmentBytes = fresh, 300
	})
	for i := range int32(20) {
		if _, err := r.p(1, 0, i*2, 2); err != nil {
			t.Fatal(err)
		}
	}
	r.ticks(4)
	limit := func(bytes int64) {
		c := r.log.config()
		c.RetainBytes = bytes
		r.log.Configure(c)
	}
	wantAll := func(when string) {
		t.Helper()
		if start := r.log.Offsets().Start; start != 0 {
			t.Fatalf("%s, the log starts at %d", when, start)
		}
	}

	fresh.Confirm(fresh.Now())
	r.clk.Advance(time.Second)
	limit(700)
	r.ticks(4)
	wantAll("without a confirmation after the verdict")

	limit(1000)
	fresh.Confirm(fresh.Now())
	r.clk.Advance(time.Second)
	r.ticks(4)
	wantAll("with a confirmation of another limit than the verdict's")

	fresh.Confirm(fresh.Now())
	r.ticks(1)
	if size := r.log.Size(); size < 1000 || size > 1300 {
		t.Errorf("%d bytes are left under a confirmed limit of 1000", size)
	}
}

func TestCompactionEndsWhenItsSettingIsTakenBack(t *testing.T) {
	for name, takeBack := range map[string]func(*Config){
		"policy":     func(c *Config) { c.Compact = false },
		"lag":        func(c *Config) { c.CompactLagMinMs = 1 << 40 },
		"tombstones": func(c *Config) { c.DeleteHorizonMs++ },
		"nothing":    func(*Config) {},
	} {
		r := newRig(t, compactedOptions, func(o *Options) { o.Config.SegmentMs = 1000 })
		b := batch.Builder{BaseTime: r.clk.Wall()}
		for range 3 {
			b.Add(batch.Record{Key: []byte("k"), Value: []byte("v")})
		}
		if _, err := r.log.Append(in(b.Done(0, -1, -1, -1))); err != nil {
			t.Fatal(err)
		}
		r.clk.Advance(time.Minute)
		r.ticks(5)

		_, err := r.log.Clean(CleanIn{Now: r.clk.Wall(), Keys: 100, Confirm: func(context.Context) bool {
			c := r.log.config()
			takeBack(&c)
			r.log.Configure(c)
			return true
		}})
		want := 3
		if name == "nothing" {
			want = 1
		}
		if got := len(r.stored()); err != nil || got != want {
			t.Errorf("%s taken back: %d records are left, want %d; %v", name, got, want, err)
		}
	}
}
