package broker

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/cluster/status"
	"sekali/internal/front"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"
	"sekali/meta"
)

func (n *node) openFindings() []status.Finding {
	return slices.DeleteFunc(n.core.Findings(), func(f status.Finding) bool { return f.Resolved })
}

func TestASingleNodeReportsDamageThatATrimLeavesOnTheDisk(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	with := func(c *Config) { c.Store.FS = disk }
	n := start(t, with)
	n.topic("t", 1, nil)
	for range 3 {
		put(t, n.dial(), "t", 2, 100)
	}
	length := len(batches(t, fetched(t, n.dial(), rawclient.Fetch(12, "t", 0, 0)).RecordBatches)[0])
	n.stop()

	f, err := disk.OpenFile("/data/t-0/00000000000000000000.log", os.O_RDWR, 0)
	if err == nil {
		_, err = f.WriteAt([]byte("rot"), int64(length+100))
	}
	if err != nil || f.Close() != nil {
		t.Fatal(err)
	}

	n = start(t, with)
	if code := fetched(t, n.dial(), rawclient.Fetch(12, "t", 0, 2)).ErrorCode; code != kerr.KafkaStorageError.Code {
		t.Fatalf("a fetch of the damaged batch has the code %d", code)
	}
	found := n.openFindings()
	if len(found) != 1 || found[0].Kind != status.KindDamaged ||
		!strings.HasPrefix(found[0].String(), "t-0: offsets 2 to 3 ") ||
		!strings.HasSuffix(found[0].Help, "sekali check --repair /data") {
		t.Fatalf("findings: %+v", found)
	}

	frontWant(t, "trim", n.Front().As(front.Owner).Trim(t.Context(), front.Position{Topic: "t", Offset: 4}), nil)
	for range 2 {
		eventually(t, "the finding of the deleted range", func() bool {
			found := n.openFindings()
			return len(found) == 1 && strings.HasPrefix(found[0].Text, "offsets 2 to 3 are deleted, but /data/t-0/")
		})
		n.stop()
		n = start(t, with)
	}
}

func TestASingleNodeReportsThatItsMetadataCannotChange(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	n := start(t, func(c *Config) { c.Store.FS = disk })
	n.topic("t", 1, nil)

	defer disk.FailSync(meta.LogName+"*", 1, syscall.EIO)() // the open file has the name under which it was created
	if code := n.alterTopic(map[string]string{"retention.ms": "-1"}); code == 0 {
		t.Fatal("a setting has changed without an fsync")
	}
	if found := n.openFindings(); len(found) != 1 || found[0].Kind != status.KindMetadataFailed {
		t.Errorf("findings: %+v", found)
	}
}
