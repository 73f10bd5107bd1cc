//go:build linux

package main

import (
	"testing"
	"time"
)

func TestTheTighterLimitDecides(t *testing.T) {
	t.Parallel()
	const savedUp = 25 * time.Millisecond
	for name, c := range map[string]struct {
		requests, bytes int
		want            time.Duration
	}{
		"latency":        {1, 4096, 0},
		"operations":     {500, 4096, time.Second - savedUp},
		"bytes":          {400, 250_000, time.Second - savedUp},
		"large requests": {250, operationBytes + 1, time.Second - savedUp},
	} {
		l := limits{megabytes: 100, operations: 500, latency: time.Millisecond}
		var end time.Duration
		for range c.requests {
			end = l.complete(time.Hour, c.bytes)
		}
		if got := end - time.Hour - l.latency; got != c.want {
			t.Errorf("%s: the last request waits %v, want %v", name, got, c.want)
		}
	}
}
