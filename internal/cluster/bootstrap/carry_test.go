package bootstrap

import (
	"maps"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/receipts"
	"sekali/meta"
)

func emptyNotes() *receipts.Book { return (*receipts.Book)(nil).Clone() }

func TestWaitIsCarriedOnlyOverAPromptRestart(t *testing.T) {
	for name, c := range map[string]struct {
		stopped time.Duration
		missing []int32
		want    time.Duration
	}{
		"prompt":                  {10 * time.Second, []int32{3}, 40 * time.Second},
		"after a long stop":       {61 * time.Second, []int32{3}, 0},
		"the clock has gone back": {-time.Second, []int32{3}, 0},
		"for another node":        {time.Second, []int32{2}, 0},
		"for one more node":       {time.Second, []int32{2, 3}, 0},
	} {
		notes, clk := emptyNotes(), clock.NewSim(1_700_000_000_000)
		newCarriedWait(notes, clk).note([]int32{3}, 40*time.Second)
		clk.SetWall(clk.Wall() + c.stopped.Milliseconds())

		if got := newCarriedWait(notes, clk).earlier(c.missing); got != c.want {
			t.Errorf("%s: %v is carried, want %v", name, got, c.want)
		}
	}
}

func TestCarriedWaitCountsOnce(t *testing.T) {
	t.Parallel()
	all := configs(t)
	stopAll(launchAll(t, all))
	notes := emptyNotes()
	newCarriedWait(notes, clock.Real()).note([]int32{3}, time.Hour-time.Second)
	all[0].Doubted, all[0].ResumeAfter, all[0].WaitNotes = func(meta.Rev) bool { return true }, time.Hour, notes

	ps := launchAll(t, all[:2])
	ps[0].waits("going on without nodes").stop()

	if left := notes.Wait(); left != (receipts.Wait{}) {
		t.Errorf("the next start would go on with %+v", left)
	}
}

func TestAbsenceCountsFromTheFirstCall(t *testing.T) {
	const none = -1
	for name, c := range map[string]struct {
		calls, responds func(second int) bool
		want            time.Duration // in seconds
	}{
		"never there":       {never, never, 60},
		"dies at its start": {func(s int) bool { return s%5 == 3 }, never, 58},
		"arrives late":      {func(s int) bool { return s == 56 }, never, 5},
		"leaves late":       {always, func(s int) bool { return s < 55 }, 5},
		"is there":          {always, always, none},
	} {
		var a absences
		for second := 1; second <= 60; second++ {
			up := []reply{{node: 2}}
			if c.calls(second) {
				a.called(3)
			}
			if c.responds(second) {
				up = append(up, reply{node: 3})
			}
			a.observe(up, time.Duration(second)*time.Second)
		}

		want := map[int32]time.Duration{3: c.want * time.Second}
		if c.want == none {
			clear(want)
		}
		if got := a.awaited([]int32{2, 3}, time.Minute); !maps.Equal(got, want) {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
}

func never(int) bool  { return false }
func always(int) bool { return true }
