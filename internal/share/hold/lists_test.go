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
