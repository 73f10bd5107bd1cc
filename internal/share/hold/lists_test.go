package hold

import (
	"context"
	"log/slog"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/clock"
	"sekali/internal/share/grouphold"
)

// The last run has died between a group's first commit and the change of its list, and the coordinator loads slowly.
func TestNothingGoesBeforeTheListsAreChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		settings := map[string]string{grouphold.EnableSetting: "true", grouphold.TopicsSetting: "old"}
		code := kerr.CoordinatorLoadInProgress
		lists := NewLists(ListConfig{
			Clock: clock.Real(), Log: slog.New(slog.DiscardHandler),
			Groups: func() map[string]grouphold.Hold { return map[string]grouphold.Hold{"g": grouphold.Of(settings)} },
			Reads:  func(_ string, done func([]string, *kerr.Error)) { done([]string{"new"}, code) },
			Edit: func(_ context.Context, _ []string, edit func(string, map[string]string)) error {
				edit("g", settings)
				return nil
			},
		})
		k := New(clock.Real(), func() (map[[16]byte][]string, bool) { return nil, true }, lists)

		time.Sleep(silenceMax + time.Second)
		lists.update(t.Context())
		found := k.Findings()
		if got := k.Permit(topic, 0, []int64{10}); got != 0 || len(found) != 1 || !strings.Contains(found[0].Text, `"g"`) {
			t.Errorf("offsets below %d may go, and the findings are %v", got, found)
		}

		code = nil
		lists.update(t.Context())
		if got := settings[grouphold.TopicsSetting]; got != "new,old" {
			t.Errorf("the list is %q", got)
		}
		if got := k.Permit(topic, 0, []int64{10}); got != math.MaxInt64 || len(k.Findings()) > 0 {
			t.Errorf("another topic is held at %d, and the findings are %v", got, k.Findings())
		}
	})
}

func TestACompleteListWaitsForNoOtherGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hold := grouphold.Of(map[string]string{grouphold.EnableSetting: "true", grouphold.TopicsSetting: "jobs"})
		reads := map[string][]string{"complete": {"jobs"}, "stuck": {"jobs", "new"}}
		lists := NewLists(ListConfig{
			Clock: clock.Real(), Log: slog.New(slog.DiscardHandler),
			Groups: func() map[string]grouphold.Hold { return map[string]grouphold.Hold{"complete": hold, "stuck": hold} },
			Reads:  func(group string, done func([]string, *kerr.Error)) { done(reads[group], nil) },
			Edit: func(ctx context.Context, _ []string, _ func(string, map[string]string)) error {
				<-ctx.Done()
				return ctx.Err()
			},
		})

		stuck := make(chan bool)
		go func() { stuck <- lists.Complete("stuck") }()
		synctest.Wait()

		began := time.Now()
		if !lists.Complete("complete") || time.Since(began) > 0 {
			t.Errorf("the complete list failed, or took %v", time.Since(began))
		}
		if <-stuck {
			t.Error("a list that was not stored counts as complete")
		}
	})
}

func TestManySegmentsWithoutRecordsAreAFinding(t *testing.T) {
	for want, expired := range [][]int64{{10}, {10, 20}} {
		k := New(clock.Real(), nil, nil)
		h := held{readers: []string{"g"}}
		s := &standing{answered: true, at: k.clk.Mono(), start: 9, gap: gap{from: 9, to: 20}}
		k.partitions[h.Key] = &partition{expired: expired, readers: map[string]*standing{"g": s}}

		found := k.look(Leader{Cause: func(string, string, [16]byte) Cause { return OfGroup }}, h)
		if len(found) != want {
			t.Errorf("segments up to %v have the findings %v", expired, found)
		}
		if len(found) > 0 && !strings.Contains(found[0].Help, "--to-offset 20") {
			t.Errorf("the advice does not move the group: %s", found[0].Help)
		}
	}
}

func TestACommitDuringALeaveWaitsForItsTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		settings := map[string]string{grouphold.EnableSetting: "true", grouphold.TopicsSetting: "jobs"}
		var reads []string
		release := make(chan struct{})
		lists := NewLists(ListConfig{
			Clock: clock.Real(), Log: slog.New(slog.DiscardHandler),
			Groups: func() map[string]grouphold.Hold { return map[string]grouphold.Hold{"g": grouphold.Of(settings)} },
			Reads:  func(_ string, done func([]string, *kerr.Error)) { done(reads, nil) },
			Edit: func(_ context.Context, _ []string, edit func(string, map[string]string)) error {
				<-release
				edit("g", settings)
				return nil
			},
		})

		go lists.Leave(t.Context(), "g", func(string) bool { return true })
		synctest.Wait()

		reads = []string{"jobs"}
		if _, lasts := lists.Lasting("g"); lasts {
			t.Error("the list counts although it is about to lose the topic")
		}
		if _, lasts := lists.Lasting("other"); !lasts {
			t.Error("another group waits")
		}

		completed := make(chan bool)
		go func() { completed <- lists.Complete("g") }()
		synctest.Wait()
		close(release)
		if !<-completed || !lists.Of("g").Has("jobs") {
			t.Errorf("the settings are %v", settings)
		}
	})
}
