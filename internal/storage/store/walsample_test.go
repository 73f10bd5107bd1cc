package store_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"flag"
	"io/fs"
	"maps"
	"os"
	"slices"
	"testing"

	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/testkit"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

// writeWALSample is used once for each version of the write-ahead log: later programs must open what it wrote.
var writeWALSample = flag.Bool("write-wal-sample", false, "write the sample directory with a write-ahead log")

const walSample = "testdata/wal.zip"

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// makeWALSample cuts the power under a topic whose partition 0 has three records and a voided fourth, and whose
// partition 1 has four records that no segment file holds.
func makeWALSample(t *testing.T) {
	m := vfs.NewMem()
	h := storetest.MustOpenHome(t, m, func(c *store.Config) { c.WAL, c.WALBytes = true, 64<<10 })
	succeed(t, h.Create("orders", 2, nil))
	for i := range int32(8) {
		_, err := h.Put("orders", i%2, 7, 0, 0, "v")
		succeed(t, err)
	}
	succeed(t, h.Store.VoidEntries("orders", 0))
	files := storetest.Files(t, m.Crash(vfs.CrashPlan{}), storetest.HomeDir)
	h.Abandon()

	cut := storetest.HomeDir + "/orders-0/00000000000000000000.log"
	written := testkit.Written(files[cut])
	files[cut] = written[:len(written)/4*3]

	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		w, err := z.Create(name[1:])
		succeed(t, err)
		_, err = w.Write(files[name])
		succeed(t, err)
	}
	succeed(t, errors.Join(z.Close(), os.MkdirAll("testdata", 0o755), os.WriteFile(walSample, b.Bytes(), 0o644)))
}

func TestWALSample(t *testing.T) {
	if *writeWALSample {
		makeWALSample(t)
	}
	z, err := zip.OpenReader(walSample)
	succeed(t, err)
	defer func() { succeed(t, z.Close()) }()
	files := map[string][]byte{}
	for _, f := range z.File {
		files["/"+f.Name], err = fs.ReadFile(z, f.Name)
		succeed(t, err)
	}
	if b, there := files[storetest.HomeDir+"/orders-1/00000000000000000000.log"]; !there || len(b) > 0 {
		t.Fatalf("the sample's segment has %d bytes; it should be there, and empty", len(b))
	}
	h := storetest.MustOpenHome(t, storetest.LaidOut(t, files))
	defer h.MustClose(t)
	for n, end := range []int64{3, 4} {
		l, err := h.Log("orders", int32(n))
		succeed(t, err)
		if got := l.Offsets(); got != (plog.Offsets{Stable: end, High: end, End: end}) || l.ProducerCount() != 1 {
			t.Errorf("partition %d: %+v with %d producers, want the end %d", n, got, l.ProducerCount(), end)
		}
	}
}
