package plog

import (
	"slices"
	"testing"

	"sekali/batch"
)

// Retention stops at the segment in which an open transaction begins, also after a restart, and goes on when it ends.
func TestRetentionKeepsOpenTransactions(t *testing.T) {
	for name, limit := range map[string]func(*Config){
		"size": func(c *Config) { c.RetainBytes = 0 },
		"time": func(c *Config) { c.RetainMs = 1000 },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, func(o *Options) { o.Config.SegmentBytes = 300; limit(&o.Config) })
			for i := range int32(20) {
				if i == 10 {
					r.openTransaction(5, "payment")
				}
				if _, err := r.p(1, 0, i*2, 2); err != nil {
					t.Fatal(err)
				}
			}
			r.clk.SetWall(testWall + 1e6)
			for range 2 {
				r.ticks(4)
				if o := r.log.Offsets(); o.Start == 0 || o.Start > 20 || o.Stable != 20 {
					t.Fatalf("%+v; the transaction begins at 20", o)
				}
				r.restart()
			}
			commit := batch.Marker{PID: 5, CoordEpoch: 1, Commit: true, Time: testWall}
			if _, err := r.log.AppendMarker(0, commit, false); err != nil {
				t.Fatal(err)
			}
			if err := r.sync(); err != nil {
				t.Fatal(err)
			}
			if got, err := readAll(r.log, true); err != nil || !slices.Contains(got, "20=payment") {
				t.Fatalf("after the commit: %v, %v", got, err)
			}
			r.ticks(4)
			if o := r.log.Offsets(); o.Start != o.High {
				t.Fatalf("%+v; retention did not go on", o)
			}
		})
	}
}
