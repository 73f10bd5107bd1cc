package recycle

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/vfs"
)

const segmentBytes = 16 << 10

var oldBytes = bytes.Repeat([]byte("old "), segmentBytes/4)

// rig is one log's directory.
type rig struct {
	t      *testing.T
	dir    string
	clock  *clock.Sim
	pool   *Pool
	spares *Spares
	fs     vfs.FS // as segments see it
	base   int64
	size   int // of a segment
}

func newRig(t *testing.T, fs vfs.FS, dir string) *rig { return newRigOf(t, fs, dir, segmentBytes) }

func newRigOf(t *testing.T, fs vfs.FS, dir string, size int) *rig {
	r := &rig{t: t, dir: dir, clock: clock.NewSim(0), base: 100, size: size}
	r.pool = &Pool{FS: fs, Clock: r.clock, Rand: rand.NewChaCha8([32]byte{}), Begin: func() error { return nil }}
	r.spares = r.pool.For(dir)
	r.fs = r.spares.Wrap(fs, int64(size))
	r.ok(fs.MkdirAll(dir, 0o755), fs.SyncDir(path.Dir(dir)))
	r.spares.Expire(r.base)
	for range 2 {
		f, _ := r.roll()
		r.ok(f.Close())
	}
	return r
}

func (r *rig) ok(errs ...error) {
	r.t.Helper()
	if err := cmp.Or(errs...); err != nil {
		r.t.Fatal(err)
	}
}

// roll begins the next segment.
func (r *rig) roll() (vfs.File, string) {
	r.base++
	name := fmt.Sprintf("%s/%020d.log", r.dir, r.base)
	f, err := r.fs.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	r.ok(err, r.fs.SyncDir(r.dir))
	return f, name
}

// full writes a segment that is about to be removed.
func (r *rig) full(base int) string {
	name := fmt.Sprintf("%020d.log.1.deleted", base)
	r.ok(vfs.WriteFileAtomic(r.pool.FS, r.dir, name, bytes.Repeat(oldBytes, r.size/segmentBytes)))
	return path.Join(r.dir, name)
}

// recycled begins a segment in the file of an old one.
func (r *rig) recycled() (*File, string) {
	r.t.Helper()
	r.ok(r.fs.Remove(r.full(1)))
	r.spares.Tick()
	f, name := r.roll()
	file, ok := f.(*File)
	if !ok {
		r.t.Fatal("the file was not recycled")
	}
	return file, name
}

func (r *rig) exists(name string) bool {
	there, err := vfs.Exists(r.pool.FS, name)
	r.ok(err)
	return there
}

// settled returns a file's bytes after Settle, which View must have foreseen.
func (r *rig) settled(fs vfs.FS, name string) []byte {
	r.t.Helper()
	seen, viewErr := vfs.ReadFile(View(fs), name)
	_, settleErr := Settle(fs, r.dir)
	got, readErr := vfs.ReadFile(fs, name)
	names, listErr := fs.ReadDir(r.dir)
	r.ok(viewErr, settleErr, readErr, listErr)
	if !bytes.Equal(seen, got) || slices.ContainsFunc(names, isKeyName) || slices.ContainsFunc(names, isNote) {
		r.t.Fatalf("the view has %d bytes and the file %d, beside %v", len(seen), len(got), names)
	}
	return got
}

// dieAt ends the process before its nth change of a file, and stores the disk that the next one finds.
func dieAt(m *vfs.Mem, n int, plan *vfs.CrashPlan, next **vfs.Mem) *vfs.Injector {
	in := vfs.Inject(m)
	for _, op := range []string{"writeat", "writevat", "datasync", "truncate", "remove", "syncdir"} {
		in.Add(vfs.Rule{Op: op, Do: func() {
			if n--; n == 0 && plan == nil {
				*next = m.Kill()
			} else if n == 0 {
				*next = m.Crash(*plan)
			}
		}})
	}
	return in
}

func randomPlan(dice *rand.Rand) *vfs.CrashPlan {
	return &vfs.CrashPlan{Seed: dice.Uint64(), KeepUnsynced: dice.IntN(101), Garble: dice.IntN(2) == 0, SectorSize: 512}
}

