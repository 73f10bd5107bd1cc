package adminapi

import (
	"math"
	"testing"
)

func TestAWindowThatAnOldNodeWouldNotFillIsRejected(t *testing.T) {
	const window = "sekali.dedup.window.ms"
	for _, c := range []struct {
		was, is           string
		offsets           int64
		by                author
		oldNode, rejected bool
	}{
		{was: "0", is: "1h", oldNode: true, offsets: 500_000},
		{was: "0", is: "1h", oldNode: true, offsets: 500_001, rejected: true},
		{was: "1h", is: "2h", oldNode: true, rejected: true},
		{was: "1h", is: "2h"},
		{was: "1h", is: "2h", oldNode: true, by: author{acceptsGap: true}},
		{was: "1h", is: "2h", oldNode: true, by: author{mirror: "standby"}},
		{was: "1h", is: "1h", oldNode: true},
		{was: "2h", is: "1h", oldNode: true},
		{was: "1h", is: "0", oldNode: true},
	} {
		reach := windowReach{topic: "t", tierAgeMs: math.MaxInt64, oldNode: c.oldNode, offsets: c.offsets}
		no := reach.check(c.by, map[string]string{window: c.was}, map[string]string{window: c.is})
		if (no != nil) != c.rejected {
			t.Errorf("%+v: %v", c, no)
		}
	}
}
