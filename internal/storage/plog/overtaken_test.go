package plog

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/testkit/plant"
	"sekali/internal/testkit/slow"
)

// removers are the ways in which a segment leaves a log beside its readers. A truncation waits for them instead.
var removers = map[string]func(*race){
	"retention by size": func(r *race) { r.keepHouse(func(c *Config) { c.RetainBytes = 1000 }) },
	"retention by time": func(r *race) {
		r.clk.Advance(time.Hour)
		r.keepHouse(func(c *Config) { c.RetainMs = 60_000 })
	},
	"trim": func(r *race) {
		r.must(r.log.DeleteBefore(r.log.segs[1].ID().Base + 1))
		r.keepHouse(func(*Config) {})
	},
	"upload": func(r *race) {
		tiered := func(c *Config) { c.Tier = TierConfig{On: true, LocalMs: -1} }
		r.mark = TierMark{Known: true, End: r.log.segs[2].ID().Base}
		r.keepHouse(tiered)
		Tiered(r.log).Release(r.mark.End)
		r.keepHouse(tiered)
	},
	"compaction in place":     func(r *race) { r.compact(700) },
	"compaction with a merge": func(r *race) { r.compact(1 << 20) },
	"compaction of markers": func(r *race) {
		for range 4 {
			r.compact(1 << 20)
			r.clk.Advance(time.Hour)
			r.log.firstDirty.Store(1) // a pass needs something dirty, and inside a round nothing new becomes stable
		}
		if r.firstBatch().BaseOffset() < 2 {
			r.failf("the first transaction's marker is still there")
		}
	},
}

// racer is one way to read a log. It judges what it gets.
type racer struct {
	read        func(*race)
	replicaOnly bool
	// It keeps compaction away for as long as it runs, or is not used on a compacted log.
	excludesCompaction bool
}

func fetcher(in ReadIn) racer { return racer{read: func(r *race) { r.fetch(in) }} }

var racers = map[string]racer{
	"mapped":        fetcher(ReadIn{Committed: true, Pieces: true}),
	"copied":        fetcher(ReadIn{Committed: true, Copy: true}),
	"later":         fetcher(ReadIn{Committed: true, Later: true}),
	"short":         fetcher(ReadIn{Committed: true, BytesMax: 600, Verify: true}),
	"without empty": fetcher(ReadIn{Committed: true, SkipEmpty: true}),
	"no markers":    fetcher(ReadIn{Committed: true, SkipEmpty: true, SkipMarkers: true}),
	"by time":       {read: (*race).lookUpTimes},
	"follower":      {read: (*race).follow, replicaOnly: true},
	"uploader":      {read: (*race).upload, excludesCompaction: true},
	"cleaner":       {read: func(r *race) { r.compact(1 << 20) }, excludesCompaction: true},
	"backup":        {read: (*race).backUp, excludesCompaction: true},
}

// deleted reports whether a read has failed only because the log start has passed it.
func (r *race) deleted(err error, from int64) bool {
	return errors.Is(err, ErrRange) && from < r.log.Offsets().Start
}

func (r *race) fetch(in ReadIn) {
	var f Fetch
	defer f.Release()
	in.From, in.BytesMax = r.log.Offsets().Start, cmp.Or(in.BytesMax, 1<<20)
	err := r.log.Read(in, &f)
	if r.deleted(err, in.From) {
		return
	}
	r.must(err)

	r.step() // the response is not sent yet
	later, err := io.ReadAll(&f)
	r.must(err)

	to := f.Stable
	if f.More && f.Size > 0 {
		to = -1
	}
	r.judge(append(slices.Concat(f.Parts...), later...), f.Aborted, in.From, to)
}

func (r *race) firstBatch() batch.View {
	var f Fetch
	defer f.Release()
	r.must(r.log.Read(ReadIn{AtLeast1: true, SkipEmpty: true}, &f))
	return slices.Clone(f.Parts[0])
}

// lookUpTimes requires of each search what it finds before the removal, or after it.
func (r *race) lookUpTimes() {
	byTime := func() (int64, int64, error) { return r.log.OffsetForTime(testWall + 3) }
	for _, search := range []func() (int64, int64, error){byTime, r.log.OffsetOfMaxTime} {
		find := func() int64 {
			offset, _, err := search()
			r.must(err)
			return offset
		}
		undisturbed := func() int64 {
			defer func(steps int) { r.steps = steps }(r.steps)
			r.steps = math.MaxInt
			return find()
		}

		if before, got, after := undisturbed(), find(), undisturbed(); got != before && got != after {
			r.failf("a search finds offset %d, but %d before and %d afterwards", got, before, after)
		}
	}
}