// After a death at any step, also during a flush, the final cut or Settle, the file has only appended bytes. It has all
// that were flushed, and all whatever if the machine kept its power.
func TestOnlyAppendedBytesSurvive(t *testing.T) {
	for seed := range uint64(1500) {
		dice, m := rand.New(rand.NewPCG(seed, 1)), vfs.NewMem()
		var next *vfs.Mem
		plan := randomPlan(dice)
		if seed%3 == 0 {
			plan = nil
		}
		r := newRigOf(t, m, "/t-0", segmentBytes<<map[bool]int{true: 7}[seed%50 < 3])
		f, name := r.recycled()
		in := dieAt(m, 1+dice.IntN(70), plan, &next)
		raw, err := in.OpenFile(name, os.O_RDWR, 0)
		r.ok(err)
		f.File, f.fs = raw, in
		appended, returned, flushed := work(f, in, dice)
		if next == nil {
			next = m.Kill()
		}
		if plan == nil {
			flushed = returned
		}
		if m = next; seed%2 == 0 { // the first start dies too
			next = nil
			_, _ = Settle(dieAt(m, 1+dice.IntN(9), plan, &next), r.dir)
			m = cmp.Or(next, m)
		}
		got := r.settled(m, name)
		if !bytes.HasPrefix(appended, got) || len(got) < flushed {
			t.Fatalf("seed %d: %d bytes; %d were appended, and %d had to stay", seed, len(got), len(appended), flushed)
		}
		if after, _ := vfs.ReadFile(m.Crash(*randomPlan(dice)), name); !bytes.Equal(after, got) {
			t.Fatalf("seed %d: a power cut changes a settled file", seed)
		}
	}
}

// appendBy appends the bytes of a file's content from a position on.
func appendBy(f *File, direct bool, content []byte, from int) error {
	if !direct {
		return write(f, content[from:], int64(from))
	}
	rest := content[from&^(blockLen-1):]
	blocks := vfs.Aligned((len(rest) + blockLen - 1) &^ (blockLen - 1))
	copy(blocks, rest)
	return f.AppendDirect(slices.Collect(slices.Chunk(blocks, 4*blockLen)), int64(from), int64(len(content)))
}

// work appends, also while a flush is under way, and finishes the file.
func work(f *File, in *vfs.Injector, dice *rand.Rand) (appended []byte, returned, flushed int) {
	add := func() {
		b := bytes.Repeat([]byte{byte(1 + dice.IntN(50))}, 1+dice.IntN(700))
		direct := f.trailer > 1<<20 && dice.IntN(2) == 0
		if direct {
			b = append(b, bytes.Repeat(b[:1], 64<<10)...)
		}
		appended = append(appended[:returned], b...)
		if appendBy(f, direct, appended, returned) == nil {
			returned = len(appended)
		}
	}
	finishing := false
	in.Add(vfs.Rule{Op: "datasync", Do: func() {
		if !finishing && dice.IntN(2) == 0 {
			add()
		}
	}})
	for i := 0; i < 20 && len(appended) == returned; i++ {
		if before := returned; dice.IntN(3) > 0 {
			add()
		} else if f.Datasync() == nil {
			flushed = before
		}
	}
	if finishing = true; f.Finish() == nil {
		flushed = returned
	}
	return appended, returned, flushed
}

// A reader of the mapping follows direct and ordinary appends, on the machine's file system if that recycles.
func TestDirectAppendsReachAMapping(t *testing.T) {
	const size = 16 << 20
	fs, dir := vfs.OS(), t.TempDir()
	if kind, _ := fs.Kind(dir); runtime.GOOS != "linux" || kind != "ext4" && kind != "xfs" {
		fs, dir = vfs.NewMem(), ""
	}
	r := newRigOf(t, fs, dir+"/t-0", size)
	f, name := r.recycled()
	mapping, err := f.Map(size)
	r.ok(err)
	want, dice := make([]byte, size), rand.New(rand.NewPCG(1, 2))
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	ends, wrong := make(chan int), make(chan bool, 1)
	go func() {
		from, differs := 0, false
		for end := range ends {
			from, differs = end, differs || !bytes.Equal(mapping.Bytes()[from:end], want[from:end])
		}
		wrong <- differs
	}()
	end := 0
	const small, large = 100, 64 << 10
	for _, n := range slices.Repeat([]int{1<<20 - blockLen, 2 << 20, large, small, large, large}, 4) {
		from := end
		end += n + dice.IntN(2)*dice.IntN(blockLen)
		r.ok(appendBy(f, n > small && vfs.TakesDirect(f.File), want[:end], from))
		ends <- end
	}
	close(ends)
	differs := <-wrong
	r.ok(mapping.Unmap(), f.Datasync(), f.Close())
	if got := r.settled(fs, name); differs || !bytes.Equal(got, want[:end]) {
		t.Errorf("the mapping differs: %v; the file has %d of %d bytes", differs, len(got), end)
	}
}

