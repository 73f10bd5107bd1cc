package broker

import (
	"slices"
	"strings"
	"testing"

	"sekali/internal/cluster/status"
)

func TestALeaderNamesTheNodeThatHoldsCompactionBack(t *testing.T) {
	inBubble(t, testALeaderNamesTheNodeThatHoldsCompactionBack)
}

func testALeaderNamesTheNodeThatHoldsCompactionBack(t *testing.T) {
	c := startTrio(t, nil)
	c.create("plain", 1, 1, 2, 3)
	c.createWith("state", 1, map[string]string{"cleanup.policy": "compact"}, 1, 2, 3)

	held := func() []status.Finding {
		return slices.DeleteFunc(c.node(1).core.Findings(), func(f status.Finding) bool {
			return f.Kind != status.KindCompactionHeld
		})
	}

	c.stop(3)
	eventually(t, "the finding", func() bool {
		found := held()
		return len(found) == 1 && found[0].Partition == "state-0" && strings.HasSuffix(found[0].Text, "node 3 to catch up")
	})

	c.start(3)
	eventually(t, "its end", func() bool { return len(held()) == 0 })
}
