package export_test

import (
	"slices"
	"strings"
	"testing"

	"sekali/internal/mirror/target"
	"sekali/internal/storage/plog"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

func TestMirroredTopicIsExportedAfterItsRelease(t *testing.T) {
	m := vfs.NewMem()
	h := mustOpenHome(t, m)
	for _, name := range []string{"t", target.JournalTopic("dr")} {
		ok(t, h.Create(name, 1, map[string]string{"sekali.mirror": "dr/1"}))
	}
	l, err := h.Log("t", 0)
	ok(t, err)
	copied := target.AppendSeal(target.AppendFiller(rawclient.Batch(0, 7, 0, 5, 1, 10), 1, 9), 9, homeWall)
	_, err = l.AppendMirrored(plog.MirroredIn{Owner: "dr/1", Batches: copied})
	ok(t, err)
	h.MustClose(t)
	emptyKafka(t, m, map[string]int32{"t": 1})
	if _, err := exportAll(m, false); err == nil || !strings.Contains(err.Error(), "topic t belongs to a mirror") {
		t.Fatalf("before the release: %v", err)
	}

	h = mustOpenHome(t, m)
	ok(t, storetest.Alter(h.Store, h.Store.Catalog().ByName["t"].ID, map[string]string{
		"cleanup.policy": "delete", "max.decompressed.message.bytes": "2147483639", "retention.ms": "-1",
	}))
	want := held(t, h, "t", 0)
	h.MustClose(t)
	report, err := exportAll(m, false)
	ok(t, err)
	if missing := report.MissingSettings["t"]; len(missing) != 1 || missing["retention.ms"] != "-1" {
		t.Errorf("Kafka is said to lack %v", missing)
	}
	kafka, _ := inKafka(t, m)
	defer kafka.Abandon()
	if got := held(t, kafka, "t", 0); !slices.Equal(got, want) {
		t.Errorf("Kafka has %q, want %q", got, want)
	}
}
