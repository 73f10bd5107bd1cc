package store

import (
	"testing"
	"time"

	"sekali/internal/vfs"
)

func TestTuneProducerExpiry(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), func(c *Config) { c.ProducerExpire = 5 * time.Second })
	defer mustClose(t, n)
	n.create(t, "t", 1, nil)
	l := log(t, n, "t", 0)
	if _, err := putDurable(l, oneBatch(1, 0, "a")); err != nil {
		t.Fatal(err)
	}
	n.s.Tune(CleanConfig{}, time.Hour)
	n.tick(20)
	if l.ProducerCount() != 1 {
		t.Fatal("the producer expired by the old time")
	}
	n.s.Tune(CleanConfig{}, 10*time.Second)
	n.tick(2)
	if l.ProducerCount() != 0 {
		t.Fatal("the producer did not expire by the new time")
	}
}

func TestTuneEndsALongBackoff(t *testing.T) {
	n := mustStart(t, vfs.NewMem(), func(c *Config) { c.Clean.Every = 1000 * time.Hour })
	defer mustClose(t, n)
	over := make(chan bool, 1)
	go func() { over <- n.s.backOff() }()
	time.Sleep(time.Millisecond) // the result is the same if the wait begins after the change
	n.s.Tune(CleanConfig{Every: time.Millisecond}, 0)
	for range 10_000 {
		n.clk.Advance(cleanPauseMin)
		select {
		case <-over:
			return
		case <-time.After(time.Millisecond):
		}
	}
	t.Fatal("the cleaner still waits for the old backoff")
}
