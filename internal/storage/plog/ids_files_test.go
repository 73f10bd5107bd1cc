package plog

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/storage/idmap"
	"sekali/internal/vfs"
	"sekali/pidmap"
)

// randomStep writes to partition 0 as three transactional producers and a plain one do; what is rejected stays so.
func (x *idTopic) randomStep(rng *rand.Rand, step int) {
	pid, ids := rng.Int64N(4), series(3*step-rng.IntN(20), 1+rng.IntN(6))
	switch op := rng.IntN(10); {
	case op < 2 && pid > 0:
		x.end(0, pid, op == 0)
	case pid > 0:
		_, _ = x.try(0, pid, inTxn, ids...)
	default:
		_, _ = x.try(0, pid, batch.Attrs(rng.IntN(5)), ids...)
	}
}

// I14, for ids.
func TestTheTableIsAFunctionOfTheLog(t *testing.T) {
	for seed := range uint64(6) {
		rng := rand.New(rand.NewPCG(seed, 0))
		x := newIDTopic(t, 1, func(o *Options) {
			o.Config.SegmentBytes, o.Config.RetainBytes, o.Config.Compact = 1000, 0, seed%2 == 0
		})
		r := x.parts[0]
		for step := range 120 {
			x.randomStep(rng, step)
			switch rng.IntN(16) {
			case 0, 1:
				x.pass(20 * time.Second)
				_, err := r.log.Clean(CleanIn{Now: r.clk.Wall(), Keys: 100})
				succeeds(t, err)
			case 2:
				succeeds(t, r.log.DeleteBefore(max(r.log.Offsets().High-60, 0)))
			case 3, 4, 5:
				succeeds(t, r.sync())
				live := tableOf(r.log)
				switch rng.IntN(3) {
				case 0:
					r.close()
				case 1:
					x.randomStep(rng, step) // never flushed
					r.crash(crashAll)
				case 2:
					r.kill()
					r.loseIDFiles()
				}
				r.open(false)
				x.show()
				sameTable(t, "seed "+itoa(int64(seed))+" step "+itoa(int64(step)), r.log, live)
				x.resumeProducers()
			}
		}
		if faults := r.idFaults(); len(faults) > 0 {
			t.Errorf("seed %d: %q", seed, faults)
		}
	}
}

// resumeProducers takes the sequence numbers of partition 0 from its log.
func (x *idTopic) resumeProducers() {
	clear(x.seqs)
	x.parts[0].log.Producers(func(p pidmap.Producer) bool {
		if p.N > 0 {
			x.seqs[[2]int64{0, p.PID}] = p.Stamps[p.N-1].LastSeq + 1
		}
		return true
	})
}

// largeTable has a full file and a newest one on disk, and enough more ids in the log for another full file. It has
// forgotten a part of the first.
func largeTable(t *testing.T) *idTopic {
	x := newIDTopic(t, 1, atMostIDs(100_000), idsWith(func(c *idmap.Config) { c.Forget = true }),
		func(o *Options) { o.Config.SegmentBytes = 16 << 20 })
	for at := 0; at < 140_000; at += 10_000 {
		if x.send(0, 1, 0, series(at, 10_000)...); at == 70_000 {
			x.send(0, 2, inTxn, "pending")
			x.pass(checkpointAge)
		}
	}
	return x
}

func TestIDFilesOutlastACrashWhileTheyAreWritten(t *testing.T) {
	x := largeTable(t)
	r := x.parts[0]
	live := tableOf(r.log)
	r.kill()
	for step, done := 0, false; !done; step++ {
		disk := &idChanges{FS: r.mem, left: step}
		r.fs = disk
		r.open(false)
		r.log.closeIDs()
		done = disk.left >= 0
		r.crash(crashAll)
		r.ev.faults = nil
		r.open(false)
		if sameTable(t, "step "+itoa(int64(step)), r.log, live); len(r.idFaults()) > 0 {
			t.Fatalf("step %d: %q", step, r.idFaults())
		}
		r.kill()
	}
}

// idChanges fails every renaming and removal of an id file after some.
type idChanges struct {
	vfs.FS
	left int
}

