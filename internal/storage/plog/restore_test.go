package plog

import (
	"errors"
	"os"
	"testing"

	"sekali/batch"
)

func TestReplicaTakesNoIDsUntilTheirBatchesAreRestored(t *testing.T) {
	x := newIDTopic(t, 1, replicated, smallSegments)
	r := x.parts[0]
	x.leadAll(1)
	for _, id := range series(0, 8) {
		x.send(0, 1, 0, id)
	}
	r.commitAll()
	r.close()
	r.loseIDFiles()
	good, bad := r.file(logName(0)), r.file(logName(0))
	bad[batch.HeaderLen+2] ^= 1
	r.write(logName(0), bad)
	r.open(true)
	x.show()
	x.leadAll(2)
	if _, err := x.try(0, 2, 0, "0"); err == nil || !r.log.Damaged() {
		t.Fatalf("a duplicate of the damaged record: %v; damaged: %v", err, r.log.Damaged())
	}

	stretch := r.log.Damage()[0]
	succeeds(t, r.log.Restore(stretch, func() error {
		f, err := r.log.o.FS.OpenFile(stretch.Path, os.O_RDWR, 0)
		succeeds(t, err)
		_, err = f.WriteAt(good[:stretch.To], 0)
		return errors.Join(err, f.Close())
	}))
	succeeds(t, r.log.Restore(stretch, nil))
	if err := r.log.Restore(stretch, nil); !errors.Is(err, ErrNotDamaged) || r.log.Damaged() {
		t.Fatalf("restored again: %v; damaged: %v", err, r.log.Damaged())
	}
	r.tickIDs()
	responded(t, x.send(0, 3, 0, "0"), 0, "0:0@0")
}

func TestFollowerWhoseLastEpochBeganLaterIsSeeded(t *testing.T) {
	x := newIDTopic(t, 1, replicated)
	x.leadAll(4)
	x.send(0, 1, 0, "a")
	x.leadAll(5)
	x.send(0, 1, 0, "b")
	for epoch, want := range map[int32]Prefix{4: {}, 5: {Seed: true}} {
		if got, err := x.parts[0].log.CheckPrefix(5, 1, epoch, 0); err != nil || got != want {
			t.Errorf("last epoch %d: %+v, %v", epoch, got, err)
		}
	}
}
