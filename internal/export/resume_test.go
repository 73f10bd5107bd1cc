package export_test

import (
	"fmt"
	"testing"

	"sekali/internal/node/norecords"
	"sekali/internal/node/notes"
	"sekali/internal/storage/store"
)

// Kafka would reset a consumer below the log start, although it has missed no record.
func TestExportMovesAGroupOverDeletedOffsetsWithoutRecords(t *testing.T) {
	m, _ := movingHome(t)
	emptyKafka(t, m, kafkaTopics)

	h := mustOpenHome(t, m)
	topic := h.Store.Catalog().ByName[topicTrim]
	start := topic.Partitions[0].Offsets().Start
	gaps := norecords.New(notes.Store{Meta: store.TierMeta{MetadataStore: h.Meta, Store: h.Store}, Clock: h.Clock})
	gaps.Note(topic.ID, 0, norecords.Span{From: start - 1, To: start})
	gaps.Store()

	h.commits(t, -1, "done", topicTrim, 0, start-1)
	h.commits(t, -1, "slow", topicTrim, 0, start-2)
	h.MustClose(t)

	_, err := exportAll(m, false)
	ok(t, err)
	h, _ = inKafka(t, m)
	defer h.MustClose(t)

	for id, offset := range map[string]int64{"done": start, "slow": start - 2} {
		if got := movedTo(t, h, id); got != fmt.Sprint(offset, " m -1") {
			t.Errorf("group %s is at %s, want offset %d", id, got, offset)
		}
	}
}
