package idrun

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"testing"

	"sekali/internal/storage/idmap"
	"sekali/internal/vfs"
)

const (
	testDir    = "/p"
	testSecret = 0x9e3779b97f4a7c15
)

func succeeds(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func memDir(t testing.TB) (*Dir, *vfs.Mem) {
	mem := vfs.NewMem()
	succeeds(t, vfs.MkdirAllSync(mem, testDir, 0o755))
	return NewDir(mem, testDir, new(idmap.Node)), mem
}

// entries returns n entries with the offsets from one on. Equal offsets give equal entries.
func entries(from, n int) []idmap.Entry {
	all := make([]idmap.Entry, n)
	for i := range all {
		rng := rand.NewPCG(uint64(from+i), 7)
		all[i] = idmap.Entry{Digest: idmap.Digest{rng.Uint64(), rng.Uint64()}, Content: rng.Uint64(), Offset: int64(from + i)}
	}
	return all
}

func infoOf(all []idmap.Entry) idmap.RunInfo {
	return idmap.RunInfo{Secret: testSecret, IDs: int64(len(all)), Low: all[0].Offset, High: all[len(all)-1].Offset}
}

func write(t testing.TB, d *Dir, all []idmap.Entry) *Run {
	t.Helper()
	r, err := d.Write(infoOf(all), all)
	succeeds(t, err)
	return r
}

func idsOf(all []idmap.Entry) []idmap.ID {
	ids := make([]idmap.ID, len(all))
	for i := range all {
		ids[i].Digest = all[i].Digest
	}
	return ids
}

func find(r *Run, wanted []idmap.Entry) (found []idmap.Entry, err error) {
	s := NewSearch(idsOf(wanted))
	defer s.Release()
	err = s.In(r, func(_ int, e idmap.Entry) { found = append(found, e) })
	return found, err
}

// holds checks a run by all ways of reading it.
func holds(t *testing.T, r *Run, want []idmap.Entry) {
	t.Helper()
	succeeds(t, r.Verify())

	found, err := find(r, want)
	if err != nil || !slices.Equal(found, want) {
		t.Fatalf("found %d of %d entries: %v", len(found), len(want), err)
	}

	var listed []idmap.Entry
	succeeds(t, r.Each(func(e idmap.Entry) error {
		listed = append(listed, e)
		return nil
	}))
	slices.SortFunc(listed, func(a, b idmap.Entry) int { return cmp.Compare(a.Offset, b.Offset) })
	if !slices.Equal(listed, want) {
		t.Fatalf("listed %d entries, want %d", len(listed), len(want))
	}
}

func merge(t testing.TB, d *Dir, step int, in ...*Run) *Run {
	t.Helper()
	m, err := d.Merge(in)
	for err == nil {
		var r *Run
		r, err = m.Step(step)
		if r != nil {
			return r
		}
	}
	t.Fatal(err)
	return nil
}

func files(t testing.TB, fsys vfs.FS) int {
	names, err := fsys.ReadDir(testDir)
	succeeds(t, err)
	return len(names)
}

func TestARunOfAnySizeSurvivesAPowerCut(t *testing.T) {
	for _, n := range []int{1, 2, 119, 120, 127, 128, 1512, 7679, 7680, 40_000} {
		d, mem := memDir(t)
		want := entries(5, n)
		info := write(t, d, want).Info()

		r, err := Open(mem.Crash(vfs.CrashPlan{}), testDir, info)
		succeeds(t, err)
		holds(t, r, want)
		if found, err := find(r, entries(5+n, 1000)); len(found) > 0 || err != nil {
			t.Errorf("%d ids: found %v, %v", n, found, err)
		}
	}
}

func TestFewNewIDsReadAPage(t *testing.T) {
	d, _ := memDir(t)
	r := write(t, d, entries(0, 100_000))

	_, err := find(r, entries(100_000, 100_000))
	if reads := d.PageReads(); err != nil || reads > 100 {
		t.Errorf("%d pages were read for 100,000 new ids: %v", reads, err)
	}
	if perID := Bytes(r.Info()) / 100_000; perID > 37 {
		t.Errorf("an id takes %d bytes", perID)
	}
}

func TestEntriesWithOneKeyGoOnInTheNextPages(t *testing.T) {
	for _, key := range []uint64{0, 1 << 63, math.MaxUint64} {
		d, _ := memDir(t)
		want := entries(0, 1000)
		for i := range 3 * pageSlots {
			want[i].Digest[0] = key
		}

		info := infoOf(want)
		info.Secret = 1
		r, err := d.Write(info, want)
		succeeds(t, err)
		holds(t, r, want)
	}
}

func TestAMergeKeepsEveryCopy(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 30 {
		d, mem := memDir(t)
		var in []*Run
		var want []idmap.Entry
		for range 1 + rng.IntN(6) {
			part := entries(len(want), 1+rng.IntN(1<<rng.IntN(13)))
			in, want = append(in, write(t, d, part)), append(want, part...)
		}

		r := merge(t, d, 1+rng.IntN(3000), in...)
		holds(t, r, want)
		if found, err := find(merge(t, d, 500, r, in[0]), want[:1]); len(found) != 2 || err != nil {
			t.Fatalf("of an id in both runs: %v, %v", found, err)
		}
		if n := files(t, mem); n != len(in)+2 {
			t.Fatalf("%d files after merging %d", n, len(in))
		}
	}
}

// spoilings returns a file with a flipped bit, a zeroed sector, a misplaced page or its end cut off, all over it.
func spoilings(file, other []byte) (all [][]byte) {
	spoil := func(change func(b []byte)) {
		b := bytes.Clone(file)
		change(b)
		if !bytes.Equal(b, file) {
			all = append(all, b)
		}
	}

	for at := 0; at < len(file); at += 211 {
		spoil(func(b []byte) { b[at] ^= 1 << (at % 8) })
	}
	for at := 0; at < len(file); at += 512 {
		spoil(func(b []byte) { clear(b[at : at+512]) })
	}
	for at := 0; at < len(file); at += pageBytes {
		spoil(func(b []byte) { copy(b[at:at+pageBytes], file[(at+pageBytes)%len(file):]) })
		spoil(func(b []byte) { copy(b[at:at+pageBytes], other[at:]) })
		all = append(all, file[:at])
	}
	return all
}

func overwrite(t testing.TB, fsys vfs.FS, name string, content []byte) {
	f, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	succeeds(t, err)
	_, err = f.WriteAt(content, 0)
	succeeds(t, errors.Join(err, f.Close()))
}

func contentOf(t testing.TB, r *Run) []byte {
	b, err := io.ReadAll(r.Reader())
	succeeds(t, err)
	return b
}

// neverMisses checks that a search finds each stored id or fails, and that Verify notices the damage.
func neverMisses(t *testing.T, r *Run, want []idmap.Entry) {
	t.Helper()
	for i := range want {
		found, err := find(r, want[i:i+1])
		if !errors.Is(err, ErrDamaged) && !slices.Equal(found, want[i:i+1]) {
			t.Fatalf("entry %d: found %v, %v", i, found, err)
		}
	}
	if err := r.Verify(); !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrFilter) {
		t.Fatalf("verified: %v", err)
	}
}

