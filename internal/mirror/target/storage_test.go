package target_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"sekali/batch"
	"sekali/internal/backup"
	"sekali/internal/blob"
	"sekali/internal/fsck"
	"sekali/internal/mirror/target"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/storetest"
	"sekali/internal/tier/tierbackup"
	"sekali/internal/vfs"
)

// disk is a store under simulated time, with the mirrored topic t.
type disk struct {
	*storetest.Home
	t   *testing.T
	fs  *vfs.Mem
	log *plog.Log
}

func newDisk(t *testing.T, settings map[string]string, changes ...func(*store.Config)) *disk {
	t.Parallel()
	d := &disk{t: t, fs: vfs.NewMem()}
	d.Home = storetest.MustOpenHome(t, d.fs, changes...)
	t.Cleanup(func() { d.Abandon() })
	settings["sekali.mirror"] = first.String()
	want(t, d.Create("t", 1, settings), nil)
	d.log, _ = d.Log("t", 0)
	return d
}

func (d *disk) open() {
	d.t.Helper()
	d.Home = storetest.MustOpenHome(d.t, d.fs, func(c *store.Config) {
		c.Notice = func(n store.Notice) {
			if n.Err != nil && strings.Contains(n.Err.Error(), "snapshot") {
				d.t.Errorf("the start reports %v", n.Err)
			}
		}
	})
	var err error
	d.log, err = d.Log("t", 0)
	want(d.t, err, nil)
}

func (d *disk) try(floor int64, batches ...[]byte) error {
	a := appendOf(batches...)
	out, err := d.log.AppendMirrored(plog.MirroredIn{Owner: "dr/1", End: a.End, Batches: a.Batches, IDFloor: floor})
	if err != nil {
		return err
	}
	return d.Wait(d.log, out.Until)
}

func (d *disk) release() {
	d.t.Helper()
	id := d.Store.Catalog().ByName["t"].ID
	want(d.t, storetest.Apply(d.Store, store.EditSettings(id, func(set map[string]string) (map[string]string, error) {
		delete(set, "sekali.mirror")
		return set, nil
	})), nil)
}

// check stops the store, checks its directory and starts it again.
func (d *disk) check(damage int) {
	d.t.Helper()
	d.MustClose(d.t)
	report, err := fsck.Check(d.checkOptions())
	want(d.t, err, nil)
	if report.Damage != damage || report.Notes > 0 {
		d.t.Errorf("want %d damaged places and no notes: %+v", damage, report.Partitions[0])
	}
	d.open()
}

func (d *disk) checkOptions() fsck.Options {
	o := fsck.Options{FS: d.fs, Dir: storetest.HomeDir}
	o.Config.Store.ProducerExpire = patience
	return o
}

// compacted is offsets 0 to 10 of a source that has removed a record of one batch, and the next batches.
func compacted(t *testing.T) []byte {
	thinned, err := batch.View(records(0, 0, 7, 0, "a", "b")).
		Rewrite(nil, func(r batch.Record) bool { return r.OffsetDelta == 0 }, -1)
	want(t, err, nil)
	return slices.Concat(thinned, target.AppendFiller(nil, 2, 10), records(10, 0, 7, 10, "c"))
}

func TestSealForgetsProducers(t *testing.T) {
	d := newDisk(t, map[string]string{})
	want(t, d.try(0, records(0, 0, 7, 0, "copied"), records(1, 0, 8, 0, "copied"), seal(2)), nil)
	equal(t, d.log.ProducerCount(), 0)
	d.fs = d.fs.Kill()
	d.Abandon()
	d.open()
	d.release()
	d.check(0)
	offset, err := d.Put("t", 0, 7, 0, 0, "new")
	want(t, err, nil)
	equal(t, offset, 3)

	forged, _ := batch.ParseMarker(seal(0))
	_, err = d.log.AppendMarker(0, forged, false)
	want(t, err, plog.ErrMarker)
	d.check(0)
	features, _ := d.Store.Features()
	equal(t, features, "[mirror]")
}

func TestCheckJudgesOnlyOwnBatches(t *testing.T) {
	d := newDisk(t, map[string]string{})
	want(t, d.try(0, compacted(t)), nil)
	d.check(0)
	want(t, d.try(0, seal(11), records(12, 0, 7, 0, "d"), records(13, 0, 7, 0, "d")), nil)
	d.release()
	d.check(1) // the repeat behind the seal
}

