package broker

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"sekali/internal/engine"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"

	"github.com/twmb/franz-go/pkg/kerr"
)

// TestDamagedRecords: records that rotted on the disk reach no client. Who asks for them gets a code to come back with,
// who reads up to them gets all before them, and everything else goes on. One line and two metrics tell of it.
func TestDamagedRecords(t *testing.T) {
	var lines logLines
	disk := vfs.NewMem()
	with := func(c *Config) { c.Store.FS, c.Log = disk, lines.logger() }
	n := start(t, with)
	n.topic("t", 1, nil)
	c := n.dial()
	for range 3 {
		put(t, c, "t", 2, 100)
	}
	whole := fetched(t, c, rawclient.Fetch(12, "t", 0, 0)).RecordBatches
	n.stop()
	length := len(batches(t, whole)[0])
	f, err := disk.OpenFile("/data/t-0/00000000000000000000.log", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("rot"), int64(length+100)); err != nil {
		t.Fatal(err)
	}
	f.Close()

	n = start(t, with)
	c = n.dial()
	for range 3 { // once is told, however often it is asked for
		for offset, want := range []int16{0, 0, kerr.KafkaStorageError.Code, kerr.KafkaStorageError.Code, 0, 0} {
			got := fetched(t, c, rawclient.Fetch(12, "t", 0, int64(offset)))
			if got.ErrorCode != want {
				t.Fatalf("fetch from %d: code %d, want %d", offset, got.ErrorCode, want)
			}
			if want == 0 && string(got.RecordBatches) != string(whole[offset/2*length:][:length]) {
				t.Fatalf("fetch from %d: %d bytes, want those of one batch", offset, len(got.RecordBatches))
			}
		}
	}
	if base := put(t, c, "t", 1, 10); base != 6 {
		t.Errorf("the next record has offset %d", base)
	}
	told := lines.with("path", "/data/t-0/00000000000000000000.log")
	if len(told) != 1 || told[0]["first_offset"] != 2.0 || told[0]["next_offset"] != 4.0 || told[0]["topic"] != "t" {
		t.Errorf("told %v", told)
	}
	got := scrape(t, n.metrics)
	if got["sekali_log_damaged_bytes"] != float64(length) || got["sekali_log_unverified_bytes"] != 0 ||
		got["sekali_partitions_offline"] != 0 || got[`sekali_storage_faults_total{op="checksum"}`] != 1 {
		t.Errorf("damaged %v, unverified %v", got["sekali_log_damaged_bytes"], got["sekali_log_unverified_bytes"])
	}
}

// TestDamagedOffsets: a group whose committed offsets rotted is not served from what is left of them, and the line
// names the command that helps there.
func TestDamagedOffsets(t *testing.T) {
	var lines logLines
	disk := vfs.NewMem()
	with := func(c *Config) { c.Store.FS, c.Log = disk, lines.logger() }
	n, c := grouped(t, with)
	id := n.topic("t1", 1, nil)
	for at := range int64(3) {
		if code := commitCode(t, c, commitRequest(8, "g", id, at)); code != 0 {
			t.Fatalf("commit: code %d", code)
		}
	}
	n.stop()
	names, err := disk.ReadDir("/data")
	if err != nil {
		t.Fatal(err)
	}
	rotten := ""
	for _, dir := range names {
		name := "/data/" + dir + "/00000000000000000000.log"
		if st, err := disk.Stat(name); err == nil && st.Size > 0 && strings.HasPrefix(dir, engine.OffsetsTopic) {
			f, err := disk.OpenFile(name, os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := f.WriteAt([]byte("rot"), 80); err != nil {
				t.Fatal(err)
			}
			f.Close()
			rotten = name
		}
		if strings.HasPrefix(dir, engine.GroupSnapshotPrefix) {
			if err := disk.Remove("/data/" + dir); err != nil {
				t.Fatal(err)
			}
		}
	}
	n = start(t, with)
	if code := commitCode(t, n.dial(), commitRequest(8, "g", id, 9)); code != kerr.NotCoordinator.Code {
		t.Errorf("commit over damaged offsets: code %d", code)
	}
	told := lines.with("path", rotten)
	if len(told) != 1 || !strings.Contains(fmt.Sprint(told[0]["help"]), "sekali check --repair /data") {
		t.Errorf("told %v", told)
	}
}