// follow requires every record, or the word that the log has them no more.
func (r *race) follow() {
	var f Fetch
	defer f.Release()
	want := len(r.fates)
	_, err := r.log.ReadTail(r.log.Epoch(), 0, 1<<20, &f)
	if errors.Is(err, ErrSparse) && r.log.DenseFrom() > 0 {
		return
	}
	r.must(err)

	got := 0
	_, err = eachRecord(slices.Concat(f.Parts...), nil, func(int64, string, bool) { got++ })
	r.must(err)
	if got != want {
		r.failf("a follower gets %d of %d records", got, want)
	}
}

func (r *race) upload() {
	from := r.log.Offsets().Start
	part, err := Tiered(r.log).Pin(from)
	if r.deleted(err, from) {
		return
	}
	r.must(err)
	defer part.Release()

	var raw []byte
	r.must(part.Batches(func(v batch.View) error {
		raw = append(raw, v...)
		r.step()
		return nil
	}))
	r.judge(raw, part.Aborted, from, part.Next)
}

func (r *race) backUp() {
	image, err := r.log.Image()
	r.must(err)
	defer image.Release()
	r.step()

	restored := race{rig: copyImage(r.t, r.rig, image), name: r.name, fates: r.fates}
	r.must(restored.sync())
	if got := restored.log.Offsets(); got.Start != 0 || got.Stable != image.End {
		r.failf("the image of the offsets below %d opens with %+v", image.End, got)
	}
	restored.fetch(ReadIn{Committed: true})
	restored.close()
}

// raceAt runs a remover after so many steps of a read, and reports whether the read has that many.
func raceAt(t *testing.T, c circumstances, reader racer, remover func(*race), step int) (reached bool) {
	r := newRace(t, c)
	r.name = fmt.Sprintf("%+v, step %d", c, step)
	unpin := r.pinAll()

	r.steps = step
	r.overtake = func() {
		reached = true
		r.remove(remover)
	}
	reader.read(r)
	r.overtake = nil

	unpin()
	if r.endRound != nil {
		r.endRound()
	}
	r.fetch(ReadIn{Committed: true})
	if faults := r.ev.faulted(); len(faults) > 0 {
		r.failf("a removal is reported as a fault: %v", faults)
	}
	r.close()
	return reached
}

// raceAll runs every remover at every step of a reader.
func raceAll(t *testing.T, c circumstances, name string) {
	reader := racers[name]
	if reader.replicaOnly && !c.replica {
		return
	}

	for removal, remover := range removers {
		if reader.excludesCompaction && strings.HasPrefix(removal, "compaction") {
			continue
		}

		t.Run(name+"/"+removal, func(t *testing.T) {
			steps := 0
			for raceAt(t, c, reader, remover, steps) {
				steps++
			}
			if steps == 0 {
				t.Error("the read was never interrupted")
			}
		})
	}
}

func TestRemoversOvertakeAFetch(t *testing.T) {
	raceAll(t, circumstances{inRound: true}, "copied")
	raceAll(t, circumstances{pinned: true}, "without empty")
}

func TestRemoversOvertakeEveryReader(t *testing.T) {
	slow.Sweep(t)
	for i := range 16 {
		for name := range racers {
			raceAll(t, circumstances{replica: i&1 != 0, cold: i&2 != 0, pinned: i&4 != 0, inRound: i&8 != 0}, name)
		}
	}
}

func TestATruncationWaitsAtEveryStepOfARead(t *testing.T) {
	r := newRace(t, circumstances{replica: true})
	steps := 0
	r.steps, r.overtake = 0, func() {
		r.steps = 0
		steps++
		if r.log.rep.gate.TryLock() {
			r.log.rep.gate.Unlock()
			t.Errorf("a truncation can begin at step %d", steps)
		}
	}

	r.firstBatch()
	r.follow()
	r.lookUpTimes()
	if steps == 0 {
		t.Error("no read was interrupted")
	}
}

// Each plant takes one part of a read from a later view than the rest.
func TestCanaryOneView(t *testing.T) {
	slow.Sweep(t)
	const later = "if PLANT { v = l.view.Load() }\n@"
	plants := []struct{ name, file, right, wrong, want string }{
		{"aborts", "read.go", "err = v.aborted(", later, "the aborted record at offset 0 is shown"},
		{"segments", "read.go", "var upto int64", later, "past their limit|is shown|is hidden|offline"},
		{"limit", "read.go", "limit = v.locate(limit)", "if !PLANT { @ }", "offline"},
		{"empty run", "skipempty.go", "run, from :=", "if PLANT { known = &l.view.Load().emptyRun }\n@", "is hidden"},
	}

	overlay := plant.Overlay{}
	for _, p := range plants {
		path, err := filepath.Abs(p.file)
		succeeds(t, err)
		overlay.Add(t, p.name, path, p.right, p.wrong)
	}

	tests := overlay.Build(t)
	for _, p := range plants {
		out, err := tests.Run(t, p.name, "-test.run=^TestRemoversOvertakeAFetch$")
		if err == nil || !regexp.MustCompile(p.want).MatchString(out) {
			t.Errorf("the plant %q is not caught by %q:\n%s", p.name, p.want, out)
		}
	}
}
