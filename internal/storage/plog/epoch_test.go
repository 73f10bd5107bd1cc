package plog

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"

	"sekali/internal/vfs"
)

// TestEpochEndTable: the rules of OffsetForLeaderEpoch (spec on-disk 7) row by row.
func TestEpochEndTable(t *testing.T) {
	list := []epochStart{{2, 0}, {4, 10}, {7, 25}}
	for _, c := range []struct {
		what   string
		list   []epochStart
		latest int32
		ask    int32
		epoch  int32
		end    int64
	}{
		{"latest with an entry", list, 7, 7, 7, 40},
		{"latest without an entry yet", list, 9, 9, 9, 40},
		{"last entry under a newer latest", list, 9, 7, 7, 40},
		{"between the last entry and latest", list, 9, 8, 7, 40},
		{"above latest", list, 9, 10, -1, -1},
		{"none", list, 9, -1, -1, -1},
		{"below all", list, 9, 1, 1, 0},
		{"an entry", list, 9, 2, 2, 10},
		{"between entries", list, 9, 3, 2, 10},
		{"between later entries", list, 9, 6, 4, 25},
		{"no entries", nil, 3, 2, 2, 40},
		{"no entries, latest", nil, 3, 3, 3, 40},
	} {
		if epoch, end := epochEnd(c.list, c.latest, 40, c.ask); epoch != c.epoch || end != c.end {
			t.Errorf("%s: %d, %d; want %d, %d", c.what, epoch, end, c.epoch, c.end)
		}
	}
}

func TestEpochListRules(t *testing.T) {
	list := []epochStart{{2, 0}, {4, 10}, {7, 25}}
	for _, c := range []struct {
		what string
		got  []epochStart
		want string
	}{
		{"append", addEpoch(list, 9, 40), "[{2 0} {4 10} {7 25} {9 40}]"},
		{"an epoch that wrote nothing goes", addEpoch(list, 9, 25), "[{2 0} {4 10} {9 25}]"},
		{"lower epoch", addEpoch(list, 4, 40), "[{2 0} {4 40}]"},
		{"cut the head inside an epoch", cutEpochs(list, 12, 100), "[{4 12} {7 25}]"},
		{"cut the head on a border", cutEpochs(list, 10, 100), "[{4 10} {7 25}]"},
		{"cut the head above all", cutEpochs(list, 99, 100), "[{7 99}]"},
		{"cut the tail", cutEpochs(list, 0, 25), "[{2 0} {4 10}]"},
		{"cut all", cutEpochs(list, 0, 0), "[]"},
	} {
		if got := fmt.Sprint(c.got); got != c.want {
			t.Errorf("%s: %s, want %s", c.what, got, c.want)
		}
	}
	if fmt.Sprint(list) != "[{2 0} {4 10} {7 25}]" {
		t.Error("a published list was changed")
	}
}

// secondStart is a log with offset 0 of epoch 1, opened again under the next epoch.
func secondStart(t *testing.T) (*rig, *vfs.Injector) {
	r := newRig(t)
	r.p(1, 0, 0, 1)
	inj := r.inject()
	r.restart()
	return r, inj
}

func (r *rig) wantEpochFile(want string) {
	r.t.Helper()
	if got := strings.Join(strings.Fields(string(r.file(EpochFile)))[2:], " "); got != want {
		r.t.Fatalf("the file has %q, want %q", got, want)
	}
}

// TestFirstAppendFlushesNothing: the epoch file may lag, over any number of crashes; the scan rebuilds the rest.
func TestFirstAppendFlushesNothing(t *testing.T) {
	r, inj := secondStart(t)
	flushes := 0
	for _, op := range []string{"datasync", "syncdir", "rename"} {
		inj.Add(vfs.Rule{Op: op, Do: func() { flushes++ }})
	}
	if _, err := r.log.Append(in(numbered(1, 0, 1, 1))); err != nil || flushes != 0 {
		t.Fatalf("%d flushes, %v", flushes, err)
	}
	for seq := int32(2); seq < 4; seq++ {
		r.sync()
		r.kill()
		r.open(false)
		r.p(1, 0, seq, 1)
	}
	r.wantEpochFile("1 0")
	if got := fmt.Sprint(*r.log.epochs.Load()); got != "[{1 0} {2 1} {3 2} {4 3}]" {
		t.Fatalf("epochs %s", got)
	}
	r.kill()
	r.open(false)
	r.close() // without an append: what the scan has found is saved too
	r.wantEpochFile("1 0 2 1 3 2 4 3")
}

