package store

import (
	"strings"
	"sync/atomic"
	"testing"

	"sekali/internal/clock"
	"sekali/internal/vfs"
)

// TestChoresOverlap (case H3): logs do not wait for each other's flushes to write their snapshots, in a tick or at a
// stop.
func TestChoresOverlap(t *testing.T) {
	fs := vfs.Inject(vfs.NewMem())
	n := mustStart(t, fs, func(c *Config) { c.Clock = clock.Real() })
	n.create(t, "t", choresAtOnce, map[string]string{"internal.segment.bytes": "4096", "retention.ms": "-1"})
	for p := range int32(choresAtOnce) {
		for seq := range int32(2) {
			if _, err := putDurable(log(t, n, "t", p), oneBatch(1, seq, strings.Repeat("x", 3000))); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, chore := range []func(){n.s.Tick, func() { _ = n.close() }} {
		var flushing atomic.Int32
		release, done := make(chan struct{}), make(chan struct{})
		fs.Add(vfs.Rule{Op: "datasync", Match: "0*.snapshot.tmp", Do: func() { flushing.Add(1); <-release }})
		go func() { chore(); close(done) }()
		waitFor(t, func() bool { return flushing.Load() == choresAtOnce })
		close(release)
		<-done
	}
}
