package status

import (
	"strings"
	"testing"
)

func TestAdviceForOfflinePartitions(t *testing.T) {
	down, lost := Partition{Condition: Offline, ISR: []int32{3}}, Partition{Condition: Offline}
	for _, c := range []struct {
		offline      []Partition
		start, stale bool
	}{{[]Partition{down}, true, false}, {[]Partition{lost}, false, true}, {[]Partition{down, lost}, true, true}} {
		r := three()[:1]
		r[0].Counts.Offline, r[0].Unhealthy = len(c.offline), c.offline
		said := strings.Join(Merge(r, nil).Problems, "\n")
		if strings.Contains(said, "start a node") != c.start ||
			strings.Contains(said, "run: sekali cluster elect-stale") != c.stale ||
			strings.Contains(said, "--") {
			t.Errorf("%+v: %s", c.offline, said)
		}
	}
}