// TestEpochIsOnDiskBeforeTheMarks: neither the recovery point nor the log start passes an epoch that the file lacks.
func TestEpochIsOnDiskBeforeTheMarks(t *testing.T) {
	for name, raise := range map[string]func(r *rig){
		"checkpoint": func(r *rig) { r.log.ck.wanted = true; r.log.Tick(testWall) },
		"close":      func(r *rig) { r.close() },
		"log start":  func(r *rig) { r.log.DeleteBefore(2) },
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := secondStart(t)
			r.p(1, 0, 1, 1)
			raised := false
			r.marks.fn = func(kind MarkKind, offset int64) error {
				if offset == 2 && kind != MarkDurable && !raised {
					raised = true
					r.wantEpochFile("1 0 2 1")
				}
				return nil
			}
			if raise(r); !raised {
				t.Fatal("no mark was raised")
			}
		})
	}
}

// TestEpochCannotBeStored: on a full disk the recovery point waits, appends and deletions do not.
func TestEpochCannotBeStored(t *testing.T) {
	r, inj := secondStart(t)
	full := inj.Add(vfs.Rule{Op: "writeat", Match: EpochFile + ".tmp", Err: errNoSpace})
	r.run(1, []step{{"1", 0, 1, 1, 1, false, ok}, {"2", 0, 2, 1, 2, false, ok}})
	r.log.ck.wanted = true
	r.log.Tick(testWall)
	if err := errors.Join(r.log.DeleteBefore(2), r.log.Err()); err != nil || r.marks.get(MarkRecovery) != 1 {
		t.Fatalf("recovery point %d, %v", r.marks.get(MarkRecovery), err)
	}
	full.Remove()
	r.log.Tick(testWall)
	if got := r.marks.get(MarkRecovery); got != 3 {
		t.Fatalf("recovery point %d", got)
	}
	r.wantEpochFile("2 2")
}

// TestEpochFileDamage: a checkpoint that is missing or damaged is made anew from the batches.
func TestEpochFileDamage(t *testing.T) {
	for name, damage := range map[string]func(r *rig){
		"removed":  func(r *rig) { r.fs.Remove(path.Join(testDir, EpochFile)) },
		"garbage":  func(r *rig) { r.write(EpochFile, []byte("0\n2\nx y\n")) },
		"half":     func(r *rig) { b := r.file(EpochFile); r.write(EpochFile, b[:len(b)-4]) },
		"too high": func(r *rig) { r.write(EpochFile, []byte("0\n3\n1 0\n2 3\n8 6\n")) },
		"too low":  func(r *rig) { r.write(EpochFile, []byte("0\n2\n1 0\n2 3\n")) },
		"a digit": func(r *rig) {
			r.write(EpochFile, []byte(strings.Replace(string(r.file(EpochFile)), "\n2 3", "\n2 2", 1)))
		},
		"unordered": func(r *rig) { r.write(EpochFile, []byte("0\n2\n3 4\n2 9\n")) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, func(o *Options) { o.Config.SegmentBytes = 300 })
			for i := range int32(9) {
				r.p(1, 0, i, 1)
				if i%3 == 2 {
					r.restart()
				}
			}
			r.close()
			want := fmt.Sprint(*r.log.epochs.Load())
			if strings.Count(want, "{") != 3 {
				t.Fatalf("epochs %s", want)
			}
			damage(r)
			r.open(true)
			if got := fmt.Sprint(*r.log.epochs.Load()); got != want {
				t.Fatalf("%s, want %s", got, want)
			}
		})
	}
}

// TestACopiedLogKeepsItsHigherEpoch: batches never fall below the epoch of those before.
func TestACopiedLogKeepsItsHigherEpoch(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Epoch = 37 })
	r.p(1, 0, 0, 1)
	r.o.Epoch = 1
	r.restart()
	if r.log.Epoch() != 37 {
		t.Fatalf("epoch %d", r.log.Epoch())
	}
	r.run(1, []step{{"next", 0, 1, 1, 1, false, ok}})
	r.kill()
	r.open(false)
	if got := r.stored(); len(got) != 2 {
		t.Fatalf("%v", got)
	}
}

// TestEmptyEpochFileOfAnEmptiedLog: where every batch is below the log start, a file without entries is right.
func TestEmptyEpochFileOfAnEmptiedLog(t *testing.T) {
	r := newRig(t)
	r.p(1, 0, 0, 1)
	if err := r.log.DeleteBefore(1); err != nil {
		t.Fatal(err)
	}
	r.close()
	r.write(EpochFile, encodeEpochs(nil))
	r.open(true)
	if len(r.ev.faults) != 0 {
		t.Fatal(r.ev.faults)
	}
}
