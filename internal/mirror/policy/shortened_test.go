package policy

import (
	"fmt"
	"testing"
	"time"
)

func TestShortenings(t *testing.T) {
	for _, c := range []struct {
		setting string
		values  []string // that the mirror sees, an hour apart
		want    string
	}{
		{"retention.ms", []string{"-1", "1000"}, "[-1]"},
		{"retention.ms", []string{"9000", "1000", "10", "2000"}, "[9000]"},
		{"retention.ms", []string{"9000", "1000", "9000"}, "[9000]"}, // the copy may not get the last value
		{"retention.ms", []string{"9000", "1000", "-1"}, "[-1]"},
		{"retention.ms", []string{"9000", "1000", "9000", "9000"}, "[]"},
		{"retention.ms", []string{"9000", "-1"}, "[]"},
		{"retention.bytes", []string{"-1", "1000", "1000"}, "[-1]"},
		{"cleanup.policy", []string{"compact", "delete"}, "[\"\"]"},
		{"cleanup.policy", []string{"compact", "compact,delete"}, "[compact]"},
		{"cleanup.policy", []string{"compact", "delete", "compact"}, "[compact]"},
		{"cleanup.policy", []string{"compact", "delete", "compact", "compact"}, "[]"},
		{"cleanup.policy", []string{"delete,compact", "compact,delete", "delete"}, "[]"},
		{"cleanup.policy", []string{"", "delete"}, "[\"\"]"},
		{"cleanup.policy", []string{"delete", ""}, "[]"},
		{idWindow, []string{"9000", "1000"}, "[9000]"},
		{idWindow, []string{"9000", "0"}, "[]"},
		{"segment.ms", []string{"9000", "1000"}, "[]"},
	} {
		var doubted []Shortening
		for i := range c.values[1:] {
			copied, present := Settings{c.setting: c.values[i]}, Settings{c.setting: c.values[i+1]}
			doubted = Shortenings(doubted, copied, present, time.Unix(int64(i)*3600, 0))
		}

		var safe []string
		for _, s := range doubted {
			if s.Safe == "" {
				s.Safe = `""`
			}
			safe = append(safe, s.Safe)
		}
		if got := fmt.Sprint(safe); got != c.want {
			t.Errorf("%s %q: the safe values are %s, want %s", c.setting, c.values, got, c.want)
		}
	}
}

func TestDoubtEndsWhenAValueIsSeenADayLater(t *testing.T) {
	long, short := Settings{"retention.ms": "9000"}, Settings{"retention.ms": "1000"}
	began := time.Now()

	doubted := Shortenings(nil, long, short, began)
	doubted = Shortenings(doubted, short, short, began.Add(ShorteningDoubt-time.Second))
	if len(doubted) != 1 {
		t.Fatalf("just before the end: %+v", doubted)
	}
	if doubted = Shortenings(doubted, short, short, began.Add(ShorteningDoubt)); doubted != nil {
		t.Fatalf("at the end: %+v", doubted)
	}
}
