package coord

import (
	"testing"
	"testing/synctest"

	"sekali/internal/clock"
)

// idleShard is a shard with its goroutine. A test that leaves that behind fails in its bubble.
func idleShard() *shard {
	c := New(Config{}, nil, nil, nil, clock.Real())
	s := newShard(c, 0, &fakeJournal{})
	c.shards.Store(&[]*shard{s})
	return s
}

// Close returns although a caller, not the goroutine, ran the stop.
func TestStopRunByACaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := idleShard()
		s.call(func() {
			go s.c.Close()
			synctest.Wait()
		})
		if s.call(func() { t.Error("run behind the stop") }) {
			t.Error("taken behind the stop")
		}
	})
}
