package broker

import (
	"slices"
	"testing"
	"time"

	"sekali/internal/clock"
	corenode "sekali/internal/node"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"
)

// TestLossBetweenFlushesIsTold: with durability=written the logs are flushed once a second, and a power cut before that
// takes what was acknowledged since. The next start says how much.
func TestLossBetweenFlushesIsTold(t *testing.T) {
	clk := clock.NewSim(rawclient.Time)
	var lines logLines
	written := func(c *Config) { c.Store.Written, c.Clock, c.Log = true, clk, lines.logger() }
	n := startNode(t, written)
	// A note can be read a moment before it is durable. That of t is, once the next one can be read.
	now := corenode.NoteEvery
	n.topic("t", 1, nil)
	n.topic("next", 1, nil)
	for _, topic := range []string{"t", "next"} {
		put(t, n.node.dial(), topic, 4, 10)
		noted := func() bool {
			highs, err := store.ReadOffsets(n.fs, "/data", store.HighFile)
			return err == nil && highs[store.Place{Topic: topic}] == 4
		}
		for ; now < corenode.TickEvery && !noted(); now += corenode.NoteEvery {
			clk.Advance(corenode.NoteEvery)
			for i := 0; i < 200 && !noted(); i++ { // the notes are made by a goroutine of the server's
				time.Sleep(time.Millisecond)
			}
		}
	}
	after := n.fs.Crash(vfs.CrashPlan{})
	n.abandon()
	startNodeOn(t, after, written)
	got := slices.DeleteFunc(lines.with("msg", "data loss"), func(l map[string]any) bool { return l["topic"] == "next" })
	if len(got) != 1 || got[0]["records"] != 4.0 || got[0]["topic"] != "t" {
		t.Errorf("told at the start after the power cut: %v, want 4 records of t", got)
	}
}
