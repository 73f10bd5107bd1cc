package confirm

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// steadyLog is a partition that has had a record in each millisecond since 1970.
type steadyLog struct {
	start time.Duration
	err   error
}

func (l steadyLog) ListOffsetsAfterMilli(_ context.Context, ms int64, _ ...string) (kadm.ListedOffsets, error) {
	return kadm.ListedOffsets{"t": {0: {Offset: max(ms, l.start.Milliseconds()), Err: l.err}}}, nil
}

func TestAWindowThatAnOldNodeWouldNotFillIsRejected(t *testing.T) {
	const window = "sekali.dedup.window.ms"
	now := time.Unix(0, 0).Add(10 * time.Hour)
	trimmed := steadyLog{start: 8 * time.Hour}

	for _, c := range []struct {
		log                   steadyLog
		was, is, tiered, want string
	}{
		{steadyLog{err: kerr.LeaderNotAvailable}, "0", "3h", "false", "cannot tell"},
		{trimmed, "4h", "3h", "true", "<nil>"},
		{trimmed, "0", "1h", "false", "Finish the upgrade"},
		{trimmed, "0", "1m", "false", "<nil>"},
		{trimmed, "0", "1m", "true", "Finish the upgrade"},
		{trimmed, "1m", "2m", "false", "Finish the upgrade"},
		{trimmed, "2h", "3h", "false", "<nil>"},
		{trimmed, "2h", "3h", "true", "<nil>"},
	} {
		w := Change{Values: map[string]*string{window: &c.is}}.Window([]kadm.Config{
			{Key: window, Value: &c.was}, {Key: "remote.storage.enable", Value: &c.tiered}})
		if err := w.Gap(t.Context(), c.log, "t", now); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
