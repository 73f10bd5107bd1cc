package broker

import (
	"fmt"
	"strings"
	"testing"

	"sekali/internal/front"
)

func TestAWindowOverRecordsInTheBucketIsRejected(t *testing.T) {
	t.Parallel()
	p, _ := startTiered(t, nil)
	ensure := func(name, value string) error {
		return p.Front().As(front.Owner).EnsureTopic(t.Context(), "t", 1, map[string]string{name: value})
	}
	wantRejected := func(name, value string) {
		t.Helper()
		if err := ensure(name, value); !strings.Contains(fmt.Sprint(err), "only in the bucket") {
			t.Errorf("%s=%s: %v", name, value, err)
		}
	}

	const window = "sekali.dedup.window.ms"
	wantRejected(window, "2h")

	p.alter(window, "2h")
	wantRejected(window, "3h")
	wantRejected("sekali.dedup.header", "id")

	for _, harmless := range []string{"2h", "1h", "0"} {
		frontWant(t, "a window of "+harmless, ensure(window, harmless), nil)
	}
}
