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
type steadyLog struct{ start, local time.Duration }

func listed(offset int64) (kadm.ListedOffsets, error) {
	if offset < 0 {
		return kadm.ListedOffsets{"t": {0: {Offset: -1, Err: kerr.LeaderNotAvailable}}}, nil
	}
	return kadm.ListedOffsets{"t": {0: {Offset: offset}}}, nil
}

func (l steadyLog) ListLocalLogStartOffsets(context.Context, ...string) (kadm.ListedOffsets, error) {
	return listed(l.local.Milliseconds())
}

func (l steadyLog) ListOffsetsAfterMilli(_ context.Context, ms int64, _ ...string) (kadm.ListedOffsets, error) {
	return listed(max(ms, l.start.Milliseconds()))
}

func TestAWindowThatWouldLeaveOutRecordsIsRejected(t *testing.T) {
	const window = "sekali.dedup.window.ms"
	now := time.Unix(0, 0).Add(10 * time.Hour)
	tiered, trimmed := steadyLog{local: 8 * time.Hour}, steadyLog{8 * time.Hour, 8 * time.Hour}

	for _, c := range []struct {
		log     steadyLog
		was, is string
		oldNode bool
		want    string
	}{
		{steadyLog{local: -time.Hour}, "0", "3h", false, "cannot tell"},
		{tiered, "0", "3h", false, "only in the bucket"},
		{tiered, "1h", "3h", false, "only in the bucket"},
		{tiered, "1h", "2h", false, "<nil>"},
		{tiered, "4h", "3h", true, "<nil>"},
		{trimmed, "0", "3h", false, "<nil>"},
		{trimmed, "0", "1h", true, "Finish the upgrade"},
		{trimmed, "0", "1m", true, "<nil>"},
		{trimmed, "1m", "2m", true, "Finish the upgrade"},
		{trimmed, "2h", "3h", true, "<nil>"},
	} {
		w := Change{Values: map[string]*string{window: &c.is}}.Window([]kadm.Config{
			{Key: window, Value: &c.was}, {Key: "remote.storage.enable", Value: new("true")}})
		if err := w.Gap(t.Context(), c.log, "t", now, c.oldNode); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
