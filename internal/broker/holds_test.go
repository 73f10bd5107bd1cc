package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share/grouphold"
)

func TestFirstCommitWaitsUntilTheMetadataHasItsTopicHeld(t *testing.T) {
	inBubble(t, testFirstCommitWaitsUntilTheMetadataHasItsTopicHeld)
}

func testFirstCommitWaitsUntilTheMetadataHasItsTopicHeld(t *testing.T) {
	c := startTrio(t, nil)
	id := groupIn(0, "g")
	n := c.coordinator(id)
	c.create("t1", 1)

	frontWant(t, "the hold", n.store.UpdateGroup(id, false, func(set map[string]string) error {
		set[grouphold.EnableSetting], set[grouphold.TopicsSetting] = "true", "other"
		return nil
	}), nil)

	c.gate(n.nodeID).shut()
	code := commitCode(t, n.dial(), commitRequest(9, id, [16]byte{}, 0))
	c.gate(n.nodeID).open()
	if !kerr.IsRetriable(kerr.ErrorForCode(code)) {
		t.Fatalf("without the metadata, the commit has the code %d", code)
	}

	eventually(t, "the commit", func() bool {
		n = c.coordinator(id)
		return commitCode(t, n.dial(), commitRequest(9, id, [16]byte{}, 0)) == 0
	})
	if held := n.store.GroupConfig(id)[grouphold.TopicsSetting]; held != "other,t1" {
		t.Errorf("the group holds %q", held)
	}
}