func TestRepairAndBackup(t *testing.T) {
	d := newDisk(t, map[string]string{})
	want(t, d.try(0, compacted(t), records(11, batch.AttrTransactional, 8, 0, "open")), nil)
	image, err := d.Store.Image()
	want(t, err, nil)
	var stream bytes.Buffer
	want(t, backup.Send(&stream, image, "now"), nil)
	image.Close()
	d.MustClose(t)
	d.fs = vfs.NewMem()
	_, err = backup.Receive(&stream, d.fs, "/backup", 0, func(int64) {})
	want(t, err, nil)
	_, err = tierbackup.Restore(t.Context(), tierbackup.Options{
		From: backup.Location{Bucket: blob.NewDir(d.fs, "/backup"), Serial: true},
		FS:   d.fs, Dir: storetest.HomeDir, Now: storetest.HomeWall, VerifyFirst: true,
	})
	want(t, err, nil)
	d.open()
	d.check(0)
	d.MustClose(t)

	f, err := d.fs.OpenFile(storetest.HomeDir+"/t-0/00000000000000000000.log", os.O_RDWR, 0)
	want(t, err, nil)
	_, err = f.WriteAt([]byte("damage"), batch.HeaderLen)
	want(t, err, nil)
	want(t, f.Close(), nil)
	report, err := fsck.Check(d.checkOptions())
	want(t, err, nil)
	equal(t, report.Damage, 1)
	repaired, err := fsck.Repair(d.checkOptions(), report, io.Discard, func() bool { return true })
	want(t, err, nil)
	equal(t, repaired, true)
	d.open()
	equal(t, d.log.Offsets(), plog.Offsets{Stable: 11, High: 12, End: 12})
	equal(t, d.log.IntactUntil(2), 12)
	want(t, d.try(0, plain(12, "next")), nil)
}

func TestRetentionWaitsForTheRelease(t *testing.T) {
	d := newDisk(t, map[string]string{"retention.ms": "5000", "retention.bytes": "1", "segment.ms": "1000"})
	want(t, d.try(0, plain(0, "old"), seal(1)), nil)
	d.Tick(30)
	d.check(0) // a start leaves nothing for a later flush
	d.Tick(30)
	equal(t, d.log.Offsets().Start, 0)
	d.release()
	want(t, settled(func() error {
		if d.Tick(1); d.log.Offsets().Start != 2 {
			return plog.ErrRange
		}
		return nil
	}), nil)
	d.check(0)
}

func TestCompactionKeepsTheSeal(t *testing.T) {
	d := newDisk(t, map[string]string{
		"cleanup.policy": "compact", "delete.retention.ms": "0", "internal.segment.bytes": "1024",
	})
	want(t, d.try(0, compacted(t), seal(11)), nil)
	for offset := int64(12); offset < 72; offset++ {
		if want(t, d.try(0, plain(offset, "a")), nil); offset%20 == 11 {
			d.check(0)
			cleaned, err := d.log.Clean(plog.CleanIn{Now: storetest.HomeWall + offset, Keys: 100})
			want(t, err, nil)
			equal(t, cleaned.Removed > 0, true)
		}
	}
	d.check(0)
	stored, err := vfs.ReadFile(d.fs, storetest.HomeDir+"/t-0/00000000000000000000.log")
	want(t, err, nil)
	equal(t, bytes.Contains(stored, seal(11)[16:]), true)
}

func TestACopyKeepsTheIDsThatItsSourceKeeps(t *testing.T) {
	d := newDisk(t, map[string]string{"sekali.dedup.window.ms": "10000"},
		func(c *store.Config) { c.IDSizes = idmap.Sizes{FirstRun: 4, NextRun: 2, DefaultMax: 4} })
	for offset := range int64(20) {
		want(t, d.try(min(offset, 5), plain(offset, fmt.Sprint(offset))), nil)
		d.Tick(2)
	}
	d.Tick(60)
	equal(t, d.log.IDState().Runs > 0, true)

	remembers := func(all map[string]string) {
		t.Helper()
		for id, offsets := range all {
			found, _ := d.log.FindID([]byte(id))
			equal(t, found, offsets)
		}
	}
	remembers(map[string]string{"4": "[]", "5": "[5]", "19": "[19]"})

	d.release()
	d.Tick(5) // senders get time to retry
	remembers(map[string]string{"5": "[5]", "19": "[19]"})

	d.Tick(60)
	equal(t, d.log.IDStats().IDs, 0)
	equal(t, d.log.IDState().Runs, 0)
}

func TestFullDiskPasses(t *testing.T) {
	d := newDisk(t, map[string]string{})
	large := plain(0, strings.Repeat("x", 1<<20))
	d.fs.SetCapacity(d.fs.Used() + 1<<20)
	want(t, d.try(0, large), plog.ErrFull)
	d.fs.SetCapacity(1 << 40)
	d.Tick(5)
	want(t, d.try(0, large), nil)
	d.check(0)
}
