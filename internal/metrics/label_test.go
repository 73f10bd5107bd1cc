package metrics

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"sekali/internal/metrics/prom"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestOrdinaryLabelsAreUnchanged(t *testing.T) {
	for _, name := range []string{
		"", "plain", `CORP\xavier "a" #1`, "größe 注文\u3000b", "a\u200cb", "\ufffd", strings.Repeat("x", labelTextMax),
	} {
		if got := labelText(name); got != name {
			t.Errorf("%q became %q", name, got)
		}
	}
}

func TestOddLabelsArePrintableAndDistinct(t *testing.T) {
	long := "x" + strings.Repeat("ä", 200)
	seen := map[string]bool{`bad\xff\xfe`: true, long[:labelTextMax-1]: true}
	for name, prefix := range map[string]string{
		"bad\xff\xfe":               `bad\xff\xfe#`,
		"bad\xff\xfd":               `bad\xff\xfd#`,
		"bad\\xff\xfe":              `bad\xff\xfe#`,
		"\x1b[2J\a\n\x00\x7f":       `\x1b[2J\a\n\x00\x7f#`,
		"a\u202eb\u009b":            `a\u202eb\u009b#`,
		long + "1":                  long[:239] + "#",
		long + "2":                  long[:239] + "#",
		strings.Repeat("\xff", 999): strings.Repeat(`\xff`, 59) + "#",
	} {
		got := labelText(name)
		if !strings.HasPrefix(got, prefix) || len(got) != len(prefix)+16 || !utf8.ValidString(got) || seen[got] {
			t.Errorf("%.20q became %q, want a new label of %q and a hash", name, got, prefix)
		}
		seen[got] = true
	}
}

func TestFailedAbortWarnsWithABoundedID(t *testing.T) {
	var said [][]any
	e := New(prom.New(), "", "").TxnEvents(slog.Default(), func(_ string, args ...any) { said = append(said, args) })
	e.TimeoutFailed("payments-1", kerr.NotCoordinator)
	e.TimeoutFailed(strings.Repeat("x", 30_000), kerr.NotCoordinator)
	want := []any{"transactional_id", "payments-1", "err", "NOT_COORDINATOR"}
	if len(said) != 2 || !slices.Equal(said[0][:4], want) || len(said[1][1].(string)) > labelTextMax {
		t.Errorf("warned %.300v", said)
	}
}