func TestFailedFlushLeavesNoOldBytes(t *testing.T) {
	m := vfs.NewMem()
	in := vfs.Inject(m)
	r := newRig(t, in, "/t-0")
	f, name := r.recycled()
	want := bytes.Repeat([]byte("new"), 1000)
	_, err := f.WriteAt(want, 0)
	r.ok(err)
	heal := in.Add(vfs.Rule{Op: "datasync", Err: syscall.ENOSPC})
	err = f.Datasync()
	if heal.Remove(); err == nil || f.Datasync() == nil || f.Finish() == nil || vfs.IsNoSpace(f.Finish()) {
		t.Fatal("a failed flush is forgotten")
	}
	_, err = r.pool.Settle(in, r.dir)
	r.ok(err)
	if _, err := f.WriteAt(want, int64(len(want))); err == nil {
		t.Error("a settled file takes an append of its failed log")
	}
	if got := r.settled(m.Crash(vfs.CrashPlan{}), name); !bytes.Equal(got, want) {
		t.Errorf("the disk has %.30q", got)
	}
}

func TestDamageCutsNoFlushedByte(t *testing.T) {
	want := bytes.Repeat([]byte("new"), 1000)
	for _, at := range []int64{7, 0 - 8*512, 9 - 7*512, 17 - 6*512, 25 - 5*512, 33 - 4*512, 41 - 3*512} {
		m := vfs.NewMem()
		r := newRig(t, m, "/t-0")
		f, name := r.recycled()
		_, err := f.WriteAt(want, 0)
		r.ok(err, f.Datasync())
		if at < 0 {
			at += f.trailer + blockLen
		}
		r.ok(write(f.File, []byte{0xff, 0xff}, at))
		if got := r.settled(m.Kill(), name); len(got) != len(want) {
			t.Errorf("damage at %d leaves %d bytes", at, len(got))
		}
	}
}

func TestRecordCannotPassForATrailer(t *testing.T) {
	m := vfs.NewMem()
	r := newRig(t, m, "/t-0")
	r.recycled()
	forged := make([]byte, 2*blockLen)
	(&entry{key: 1}).encode((*[slotLen]byte)(forged[blockLen:]))
	r.ok(vfs.WriteFileAtomic(m, r.dir, "7.log", forged))
	if got := r.settled(m, r.dir+"/7.log"); !bytes.Equal(got, forged) {
		t.Errorf("%d bytes are left", len(got))
	}
}

func TestOldBytesGoInTime(t *testing.T) {
	r := newRig(t, vfs.NewMem(), "/t-0")
	f, _ := r.recycled()
	r.ok(write(f, []byte("new"), 0))
	waiting := r.full(2)
	r.ok(r.fs.Remove(waiting))
	r.clock.Advance(Lifetime/2 - time.Second)
	if r.spares.Tick() || !r.exists(waiting) {
		t.Error("they go early")
	}
	r.clock.Advance(time.Second)
	if r.spares.Tick() || r.exists(waiting) {
		t.Error("a file waits for more than half of the time")
	}
	if r.ok(r.fs.Remove(r.full(2))); r.exists(waiting) {
		t.Error("a quiet log keeps a file")
	}
	if r.clock.Advance(Lifetime / 2); !r.spares.Tick() {
		t.Error("the segment is not rolled")
	}
	if r.ok(f.Finish()); r.spares.Tick() || r.pool.held.Load() != 0 {
		t.Errorf("%d bytes are still held", r.pool.held.Load())
	}
}

