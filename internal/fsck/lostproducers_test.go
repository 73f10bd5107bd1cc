package fsck

import (
	"errors"
	"path"
	"testing"

	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
)

// Every snapshot that remembered a deleted batch is damaged. With a repair or without, its retry is not stored, a new
// producer writes, and the directory is clean afterwards.
func TestDamagedSnapshotsOfDeletedRecords(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	w := openTeller(t, m)
	old := w.init("old").PID
	_, err := w.Put("a", 0, old, 0, 0, "once")
	ok(t, err)
	l, err := w.Log("a", 0)
	ok(t, err)
	ok(t, l.DeleteBefore(1))
	w.Tick(10)
	was := w.leave(m, false)
	for name := range was {
		if path.Dir(name) == homeDir+"/a-0" && path.Ext(name) == snapshotSuffix {
			was[name][2] ^= 1
		}
	}
	for _, repair := range []bool{false, true} {
		m := laidOut(t, was)
		if repair {
			repaired(t, m, checkHome(t, m))
		}
		for _, id := range []string{"new", "newer"} {
			w := openTeller(t, m)
			if _, err := w.Put("a", 0, old, 0, 0, "once"); !errors.Is(err, plog.ErrProducerLost) {
				t.Errorf("repair %v: the retry got %v", repair, err)
			}
			_, err := w.Put("a", 0, w.init(id).PID, 0, 0, id)
			ok(t, err)
			w.mustClose()
			if rep := checkHome(t, m); rep.Damage > 0 {
				t.Error(said(rep))
			}
		}
	}
}
