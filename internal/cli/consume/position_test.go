package consume

import (
	"strings"
	"testing"
	"time"
)

func TestParsePosition(t *testing.T) {
	const day = 1_769_817_600_000 // 2026-01-31
	now := time.UnixMilli(day)
	for text, want := range map[string]Position{
		"start": {}, "Earliest": {}, "beginning": {}, "latest": {kind: atEnd}, "7": {atOffset, 7}, "-2": {atLast, 2},
		"@12": {atTime, 12}, "@-1": {atTime, -1}, "2026-01-31": {atTime, day}, "@2026-01-31": {atTime, day},
		"2026-01-31 00:01": {atTime, day + 60_000}, "2026-01-31T01:00:00.5+01:00": {atTime, day + 500},
		"-1h": {atTime, day - 3_600_000}, "@-1d": {atTime, day - 86_400_000},
	} {
		if got, err := ParsePosition(text, now); err != nil || got != want {
			t.Errorf("%s: %+v, %v; want %+v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "-", "@", "1h", "--1", "31/01/2026", "2026-02-30", "99999999999999999999"} {
		if got, err := ParsePosition(text, now); err == nil {
			t.Errorf("%q was read as %+v", text, got)
		}
	}
}

func TestSecondsForMillisecondsGetAWarning(t *testing.T) {
	if got := (Position{atTime, 1_769_817_600}).Warning(); !strings.HasSuffix(got,
		"is 1970-01-21; for 2026-01-31T00:00:00Z write @1769817600000") {
		t.Error(got)
	}
	for _, p := range []Position{{atTime, 0}, {atTime, 1_769_817_600_000}, {atOffset, 1_769_817_600}} {
		if got := p.Warning(); got != "" {
			t.Errorf("%+v: %s", p, got)
		}
	}
}
