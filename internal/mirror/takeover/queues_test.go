package takeover

import (
	"strings"
	"testing"

	"sekali/internal/mirror/cut"
	"sekali/internal/mirror/source"
	"sekali/internal/share"
)

func TestASwitchNeedsProofOfAQueuesProgress(t *testing.T) {
	at := share.Span{First: 7, Last: 7}
	lettered := &share.Progress{Start: 4, Done: []share.Span{at},
		Waiting: []share.Waiting{{Span: at, Due: share.Lettered}}}
	for _, c := range []struct {
		start, lag int64
		copied     *share.Progress
		want       string
	}{
		{4, 6, &share.Progress{Start: 4}, ""},
		{4, 5, &share.Progress{Start: 4}, "has finished"},
		{4, -1, &share.Progress{Start: 4}, "may have finished"},
		{9, -1, &share.Progress{Start: 9}, ""},
		{10, -1, &share.Progress{Start: 10}, ""},
		{5, 5, &share.Progress{Start: 4}, "acknowledges"},
		{4, 5, lettered, ""},
		{4, 6, lettered, "has redriven"},
		{-1, -1, nil, "is not copied"},
	} {
		got := differs(cut.Partition{}, source.QueuePosition{Start: c.start, Lag: c.lag}, c.copied, source.Bounds{End: 10})
		if !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("start %d, lag %d: %q, want %q", c.start, c.lag, got, c.want)
		}
	}
}
