package main

import (
	"testing"
	"time"
)

func TestStopTimeoutFollowsTheSizeUnlessGiven(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		given      *time.Duration
		partitions int
		want       time.Duration
	}{
		{nil, 100, 30 * time.Second},
		{nil, 12_000, 42 * time.Second},
		{new(30 * time.Second), 12_000, 30 * time.Second},
	} {
		if got := (&serveCmd{StopTimeout: c.given}).stopTimeout(c.partitions); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
