package backup

import (
	"bytes"
	"context"
	"errors"
	"path"
	"testing"
	"time"

	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// TestRestore: the directory that comes out holds what was sent, is no backup any more, and is not written over.
func TestRestore(t *testing.T) {
	m := vfs.NewMem()
	if _, err := Receive(bytes.NewReader(stream(t, sample)), m, "/b", 0, nobody); err != nil {
		t.Fatal(err)
	}
	total := int64(0)
	if _, err := Restore(context.Background(), m, "/b", "/data", 0, func(n int64) { total += n }); err != nil {
		t.Fatal(err)
	}
	if total != 3*700_001 {
		t.Errorf("%d bytes were told of", total)
	}
	m = m.Crash(vfs.CrashPlan{Seed: 1})
	whole(t, m, true)
	if _, err := Restore(context.Background(), m, "/b", "/data", 0, nobody); !errors.Is(err, ErrTarget) {
		t.Errorf("over a data directory: %v", err)
	}
	if _, err := Restore(context.Background(), m, "/data", "/new", 0, nobody); !errors.Is(err, ErrNone) {
		t.Errorf("from a data directory: %v", err)
	}
}

// TestRestoreAgain: two directories restored from one backup do not give out the same producer ids. Their metadata, all
// of it counters, tells.
func TestRestoreAgain(t *testing.T) {
	m := vfs.NewMem()
	if _, err := Receive(bytes.NewReader(stream(t, sample)), m, "/b", 0, nobody); err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	var counters [2][]byte
	for i, dir := range []string{"/tuesday", "/wednesday"} {
		now = now.Add(24 * time.Hour)
		if _, err := Restore(context.Background(), m, "/b", dir, now.UnixMilli(), nobody); err != nil {
			t.Fatal(err)
		}
		var err error
		if counters[i], err = vfs.ReadFile(m, path.Join(dir, "sekali.meta")); err != nil {
			t.Fatal(err)
		}
	}
	if bytes.Equal(counters[0], counters[1]) {
		t.Error("both go on from the same ids")
	}
}

// whole demands that a directory without a manifest is complete, or empty if it may be.
func whole(t *testing.T, m *vfs.Mem, must bool) {
	t.Helper()
	if there, err := vfs.Exists(m, path.Join("/data", store.ManifestFile)); there || err != nil {
		if must {
			t.Fatalf("not finished: %v", err)
		}
		return
	}
	names, err := m.ReadDir("/data")
	if !must && (err != nil || len(names) == 0 || len(names) == 1 && names[0] == store.ManifestFile+".tmp") {
		return
	}
	for _, f := range sample {
		if b, err := vfs.ReadFile(m, path.Join("/data", f.name)); err != nil || string(b) != f.content {
			t.Fatalf("%s: %d bytes, %v; there are %v", f.name, len(b), err, names)
		}
	}
}

// TestRestoreCutShort: wherever a restore ends, alone or with the power, nobody takes what it leaves for a data
// directory that is not whole.
func TestRestoreCutShort(t *testing.T) {
	backup := stream(t, sample)
	for count, ended := 1, false; !ended; count++ {
		for _, cut := range []bool{false, true} {
			m := vfs.NewMem()
			if _, err := Receive(bytes.NewReader(backup), m, "/b", 0, nobody); err != nil {
				t.Fatal(err)
			}
			var next *vfs.Mem
			left, inj := count, vfs.Inject(m)
			for _, op := range []string{"rename", "remove", "mkdirall", "syncdir", "writeat", "truncate", "datasync"} {
				inj.Add(vfs.Rule{Op: op, Do: func() {
					if left--; left != 0 {
						return
					}
					if cut {
						next = m.Crash(vfs.CrashPlan{Seed: uint64(count), KeepUnsynced: 50})
					} else {
						next = m.Kill()
					}
				}})
			}
			_, err := Restore(context.Background(), inj, "/b", "/data", 0, nobody)
			if ended = next == nil; ended {
				if err != nil {
					t.Fatal(err)
				}
				next = m.Kill()
			}
			whole(t, next, ended)
		}
	}
}

// The id names a node's receipts, which outlast its directory. With the same id, a second restore to one path would
// look like a disk that went back.
func TestEachRestoreHasItsOwnDirectoryID(t *testing.T) {
	const properties = "version=1\ncluster.id=c\nnode.id=3\ndirectory.id=CypIgX8U1fjx1-eR6fiSHQ\n"
	m := vfs.NewMem()
	image := append(files{{store.PropertiesFile, properties}}, sample...)
	if _, err := Receive(bytes.NewReader(stream(t, image)), m, "/b", 0, nobody); err != nil {
		t.Fatal(err)
	}

	seen := map[string]bool{"CypIgX8U1fjx1-eR6fiSHQ": true}
	for _, dir := range []string{"/first", "/second"} {
		if _, err := Restore(t.Context(), m, "/b", dir, 0, nobody); err != nil {
			t.Fatal(err)
		}

		id, err := store.ReadIdentity(m, dir)
		if err != nil || id.ClusterID != "c" || id.NodeID != 3 {
			t.Fatalf("%s has the identity %+v: %v", dir, id, err)
		}
		if seen[id.DirectoryID] {
			t.Errorf("%s has the directory id %s again", dir, id.DirectoryID)
		}
		seen[id.DirectoryID] = true
	}
}
