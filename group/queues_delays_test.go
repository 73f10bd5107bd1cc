package group

import (
	"fmt"
	"testing"
	"time"

	"sekali/internal/share"
	"sekali/internal/share/queues"
)

// A crash may keep any prefix of a write, so each must have the pages that its state needs (Q9).
func TestQueuePagesAreWholeInEveryPrefix(t *testing.T) {
	listed := false
	w := newQueueWorld(t, func(c *Config) { c.Queues.UseDelays = func() error { listed = true; return nil } })
	w.m.Queues().Hook(func(h *queues.Hooks) { h.Delays = func() bool { return true } })
	w.set.Backoff, w.part.Stable, w.part.High = time.Hour, 300, 300
	if w.take(300, "0-299:1"); listed {
		t.Error("a queue without delays keeps 0.3.0 out")
	}
	for at := 0; at < 300; at += 2 {
		w.ack(share.Release, fmt.Sprint(at, ":1")).want(t, "release", nil)
		w.ack(share.Accept, fmt.Sprint(at+1, ":1")).want(t, "accept", nil)
	}
	w.part.LogStart = 140
	w.take(1, "")
	if p := w.progress(); p.Delayed != 80 || p.Dropped != 70 || !listed {
		t.Errorf("%+v; listed: %v", p, listed)
	}
	w.reset(300).want(t, "reset", nil)
	var replay share.Replay
	most, pages := 0, 0
	for _, r := range w.j.logged {
		if err := replay.Add(r.Record.Key, r.Record.Value); err != nil || len(replay.Groups()[0].Lost) > 0 {
			t.Fatalf("offset %d lacks a page: %v", r.Offset, err)
		}
		pages = len(replay.Groups()[0].Pages)
		most = max(most, pages)
	}
	if most != 2 || pages != 0 {
		t.Errorf("%d of %d pages are left", pages, most)
	}
}