func TestDamageNeverHidesAnID(t *testing.T) {
	d, mem := memDir(t)
	want := entries(0, 400)
	sound := write(t, d, want)
	file := contentOf(t, sound)

	for _, spoiled := range spoilings(file, contentOf(t, write(t, d, entries(400, 400)))) {
		overwrite(t, mem, sound.name, file)
		r, err := Open(mem, testDir, sound.info)
		succeeds(t, err)
		overwrite(t, mem, sound.name, spoiled)
		neverMisses(t, r, want)
		r.Close()

		r, err = Open(mem, testDir, sound.info)
		if !errors.Is(err, ErrDamaged) {
			succeeds(t, err)
			neverMisses(t, r, want[:50])
			r.Close()
		}
	}
}

func TestAMappingThatCannotBeReadIsDamage(t *testing.T) {
	d := NewDir(vfs.OS(), t.TempDir(), new(idmap.Node))
	want := entries(0, 10_000)
	r := write(t, d, want)
	defer r.Close()

	overwrite(t, d.fs, r.name, nil)
	for range 2 {
		if _, err := find(r, want); !errors.Is(err, ErrDamaged) || !r.Flawed() {
			t.Fatalf("%v, flawed: %t", err, r.Flawed())
		}
	}
}

func TestAMergeMendsAFilterAndStopsAtADamagedPage(t *testing.T) {
	d, mem := memDir(t)
	want := entries(0, 5000)
	r := write(t, d, want)
	file := contentOf(t, r)

	clear(file[headerBytes:r.pageAt])
	overwrite(t, mem, r.name, file)
	if found, err := find(r, want); len(found) != len(want) || err != nil || !r.Flawed() {
		t.Fatalf("without a filter: found %d, %v", len(found), err)
	}
	holds(t, merge(t, d, 1000, r), want)

	file[len(file)-pageBytes] ^= 1
	overwrite(t, mem, r.name, file)
	m, err := d.Merge([]*Run{r})
	succeeds(t, err)
	if _, err := m.Step(len(want)); !errors.Is(err, ErrDamaged) || r.Damage() == nil || files(t, mem) != 2 {
		t.Fatalf("%v, with %d files", err, files(t, mem))
	}
}

