package plog

import (
	"io"
	"path"
	"slices"
	"strings"
	"testing"

	"sekali/internal/storage/idmap"
	"sekali/internal/vfs"
)

// imageNames lists the files of an image whose names contain a text.
func imageNames(t *testing.T, l *Log, text string) (names []string, recovery int64, err error) {
	image, err := l.Image()
	succeeds(t, err)
	defer image.Release()
	recovery, err = image.Files(func(name string, _ int64, content io.Reader) error {
		if strings.Contains(name, text) {
			names = append(names, name)
		}
		_, err := io.Copy(io.Discard, content)
		return err
	})
	return names, recovery, err
}

func (r *rig) spoil(names ...string) {
	for _, name := range names {
		b, err := vfs.ReadFile(r.mem, path.Join(testDir, name))
		if err == nil {
			b[4] ^= 1
			err = vfs.WriteFileAtomic(r.mem, testDir, name, b)
		}
		succeeds(r.t, err)
	}
}

func TestImageTakesNoDamagedSnapshot(t *testing.T) {
	t.Run("a tick replaces it", func(t *testing.T) {
		damageSnapshots(t, func(r *rig) { r.log.Tick(r.clk.Wall()) })
	})
	t.Run("a stop replaces it", func(t *testing.T) { damageSnapshots(t, func(r *rig) { r.restart() }) })
}

func damageSnapshots(t *testing.T, then func(*rig)) {
	r := newRig(t)
	step := func(err error) {
		t.Helper()
		succeeds(t, err)
	}
	for seq := range int32(4) {
		_, err := r.p(1, 0, seq, 1)
		step(err)
		r.log.mu.Lock()
		r.log.rollIdle()
		r.log.unlock()
		step(r.sync())
		r.log.Tick(r.clk.Wall())
	}
	step(r.log.DeleteBefore(1))
	r.log.Tick(r.clk.Wall())
	all, recovery, err := imageNames(t, r.log, snapshotSuffix)
	if err != nil || len(all) != 4 || recovery != 4 {
		t.Fatalf("snapshots %v, recovery point %d, %v", all, recovery, err)
	}

	r.spoil(all[1], all[3])
	if got, recovery, err := imageNames(t, r.log, snapshotSuffix); err != nil || recovery != 3 ||
		!slices.Equal(got, []string{all[0], all[2]}) {
		t.Fatalf("with two damaged: snapshots %v, recovery point %d, %v", got, recovery, err)
	}
	r.spoil(all[0], all[2])
	if _, _, err := imageNames(t, r.log, snapshotSuffix); err == nil || Corrupt(err) {
		t.Fatalf("without the state of the deleted batch: %v", err)
	}
	then(r)
	if got, recovery, err := imageNames(t, r.log, snapshotSuffix); err != nil || recovery != 4 ||
		!slices.Equal(got, all[3:]) {
		t.Fatalf("afterwards: snapshots %v, recovery point %d, %v", got, recovery, err)
	}
}

func TestImageTakesNoDamagedIDFile(t *testing.T) {
	x := newIDTopic(t, 1)
	r := x.parts[0]
	x.send(0, 1, 0, "a")
	r.restart()
	x.show()
	files, _, err := imageNames(t, r.log, idmap.FilePrefix)
	if err != nil || len(files) != 1 {
		t.Fatalf("id files %v, %v", files, err)
	}
	r.spoil(files...)
	if files, _, err = imageNames(t, r.log, idmap.FilePrefix); err != nil || len(files) > 0 || len(r.ev.faulted()) != 1 {
		t.Fatalf("id files %v, %v; faults %v", files, err, r.ev.faulted())
	}
}
