package export_test

import (
	"fmt"
	"testing"

	"sekali/internal/group"
)

// On Kafka, a consumer at "latest" would skip the records that wait for it.
func TestExportCommitsWhereAGroupBegins(t *testing.T) {
	m, _ := movingHome(t)
	emptyKafka(t, m, kafkaTopics)

	h := mustOpenHome(t, m)
	topic := h.Store.Catalog().ByName[topicTrim]
	start := topic.Partitions[0].Offsets().Start
	for id, b := range map[string]group.Baseline{
		"early":     {Ends: []int64{0}},
		"at-end":    {Ends: []int64{start + 1}, Starts: []group.Start{group.AtEnd}},
		"undecided": {Ends: []int64{start + 1}},
		"committed": {Ends: []int64{0}},
	} {
		b.TopicID = topic.ID
		r, _ := group.Logged{Type: group.KeyBaseline, Group: id, Topic: topicTrim, Value: &b}.Record()
		h.journal(t, "__consumer_offsets", -1, r.Key, r.Value)
	}
	h.commits(t, -1, "committed", topicTrim, 0, start+1)
	h.MustClose(t)

	_, err := exportAll(m, false)
	ok(t, err)
	h, _ = inKafka(t, m)
	defer h.MustClose(t)

	for id, want := range map[string]string{
		"early": fmt.Sprint(start, "  -1"), "at-end": fmt.Sprint(start+1, "  -1"),
		"undecided": "", "committed": fmt.Sprint(start+1, " m -1"),
	} {
		if got := movedTo(t, h, id); got != want {
			t.Errorf("group %s is at %q, want %q", id, got, want)
		}
	}
}
