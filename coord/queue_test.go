package coord

import (
	"testing"
	"testing/synctest"

	"sekali/internal/check"
	"sekali/internal/clock"
)

// idleShard is a shard with its goroutine. A test that leaves that behind fails in its bubble.
func idleShard() *shard {
	c := New(Config{}, nil, nil, nil, clock.Real())
	s := newShard(c, 0, &fakeJournal{})
	c.shards.Store(&[]*shard{s})
	return s
}

// A caller does the work of an idle shard, and comes free while there is more: the goroutine goes on in order.
func TestCallerIsNotKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := idleShard()
		steps, free := 0, make(chan struct{})
		var step func()
		step = func() {
			if steps == callerPasses {
				<-free
			}
			if steps++; steps < 100 {
				s.post(step)
			}
		}
		s.call(step)
		synctest.Wait()
		if steps != callerPasses {
			t.Errorf("%d steps", steps)
		}
		close(free)
		s.c.Close()
		if steps < callerPasses+1 {
			t.Errorf("%d steps after the caller left", steps)
		}
	})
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

// A connection catches panics and goes on, but not broken invariants: one of a shard must end the process.
func TestPanicOfABorrowedShard(t *testing.T) {
	s := &shard{c: &Coordinator{}}
	defer func() {
		if v, ok := recover().(*check.Violation); !ok {
			t.Errorf("recovered %v", v)
		}
	}()
	s.call(func() { s.entries["nil map"] = nil })
}
