package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front"
	"sekali/internal/share"
	"sekali/internal/share/grouphold"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/storetest"
)

func TestFirstCommitWaitsUntilTheMetadataHasItsTopicHeld(t *testing.T) {
	inBubble(t, testFirstCommitWaitsUntilTheMetadataHasItsTopicHeld)
}

func testFirstCommitWaitsUntilTheMetadataHasItsTopicHeld(t *testing.T) {
	c := startTrio(t, nil)
	id := groupIn(0, "g")
	n := c.coordinator(id)
	c.create("t1", 1)

	frontWant(t, "the hold", storetest.Apply(n.store, store.EditGroup(id, func(set map[string]string) error {
		set[grouphold.EnableSetting], set[grouphold.TopicsSetting] = "true", "other"
		return nil
	})), nil)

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

func TestAQueuesHoldWorksForAConsumerGroup(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startBehind(t)
		r.add(0, 0)
		r.commit("exists", 1)
		_, err := r.c.Take(r.ctx, "queue", "t", front.TakeOptions{})
		frontWant(t, "take", err, nil)

		for _, id := range []string{"exists", "later", "queue", "unused"} {
			frontWant(t, "the hold", r.c.ConfigureGroup(r.ctx, id, map[string]string{share.HoldSetting: "true"}), nil)
		}
		time.Sleep(3 * time.Second)
		r.commit("later", 1)
		time.Sleep(3 * time.Second)

		for id, isGroup := range map[string]bool{"exists": true, "later": true, "queue": false, "unused": false} {
			settings := r.store.GroupConfig(id)
			if grouphold.Of(settings).Has("t") != isGroup || (settings[share.HoldSetting] == "") != isGroup {
				t.Errorf("%s has the settings %v", id, settings)
			}
		}
	})
}

func TestAQueuesHoldOutlastsTheConsumerGroupThatHadItsName(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startBehind(t)
		r.add(0, 0)
		r.commit("g", 1)
		frontWant(t, "the hold", r.c.ConfigureGroup(r.ctx, "g", map[string]string{share.HoldSetting: "true"}), nil)
		time.Sleep(3 * time.Second)

		call[*kmsg.DeleteGroupsResponse](t, r.dial(), &kmsg.DeleteGroupsRequest{Groups: []string{"g"}})
		_, err := r.c.Take(r.ctx, "g", "t", front.TakeOptions{})
		frontWant(t, "take", err, nil)
		time.Sleep(3 * time.Second)

		if settings := r.store.GroupConfig("g"); settings[share.HoldSetting] != "true" || grouphold.On(settings) {
			t.Errorf("the queue has the settings %v", settings)
		}
	})
}