func (d *idChanges) Rename(from, to string) error {
	if d.fails(to) {
		return errWaiting
	}
	return d.FS.Rename(from, to)
}

func (d *idChanges) Remove(name string) error {
	if d.fails(name) {
		return errWaiting
	}
	return d.FS.Remove(name)
}

func (d *idChanges) fails(name string) bool {
	if !strings.Contains(name, idmap.FilePrefix) {
		return false
	}
	d.left--
	return d.left < 0
}

func TestIDFilesKeepTheDatesAndGoWithTheirIDs(t *testing.T) {
	x := largeTable(t)
	r := x.parts[0]
	x.pass(checkpointAge)
	live := tableOf(r.log)
	x.killAll()
	if sameTable(t, "from the files", r.log, live); r.log.IDStats().Age != 2*checkpointAge || len(r.idFileNames()) != 3 {
		t.Errorf("%+v from %q", r.log.IDStats(), r.idFileNames())
	}
	if x.pass(testWindow); r.log.IDStats().IDs != 1 || len(r.idFileNames()) != 1 {
		t.Errorf("after the window: %+v in %q", r.log.IDStats(), r.idFileNames())
	}
}

func TestUnusableIDFilesCostOnlyTheDates(t *testing.T) {
	for name, spoil := range map[string]func(f *idmap.File) []byte{
		"empty":         func(*idmap.File) []byte { return nil },
		"cut short":     func(f *idmap.File) []byte { return f.Encode()[:100] },
		"other topic":   func(f *idmap.File) []byte { f.TopicID[0]++; return f.Encode() },
		"other header":  func(f *idmap.File) []byte { f.Header = "x"; return f.Encode() },
		"other epoch":   func(f *idmap.File) []byte { f.Epoch++; return f.Encode() },
		"other end":     func(f *idmap.File) []byte { f.End++; return f.Encode() },
		"not newest":    func(f *idmap.File) []byte { f.Newest = false; return f.Encode() },
		"lacks another": func(f *idmap.File) []byte { f.Full = []idmap.FileRef{{Offset: 1}}; return f.Encode() },
	} {
		x := newIDTopic(t, 1)
		r := x.parts[0]
		x.send(0, 1, 0, "a", "b")
		live := tableOf(r.log)
		r.close()
		f, err := idmap.Decode(r.file(idmap.Name(2)))
		succeeds(t, err)
		f.Runs[0].Entries[0].Content++
		r.write(idmap.Name(2), spoil(f))
		r.open(true)
		if sameTable(t, name, r.log, live); len(r.idFaults()) != 1 {
			t.Errorf("%s: %q", name, r.idFaults())
		}
	}
}

func TestADamagedAbortMarkerSettlesNoID(t *testing.T) {
	x := newIDTopic(t, 1, smallSegments)
	r := x.parts[0]
	x.send(0, 1, inTxn, "aborted")
	at := r.log.Size()
	x.end(0, 1, false)
	for _, id := range series(0, 8) {
		x.send(0, 1, inTxn, id)
	}
	x.end(0, 1, true)
	r.close()
	r.loseIDFiles()
	b := r.file(logName(0))
	b[at+batch.HeaderLen+2] ^= 1
	r.write(logName(0), b)
	r.open(true)
	x.show()
	responded(t, x.send(0, 2, 0, "aborted", "7"), 11, "1:0@9")
	if len(r.idFaults()) != 1 {
		t.Errorf("faults: %q", r.ev.faulted())
	}
}

func TestATrimmedAbortMarkerHidesNoRetriedID(t *testing.T) {
	x := newIDTopic(t, 1)
	r := x.parts[0]
	x.send(0, 1, inTxn, "a")
	x.pass(checkpointAge) // the file has the id as pending
	x.end(0, 1, false)

	x.send(0, 1, inTxn, "a")
	x.end(0, 1, true)
	succeeds(t, r.sync())
	succeeds(t, r.log.DeleteBefore(2))

	x.killAll()
	responded(t, x.send(0, 2, 0, "b", "a"), 4, "1:0@2")
}

func (r *rig) idFaults() []string {
	return slices.DeleteFunc(r.ev.faulted(), func(f string) bool { return !strings.HasPrefix(f, opIDs) })
}
