package units

import (
	"math"
	"strings"
	"testing"
	"time"
)

func TestSettingValues(t *testing.T) {
	for _, c := range []struct {
		setting, value string
		want           int64
	}{
		{"segment.bytes", "512MiB", 512 << 20}, {"segment.bytes", " 1 gb ", 1e9}, {"segment.bytes", "1.5Gi", 3 << 29},
		{"segment.bytes", "-1", -1}, {"segment.bytes", "010", 10}, {"segment.bytes", "010KB", 10000},
		{"segment.bytes", "9223372036854775807B", math.MaxInt64},
		{"retention.ms", "7d", 604800000}, {"retention.ms", "168h", 604800000}, {"retention.ms", "P1W", 604800000},
		{"retention.ms", "7 days", 604800000}, {"retention.ms", "1h30m", 5400000}, {"retention.ms", "pt0.5s", 500},
		{"retention.ms", "365000d", 365000 * 86400000}, {"retention.ms", "+5", 5}, {"retention.ms", "010s", 10000},
		{"log.retention.hours", "7d", 168}, {"offsets.retention.minutes", "P1DT1M", 1441}, {"num.partitions", "3", 3},
	} {
		if got, err := Of(c.setting).Parse(c.value); err != nil || got != c.want {
			t.Errorf("%s=%s: got %d, %v; want %d", c.setting, c.value, got, err, c.want)
		}
	}
}

func TestRejectedValues(t *testing.T) {
	for want, cases := range map[string][]string{
		"number of bytes": {"a.bytes=1G", "a.bytes=1,5GB", "a.bytes=7d", "a.bytes=", "a.bytes=-1GB", "a.bytes=1.5"},
		"number of milliseconds": {
			"a.ms=1M", "a.ms=P1M", "a.ms=P", "a.ms=PT", "a.ms=1h30", "a.ms=-1d", "a.ms=1GB", "a.ms=1us",
			"a.ms=" + strings.Repeat("9", 100),
		},
		"whole number of hours": {"a.hours=90m"},
		"too large":             {"a.bytes=8EiB", "a.ms=9223372036854775808", "a=9223372036854775808"},
		"a whole number":        {"a=1KB"},
	} {
		for _, c := range cases {
			setting, value, _ := strings.Cut(c, "=")
			if n, err := Of(setting).Parse(value); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %d, %v; want an error with %q", c, n, err, want)
			}
		}
	}
}

func TestDuration(t *testing.T) {
	for s, want := range map[string]time.Duration{"0": 0, "1d": Day, "PT1H": time.Hour, "1.5ms": 1500 * time.Microsecond} {
		if got, err := Duration(s); err != nil || got != want {
			t.Errorf("%s: got %v, %v; want %v", s, got, err, want)
		}
	}
	for _, s := range []string{"", "5", "-1h", "1y", "365000d"} {
		if got, err := Duration(s); err == nil {
			t.Errorf("%q: got %v, want an error", s, got)
		}
	}
}

func TestPlain(t *testing.T) {
	for _, c := range [][3]string{{"retention.ms", "1s", "1000"}, {"retention.ms", "x", "x"}, {"rack", "007", "007"}} {
		if got := Plain(c[0], c[1]); got != c[2] {
			t.Errorf("%s=%s: got %q, want %q", c[0], c[1], got, c[2])
		}
	}
}
