package tailwatch

import (
	"strings"
	"testing"

	"sekali/internal/clock"
	"sekali/internal/storage/store"
)

// Each step is a request and the connection that it comes on. The log starts at 0 and ends at 7, and so does the
// group's baseline.
func TestOnlyAWholeMoveToTheEndCounts(t *testing.T) {
	for name, c := range map[string]struct {
		steps string
		want  int64
	}{
		"latest":                            {"end:a tail:a", 7},
		"latest, on two connections":        {"end:a tail:b", 7},
		"sarama at the end":                 {"end:a start:a tail:a", 7},
		"earliest":                          {"start:a head:a", Elsewhere},
		"earliest, caught up":               {"end:a start:a head:a tail:a", Elsewhere},
		"it has only asked":                 {"end:a", Pending},
		"a twin that was reading already":   {"tail:b", Pending},
		"sarama has not begun, a twin has":  {"end:a start:a tail:b", Pending},
		"earliest is slow, a twin is quick": {"start:a end:b tail:b", Pending},
		"a twin comes before earliest":      {"end:b tail:b start:a", Elsewhere},
		"a twin comes before the fetch":     {"end:b tail:b head:a", Elsewhere},
		"a stranger reads it all":           {"end:a tail:a stranger:b", 7},
	} {
		table, tp, client := New(clock.Real()), store.TP{Topic: "t"}, Client{ID: "c"}
		table.Ask(tp, Ask{Subject: "g", Client: &client, Older: 7}, 7)

		for step := range strings.FieldsSeq(c.steps) {
			switch request, conn, _ := strings.Cut(step, ":"); request {
			case "end":
				table.TellEnd(client, conn, tp, 7)
			case "start":
				table.ToldStart(client, conn, tp)
			case "tail":
				table.Fetches(client, conn, tp, 7)
			case "head":
				table.Fetches(client, conn, tp, 0)
			case "stranger":
				table.Fetches(Client{ID: "other"}, conn, tp, 0)
			}
		}

		if got := table.Ask(tp, Ask{Subject: "g"}, 7); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

// The group's baseline is 7, and the log ends at 9 when its consumer asks.
func TestAConsumerIsToldWhereTheLogEndedWhenItSubscribedUntilItBegins(t *testing.T) {
	for name, c := range map[string]struct {
		owed, earliest bool
		endAtAsk, want int64
	}{
		"records came during the join":   {owed: true, endAtAsk: 9, want: 7},
		"records came after OffsetFetch": {endAtAsk: 7, want: 7},
		"the group has begun before":     {endAtAsk: 9, want: 9},
		"it has asked for the start":     {owed: true, earliest: true, endAtAsk: 9, want: 9},
	} {
		table, tp, client := New(clock.Real()), store.TP{Topic: "t"}, Client{ID: "c"}
		table.Ask(tp, Ask{Subject: "g", Client: &client, Older: 7, Owed: c.owed}, c.endAtAsk)
		if c.earliest {
			table.ToldStart(client, "a", tp)
		}

		stranger := table.TellEnd(Client{ID: "other"}, "b", tp, 9)
		first, second := table.TellEnd(client, "a", tp, 9), table.TellEnd(client, "a", tp, 9)
		if stranger != 9 || first != c.want || second != c.want {
			t.Errorf("%s: a stranger is told %d, and the consumer %d and then %d", name, stranger, first, second)
		}

		table.Fetches(client, "a", tp, first)
		if got := table.Ask(tp, Ask{Subject: "g"}, 9); got != first {
			t.Errorf("%s: it began at %d, want %d", name, got, first)
		}
		if got := table.TellEnd(client, "a", tp, 9); got != 9 {
			t.Errorf("%s: once it has begun, it is told %d", name, got)
		}
	}
}
