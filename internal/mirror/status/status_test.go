package status

import (
	"testing"
	"time"

	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/owner"
	"sekali/internal/mirror/retry"
	"sekali/internal/mirror/target"
)

func TestOldCutAndUnfinishedTakeoverAreProblems(t *testing.T) {
	for _, c := range []struct {
		age      time.Duration
		step     journal.Step
		phase    string
		problems int
	}{
		{0, journal.NotBegun, Following, 0}, {time.Minute, journal.NotBegun, Following, 1},
		{0, journal.Sealed, Promoting, 1}, {time.Hour, journal.Done, Promoted, 0},
	} {
		s := journal.State{Cut: &journal.Cut{Time: time.Now().Add(-c.age)}, Promotion: journal.Promotion{Step: c.step}}
		if st := Of("dr", &s, nil); st.Phase != c.phase || len(st.Problems) != c.problems {
			t.Errorf("%+v: %+v", c, st)
		}
	}
}

func TestASilentMirrorShowsNoRate(t *testing.T) {
	for age, want := range map[time.Duration]float64{0: 7, time.Minute: 0} {
		s := journal.State{Time: time.Now().Add(-age), Progress: journal.Progress{BytesPerSecond: 7}}
		if st := Of("dr", &s, nil); st.BytesPerSecond != want || (st.Obstacle != "") != (want == 0) {
			t.Errorf("after %v: %+v", age, st)
		}
	}
}

func TestOnlyALastingRiskEndsAWait(t *testing.T) {
	const rejected = "rejected" + owner.AdviseAnew
	for _, c := range []struct {
		state  journal.State
		passes bool
	}{
		{journal.State{Uncovered: []string{"there"}}, true},
		{journal.State{Topics: []journal.Topic{{Name: "gone"}}}, true},
		{journal.State{Topics: []journal.Topic{{Name: "gone", Failed: rejected}}}, true},
		{journal.State{Topics: []journal.Topic{{Name: "there", Failed: rejected}}}, false},
		{journal.State{Topics: []journal.Topic{{Name: "gone", Failed: "the target cannot create it"}}}, false},
	} {
		c.state.Cut = new(journal.Cut)
		err := uncopied("dr", &c.state, map[string]target.Topic{"there": {}})
		if err == nil || retry.Temporary(err) != c.passes {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
