package tailwatch

import (
	"strings"
	"testing"

	"sekali/internal/clock"
	"sekali/store"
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
		"earliest":                          {"start:a head:a", NotAtTail},
		"earliest, caught up":               {"end:a start:a head:a tail:a", NotAtTail},
		"it has only asked":                 {"end:a", Pending},
		"a twin that was reading already":   {"tail:b", Pending},
		"sarama has not begun, a twin has":  {"end:a start:a tail:b", Pending},
		"earliest is slow, a twin is quick": {"start:a end:b tail:b", Pending},
		"a twin comes before earliest":      {"end:b tail:b start:a", NotAtTail},
		"a twin comes before the fetch":     {"end:b tail:b head:a", NotAtTail},
		"a stranger reads it all":           {"end:a tail:a stranger:b", 7},
	} {
		table, tp, client := New(clock.Real()), store.TP{Topic: "t"}, Client{ID: "c"}
		table.Ask(tp, Ask{Subject: "g", Client: &client, Older: 7}, 7)

		for step := range strings.FieldsSeq(c.steps) {
			switch request, conn, _ := strings.Cut(step, ":"); request {
			case "end":
				table.ToldEnd(client, conn, tp, 7)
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
