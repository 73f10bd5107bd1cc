package node

import (
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

func TestFailedMetadataIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		fs := vfs.Inject(vfs.NewMem())
		c := testConfig(fs)
		c.Log = slog.New(slog.NewTextHandler(&log, nil))
		n := open(t, c)

		fs.Add(vfs.Rule{Op: "datasync", Match: meta.LogName + "*", Err: syscall.EIO})
		for _, topic := range []string{"first", "second"} {
			if _, err := n.Store().CreateTopics(store.NewTopic{Name: topic, Partitions: 1}); err == nil {
				t.Errorf("topic %s was created", topic)
			}
		}
		_ = n.Close(t.Context()) // it may fail on such a disk

		if got := strings.Count(log.String(), "check the disk, then restart"); got != 1 {
			t.Errorf("the failure is logged %d times:\n%s", got, &log)
		}
	})
}
