package group

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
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

// pagedWorld has finished offset 1, and its journal ends with a first page and the state that uses it.
func pagedWorld(t *testing.T) *queueWorld {
	w := newQueueWorld(t)
	w.m.Queues().Hook(func(h *queues.Hooks) { h.Delays = func() bool { return true } })
	w.set.Backoff, w.part.Stable, w.part.High = time.Hour, 300, 300
	w.take(300, "0-299:1")
	w.ack(share.Accept, "1:1").want(t, "accept", nil)
	w.releaseEven(0, 126)
	w.releaseEven(298, 298)
	return w
}

func (w *queueWorld) releaseEven(first, last int) {
	for at := first; at <= last; at += 2 {
		w.ack(share.Release, fmt.Sprint(at, ":1"))
	}
}

// The page of an interrupted write must not pass for a later one that came and went while the disk was full.
func TestQueueLeftoverPageNeverCounts(t *testing.T) {
	w := pagedWorld(t)
	w.j.logged = w.j.logged[:len(w.j.logged)-1]
	w.failover()
	w.j.fail = syscall.ENOSPC
	w.releaseEven(128, 258)
	w.m.Queues().Tend(func(share.TP) int64 { return 129 })
	w.j.fail = nil
	w.ack(share.Accept, "299:1").want(t, "accept", nil)
	var replay share.Replay
	for _, r := range w.j.logged {
		if err := replay.Add(r.Record.Key, r.Record.Value); err != nil || len(replay.Groups()[0].Lost) > 0 {
			t.Fatalf("a crash behind offset %d loses the state: %v", r.Offset, err)
		}
	}
	if pages, p := replay.Groups()[0].Pages, replay.Queues()[0].Partitions[0]; len(pages) != 1 || p.Delayed != 65 {
		t.Errorf("%d pages for %+v", len(pages), p)
	}
}

func TestQueueLeftoverPageBesideOthers(t *testing.T) {
	w := pagedWorld(t)
	w.releaseEven(128, 256)
	w.j.logged = w.j.logged[:len(w.j.logged)-1]
	for range 2 {
		w.failover()
		w.advance(time.Second)
		if p := w.progress(); p.Delayed != 129 {
			t.Fatalf("%+v", p)
		}
	}
}

func TestQueueReportsALostPage(t *testing.T) {
	w := pagedWorld(t)
	w.j.logged = slices.Delete(w.j.logged, len(w.j.logged)-2, len(w.j.logged)-1)
	w.failover()
	w.take(2, "0-1:1")
	if !strings.Contains(w.log.String(), "finished records too") {
		t.Errorf("logged: %s", &w.log)
	}
}
