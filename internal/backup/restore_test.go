package backup_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path"
	"strings"
	"testing"
	"time"

	"sekali/internal/backup"
	"sekali/internal/blob"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierbackup"
	"sekali/internal/vfs"
)

var sample = backup.Sample

func nobody(int64) {}

// receive stores a backup of an image in /b.
func receive(t *testing.T, m *vfs.Mem, image backup.Image) {
	t.Helper()
	var b bytes.Buffer
	if err := backup.Send(&b, image, "2026-01-02T03:04:05Z"); err != nil {
		t.Fatal(err)
	}
	if _, err := backup.Receive(&b, m, "/b", 0, nobody); err != nil {
		t.Fatal(err)
	}
}

// restore does what sekali restore does with a backup in a directory.
func restore(t *testing.T, fs vfs.FS, from, to string, now int64, count func(int64)) error {
	_, err := tierbackup.Restore(t.Context(), tierbackup.Options{
		From: backup.Location{Bucket: blob.NewDir(fs, from), Serial: true},
		FS:   fs, Dir: to, Now: now, VerifyFirst: true, Begin: nobody, Count: count,
	})
	return err
}

// TestRestore: the directory that comes out holds what was sent, is no backup any more, and is not written over.
func TestRestore(t *testing.T) {
	m := vfs.NewMem()
	receive(t, m, sample)
	total := int64(0)
	if err := restore(t, m, "/b", "/data", 0, func(n int64) { total += n }); err != nil {
		t.Fatal(err)
	}
	if total != 2*700_001 {
		t.Errorf("%d bytes were told of", total)
	}
	m = m.Crash(vfs.CrashPlan{Seed: 1})
	whole(t, m, true)
	if err := restore(t, m, "/b", "/data", 0, nobody); !errors.Is(err, backup.ErrTarget) {
		t.Errorf("over a data directory: %v", err)
	}
	if err := restore(t, m, "/data", "/new", 0, nobody); !errors.Is(err, backup.ErrNone) {
		t.Errorf("from a data directory: %v", err)
	}
}

// TestRestoreAgain: two directories restored from one backup do not give out the same producer ids. Their metadata, all
// of it counters, tells.
func TestRestoreAgain(t *testing.T) {
	m := vfs.NewMem()
	receive(t, m, sample)
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	var counters [2][]byte
	for i, dir := range []string{"/tuesday", "/wednesday"} {
		now = now.Add(24 * time.Hour)
		if err := restore(t, m, "/b", dir, now.UnixMilli(), nobody); err != nil {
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
	for name, content := range sample.All {
		if b, err := vfs.ReadFile(m, path.Join("/data", name)); err != nil || string(b) != content {
			t.Fatalf("%s: %d bytes, %v; there are %v", name, len(b), err, names)
		}
	}
}

// TestRestoreCutShort: wherever a restore ends, alone or with the power, nobody takes what it leaves for a data
// directory that is not whole.
func TestRestoreCutShort(t *testing.T) {
	for count, ended := 1, false; !ended; count++ {
		for _, cut := range []bool{false, true} {
			m := vfs.NewMem()
			receive(t, m, sample)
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
			err := restore(t, inj, "/b", "/data", 0, nobody)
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
	image := sample.With(store.PropertiesFile, properties)
	receive(t, m, image)

	seen := map[string]bool{"CypIgX8U1fjx1-eR6fiSHQ": true}
	for _, dir := range []string{"/first", "/second"} {
		if err := restore(t, m, "/b", dir, 0, nobody); err != nil {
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

// TestVerify names the files that are damaged, and Restore writes nothing then.
func TestVerify(t *testing.T) {
	for name, hurt := range map[string]func(*vfs.Mem) error{
		"changed": func(m *vfs.Mem) error {
			f, err := m.OpenFile("/b/sekali.format", os.O_RDWR, 0)
			if err != nil {
				return err
			}
			_, err = f.WriteAt([]byte("2"), 0)
			return errors.Join(err, f.Close())
		},
		"cut": func(m *vfs.Mem) error {
			f, err := m.OpenFile("/b/sekali.format", os.O_RDWR|os.O_TRUNC, 0)
			if err != nil {
				return err
			}
			return f.Close()
		},
		"removed": func(m *vfs.Mem) error { return m.Remove("/b/sekali.format") },
	} {
		m := vfs.NewMem()
		receive(t, m, sample)
		if err := hurt(m); err != nil {
			t.Fatal(err)
		}
		err := restore(t, m, "/b", "/data", 0, nobody)
		if !errors.Is(err, backup.ErrDamaged) || !strings.Contains(fmt.Sprint(err), "sekali.format") {
			t.Errorf("%s: %v", name, err)
		}
		if there, err := vfs.Exists(m, "/data"); there || err != nil {
			t.Errorf("%s: something was written: %v", name, err)
		}
	}
}