func TestAFailedWriteLeavesNoFile(t *testing.T) {
	for nth := 1; ; nth++ {
		_, mem := memDir(t)
		disk := vfs.Inject(mem)
		d := NewDir(disk, testDir, new(idmap.Node))
		rule := disk.Add(vfs.Rule{Nth: nth, Err: syscall.ENOSPC})

		want := entries(0, 10_000)
		r, err := d.Write(infoOf(want), want)
		rule.Remove()
		switch {
		case err == nil:
			holds(t, r, want)
		case files(t, mem) > 0 || d.InUse(idmap.RunName(1)) || d.node.Usage().Runs > 0:
			t.Fatalf("call %d: something is left after %v", nth, err)
		}
		if rule.Hits() == 0 {
			return
		}
	}
}

func TestARunStaysOpenWhileItsSetIsPinned(t *testing.T) {
	d, _ := memDir(t)
	want := entries(0, 10)
	r := write(t, d, want)

	var c Current
	c.Replace([]*Run{r}).Unpin()
	r.Close()
	pinned := c.Pin()
	c.Replace(nil).Unpin()
	holds(t, pinned.Runs()[0], want)

	name := idmap.RunName(r.info.Number)
	if !d.InUse(name) || d.node.Usage().Runs != 1 || c.Pin() != nil {
		t.Fatal("the pinned run is not in use, or the set was not replaced")
	}
	pinned.Unpin()
	if d.InUse(name) || d.node.Usage().Runs != 0 {
		t.Fatal("the run is in use after its last pin")
	}
}

func TestThePolicyKeepsFewRunsAndRewritesLittle(t *testing.T) {
	const window, spills = 13_000, 3 * 13_000 // a day of runs at 10,000 ids a second
	p := Policy{Span: window / 4, Busy: func(*Run) bool { return false }, Fits: func(int64) bool { return true }}

	var runs []*Run
	var written, most int
	for now := range uint32(spills) {
		runs = append(runs, &Run{info: idmap.RunInfo{IDs: 1, First: now, Last: now}})
		runs = slices.DeleteFunc(runs, func(r *Run) bool { return r.info.Last+window < now })
		for in := p.Choose(runs); in != nil; in = p.Choose(runs) {
			all := merged(in)
			runs = append(runs[:len(runs)-len(in)], &Run{info: all})
			written += int(all.IDs)
		}
		most = max(most, len(runs))
	}

	if most > 24 || written > 6*spills {
		t.Errorf("up to %d runs, and each id was merged %.1f times", most, float64(written)/spills)
	}
}

func TestThePolicyPassesOverWhatItMustNotMerge(t *testing.T) {
	var runs []*Run
	for i, ids := range []int64{4000, 4000, 4000, 4000, 1000, 1000, 1000, 1000} {
		runs = append(runs, &Run{info: idmap.RunInfo{IDs: ids, Low: int64(i)}})
	}

	for _, c := range []struct {
		what   string
		change func(*Policy)
		want   int
	}{
		{"nothing", func(*Policy) {}, 8},
		{"a busy run", func(p *Policy) { p.Busy = func(r *Run) bool { return r == runs[3] } }, 4},
		{"expired ids", func(p *Policy) { p.Floor = 1 }, 7},
		{"little space", func(p *Policy) { p.Fits = func(n int64) bool { return n < 200_000 } }, 4},
		{"no space", func(p *Policy) { p.Fits = func(int64) bool { return false } }, 0},
	} {
		p := Policy{Span: 10, Busy: func(*Run) bool { return false }, Fits: func(int64) bool { return true }}
		c.change(&p)
		if got := len(p.Choose(runs)); got != c.want {
			t.Errorf("with %s the last %d runs are merged, want %d", c.what, got, c.want)
		}
	}
}

func FuzzRun(f *testing.F) {
	d, _ := memDir(f)
	f.Add(contentOf(f, write(f, d, entries(0, 3))))
	f.Add([]byte(magic))

	f.Fuzz(func(t *testing.T, file []byte) {
		_, mem := memDir(t)
		overwrite(t, mem, testDir+"/run", file)
		r, err := OpenFile(mem, testDir+"/run")
		if errors.Is(err, ErrDamaged) {
			return
		}
		succeeds(t, err)
		defer r.Close()

		_, searched := find(r, entries(0, 3))
		listed := r.Each(func(idmap.Entry) error { return nil })
		if err := errors.Join(searched, listed); err != nil && !errors.Is(r.Verify(), ErrDamaged) {
			t.Fatalf("Verify misses %v", err)
		}
		if !bytes.Equal(contentOf(t, r), file) {
			t.Fatal("a copy differs from the file")
		}
	})
}

func TestANewRunIsWarmedOnce(t *testing.T) {
	r := write(t, NewDir(vfs.OS(), t.TempDir(), new(idmap.Node)), entries(0, 100))
	defer r.Close()

	if first, second := r.Warm(), r.Warm(); !first || second {
		t.Errorf("the first call read a piece: %t; the second: %t", first, second)
	}
}