func TestEmptyFileIsCutBeforeItsRoll(t *testing.T) {
	r := newRig(t, vfs.NewMem(), "/t-0")
	_, name := r.recycled()
	r.clock.Advance(Lifetime)
	roll := r.spares.Tick()
	if st, err := r.fs.Stat(name); !roll || err != nil || st.Size != 0 {
		t.Errorf("roll %v, %+v, %v", roll, st, err)
	}
}

func TestKeptFilesAreBounded(t *testing.T) {
	m := vfs.NewMem()
	r := newRig(t, m, "/t-0")
	kept := func(bases ...int) (n int) {
		for _, base := range bases {
			name := r.full(base)
			if r.ok(r.fs.Remove(name)); r.exists(name) {
				n++
			}
		}
		return n
	}
	if kept(100) != 0 || kept(1, 2, 3) != sparesMax {
		t.Error("want two files from below the log start")
	}
	if !r.pool.Release() || r.pool.Release() || r.pool.held.Load() != 0 {
		t.Error("they are not released")
	}
	m.SetCapacity(8 * segmentBytes)
	if kept(1, 2) != 1 {
		t.Error("want one file on a small disk")
	}
	r.ok(vfs.WriteFileAtomic(m, "/", "other", make([]byte, 6*segmentBytes)))
	if r.spares.Tick(); r.pool.Release() {
		t.Error("a file stays on a disk that fills")
	}
	m.SetCapacity(100 * segmentBytes)
	if r.spares.Close(); kept(1) != 0 {
		t.Error("a closed log keeps a file")
	}
}

func TestFileThatOthersSeeIsNotRecycled(t *testing.T) {
	for how, share := range map[string]func(name string) (read func() ([]byte, error), _ error){
		"a hard link": func(name string) (func() ([]byte, error), error) {
			return func() ([]byte, error) { return os.ReadFile(name + "-link") }, os.Link(name, name+"-link")
		},
		"a reader": func(name string) (func() ([]byte, error), error) {
			f, err := os.Open(name)
			return func() ([]byte, error) {
				b := make([]byte, len(oldBytes))
				_, err := f.ReadAt(b, 0)
				return b, cmp.Or(err, f.Close())
			}, err
		},
	} {
		r := newRig(t, vfs.OS(), t.TempDir()+"/t-0")
		name := r.full(1)
		read, err := share(name)
		r.ok(err, r.fs.Remove(name))
		r.spares.Tick()
		got, err := read()
		if r.ok(err); r.exists(name) || !bytes.Equal(got, oldBytes) {
			t.Errorf("%s: the file was kept or changed", how)
		}
	}
}

func TestSegmentIsBegunTwice(t *testing.T) {
	r := newRig(t, vfs.NewMem(), "/t-0")
	first, _ := r.recycled()
	r.ok(first.Close())
	r.base--
	f, _ := r.roll()
	if size, err := f.Size(); size != 0 || err != nil {
		t.Errorf("the second try finds %d bytes: %v", size, err)
	}
}

func FuzzTrailer(f *testing.F) {
	var slot [slotLen]byte
	(&entry{key: 1, flushed: 3, from: 3, to: 9}).encode(&slot)
	f.Add(slot[:])
	f.Fuzz(func(t *testing.T, trailer []byte) {
		file := make([]byte, 2*blockLen)
		copy(file[blockLen:], trailer)
		x, _, err := measure(bytes.NewReader(file), int64(len(file)), func(uint64) bool { return true })
		if err != nil || !slices.IsSorted([]int64{0, x.flushed, x.length, x.written, blockLen}) {
			t.Fatalf("%+v, %v", x, err)
		}
	})
}

func FuzzNewBatches(f *testing.F) {
	var b batch.Builder
	b.Add(batch.Record{Value: []byte("v")})
	f.Add(append([]byte("old"), b.Done(0, -1, -1, -1)...))
	f.Fuzz(func(t *testing.T, torn []byte) {
		whole, end := newBatches(slices.Clone(torn), 0)
		if again, endAgain := newBatches(slices.Clone(whole), 0); len(whole) > len(torn) || !bytes.Equal(again, whole) ||
			endAgain != end {
			t.Fatalf("%d bytes up to offset %d, and then %d up to %d", len(whole), end, len(again), endAgain)
		}
	})
}
