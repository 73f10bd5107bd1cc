package store

import (
	"errors"
	"strings"
	"testing"

	kt "sekali/internal/kraft/krafttest"
	"sekali/internal/vfs"
	"sekali/meta"
)

// importedThenShrunk is a directory that was imported with the topics orders and other, and has deleted other since.
func importedThenShrunk(t *testing.T) *vfs.Mem {
	t.Helper()
	m, other := kafkaDirectory(t, false), TopicID{15: 8}
	kt.Log(t, m, dataDir, firstLog, 0, kt.Record(2, kt.Text("other"), other[:]), kt.Partition(other, 0, 0))
	ok(t, m.MkdirAll(dataDir+"/other-0", 0o755))
	ok(t, WritePartitionID(m, dataDir+"/other-0", other))
	n := mustStart(t, m, nil)
	ok(t, n.s.DeleteTopic(other, nil))
	mustClose(t, n)
	return m
}

// A repair removes the format marker. Kafka's old metadata then still names topics that were deleted here.
func TestRepairedImportStartsWithoutDeletedTopics(t *testing.T) {
	for name, removed := range map[string][]string{
		"metadata salvaged": {FormatFile, MarkFile},
		"metadata lost":     {FormatFile, meta.LogName},
	} {
		t.Run(name, func(t *testing.T) {
			m := importedThenShrunk(t)
			for _, file := range removed {
				ok(t, m.Remove(dataDir+"/"+file))
			}
			n := mustStart(t, m, nil)
			defer mustClose(t, n)
			if n.s.Catalog().ByName["other"] != nil || len(readAll(log(t, n, "orders", 1))) != 1 {
				t.Errorf("topics %v", n.s.Catalog().ByName)
			}
		})
	}
}

func TestRepairedImportRejectsAGap(t *testing.T) {
	m := importedThenShrunk(t)
	ok(t, errors.Join(m.Remove(dataDir+"/"+FormatFile), m.Remove(dataDir+"/"+meta.LogName),
		vfs.RemoveAll(m, dataDir+"/orders-0")))
	if _, err := start(m, nil); !errors.Is(err, ErrMissing) || !strings.Contains(err.Error(), ": orders-0;") {
		t.Errorf("a lost partition would be served as empty: %v", err)
	}
}
