package actor

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/check"
)

// A function posted from another runs after it, and the hook after each, before the outer Post returns.
func TestInlineOrder(t *testing.T) {
	var got []string
	note := func(s string) func() { return func() { got = append(got, s) } }
	q := NewQueue(Options{Inline: true, AfterStep: note("hook")})
	q.Post(func() {
		q.Post(note("b"))
		q.Call(note("c"), 1)
		note("a")()
	})
	if want := []string{"a", "hook", "b", "hook", "c", "hook"}; !slices.Equal(got, want) {
		t.Errorf("ran %v, want %v", got, want)
	}
}

// A caller runs an idle queue for its passes only; the goroutine does the rest. The bubble fails if Run does not end.
func TestCallerIsNotKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const passes, all = 5, 100
		steps, free := 0, make(chan struct{})
		q := NewQueue(Options{Finished: func() bool { return steps == all }})
		go q.Run()
		var step func()
		step = func() {
			if steps == passes {
				<-free
			}
			if steps++; steps < all {
				q.Post(step)
			}
		}
		q.Call(step, passes)
		synctest.Wait()
		if steps != passes {
			t.Errorf("the caller ran %d steps, want %d", steps, passes)
		}
		close(free)
		synctest.Wait()
		if accepted := q.Post(step); steps != all || accepted {
			t.Errorf("%d steps, want %d; a post after the end was accepted: %v", steps, all, accepted)
		}
	})
}

func TestStopRunsWhatIsQueued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, ran := NewQueue(Options{}), 0
		go q.Run()
		q.Call(func() {
			q.Post(func() { ran++ })
			q.Stop()
			if q.Post(func() { ran++ }) || q.Len() != 1 {
				t.Error("a post after Stop was accepted")
			}
		}, 5)
		if ran != 1 {
			t.Errorf("%d functions ran after Stop, want 1", ran)
		}
	})
}

// A connection catches panics and goes on, but not broken invariants: a panic in a step must end the process.
func TestPanicInACallIsAViolation(t *testing.T) {
	defer func() {
		if v, ok := recover().(*check.Violation); !ok {
			t.Errorf("recovered %v", v)
		}
	}()
	NewQueue(Options{}).Call(func() { panic("step") }, 1)
}

func TestQueueDoesNotAllocate(t *testing.T) {
	for _, inline := range []bool{false, true} {
		q := NewQueue(Options{Inline: inline, AfterStep: func() {}})
		if n := testing.AllocsPerRun(100, func() { q.Call(func() {}, 2) }); n != 0 {
			t.Errorf("inline %v: %v allocations a call", inline, n)
		}
	}
}

func TestTimers(t *testing.T) {
	var ts Timers
	var got []int
	var armed []*Timer
	for i, at := range []time.Duration{3, 0, 2, 2, 1, 9} {
		armed = append(armed, ts.At(at, func() { got = append(got, i) }))
	}
	ts.Stop(armed[4])
	ts.Stop(armed[4])
	ts.Stop(nil)
	if !ts.Due(0) || !armed[0].FiresBy(3) || armed[0].FiresBy(2) || armed[4].FiresBy(3) {
		t.Error("Due or FiresBy is wrong before anything fired")
	}
	for ts.Due(3) {
		ts.FireNext(3)
	}
	if want := []int{1, 2, 3, 0}; !slices.Equal(got, want) || ts.FireNext(8) || ts.Len() != 1 {
		t.Errorf("fired %v, want %v; %d left", got, want, ts.Len())
	}
	ts.Clear()
	if ts.Due(9) || armed[5].FiresBy(9) {
		t.Error("a timer is armed after Clear")
	}
}
