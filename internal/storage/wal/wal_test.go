package wal

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"testing"

	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
)

const (
	dir      = "/data"
	ringPath = dir + "/" + RingFile
)

var salt = Salt{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}

func ok(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newRing(t testing.TB, fs vfs.FS, blocks int64) *Ring {
	t.Helper()
	ok(t, vfs.MkdirAllSync(fs, dir, 0o755))
	r, err := Create(fs, dir, blocks*BlockBytes, salt)
	ok(t, err)
	return r
}

// entry is the nth of a partition, whose entries all have size bytes.
func entry(partition int32, n, size int) Entry {
	return Entry{
		Key: Key{Topic: [16]byte{7}, Partition: partition}, Pos: int64(n * size), End: int64(n + 1),
		Data: bytes.Repeat([]byte{byte('a' + n%26)}, size),
	}
}

func put(t testing.TB, r *Ring, entries ...Entry) {
	t.Helper()
	if n, err := r.Append(entries); err != nil || n != len(entries) {
		t.Fatalf("%d of %d entries: %v", n, len(entries), err)
	}
}

// scan lists the entries as partition/end, with a ! where the data is lost.
func scan(t testing.TB, fs vfs.FS) (got []string, rep Report) {
	t.Helper()
	r, err := Open(fs, dir)
	ok(t, err)
	rep, err = r.Scan(func(e Entry) error {
		text := fmt.Sprintf("%d/%d", e.Partition, e.End)
		if e.Data == nil {
			text += "!"
		} else if want := entry(e.Partition, int(e.End-1), len(e.Data)); !bytes.Equal(e.Data, want.Data) ||
			e.Pos != want.Pos {
			t.Errorf("entry %s has other bytes or another position", text)
		}
		got = append(got, text)
		return nil
	})
	ok(t, err)
	return got, rep
}

func expect(t testing.TB, fs vfs.FS, want ...string) Report {
	t.Helper()
	got, rep := scan(t, fs)
	if !slices.Equal(got, want) {
		t.Fatalf("entries %v, want %v; %+v", got, want, rep)
	}
	return rep
}

func flip(t testing.TB, fs vfs.FS, name string, pos int64) {
	t.Helper()
	f, err := fs.OpenFile(name, os.O_RDWR, 0)
	ok(t, err)
	b := []byte{0}
	_, err = f.ReadAt(b, pos)
	ok(t, err)
	_, err = f.WriteAt([]byte{b[0] ^ 1}, pos)
	ok(t, errors.Join(err, f.Close()))
}

// The power fails in the flush of each round of several laps. The rounds from the tail on that were flushed are there,
// the one under way whole or not at all, and nothing else.
func TestPowerCutInEveryRound(t *testing.T) {
	for seed := range uint64(200) {
		m := vfs.NewMem()
		in := vfs.Inject(m)
		r := newRing(t, in, 12)
		var want []string
		var after *vfs.Mem
		last := int(seed % 25)
		for n := 0; ; n++ {
			round := []Entry{entry(0, n, 100), entry(1, n, 1500*(1+n%5))}
			if n == last {
				in.Add(vfs.Rule{Op: "datasync", Match: RingFile, Do: func() {
					after = m.Crash(vfs.CrashPlan{Seed: seed, KeepUnsynced: int(seed * 7 % 110), Garble: true})
				}})
			}
			_, err := r.Append(round)
			if errors.Is(err, ErrFull) {
				head, _ := r.Head()
				ok(t, r.Advance(head))
				want = nil
				_, err = r.Append(round)
			}
			if n == last {
				break
			}
			ok(t, err)
			want = append(want, fmt.Sprint("0/", n+1), fmt.Sprint("1/", n+1))
		}
		got, rep := scan(t, after)
		whole := append(slices.Clone(want), fmt.Sprint("0/", last+1), fmt.Sprint("1/", last+1))
		if !slices.Equal(got, want) && !slices.Equal(got, whole) || len(rep.Damage) > 0 {
			t.Fatalf("seed %d: entries %v, want %v; %+v", seed, got, want, rep)
		}
	}
}

func TestRecordCannotForgeRound(t *testing.T) {
	m := vfs.NewMem()
	r := newRing(t, m, 8)
	forged := make([]byte, 2*BlockBytes-headerLen-entryLen)
	encodeRound(forged[len(forged)-BlockBytes:], Salt{}, 2, []Entry{entry(9, 0, 10)})
	put(t, r, Entry{End: 1, Data: forged})
	head, _ := r.Head()
	ok(t, r.Advance(head))
	expect(t, m)
}

func TestDamage(t *testing.T) {
	slow.Sweep(t)
	for name, c := range map[string]struct {
		pos    int64
		want   []string
		damage []Damage
	}{
		"header":     {BlockBytes + 21, []string{"0/1", "0/3"}, []Damage{{From: 2, To: 3, Pos: BlockBytes}}},
		"table":      {BlockBytes + headerLen, []string{"0/1", "0/3"}, []Damage{{From: 2, To: 3, Pos: BlockBytes}}},
		"data":       {BlockBytes + 100, []string{"0/1", "0/2!", "0/3"}, []Damage{{2, 3, BlockBytes, true}}},
		"first":      {0, []string{"0/2", "0/3"}, []Damage{{From: 1, To: 2}}},
		"last round": {2*BlockBytes + 100, []string{"0/1", "0/2"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			m := vfs.NewMem()
			r := newRing(t, m, 8)
			for n := range 3 {
				put(t, r, entry(0, n, 100))
			}
			flip(t, m, ringPath, c.pos)
			if rep := expect(t, m, c.want...); !slices.Equal(rep.Damage, c.damage) || (rep.Torn != nil) != (c.damage == nil) {
				t.Fatalf("%+v", rep)
			}
		})
	}
}

func TestVoid(t *testing.T) {
	m := vfs.NewMem()
	r := newRing(t, m, 8)
	put(t, r, entry(0, 0, 10), entry(1, 0, 10))
	at, _ := r.Head()
	put(t, r, entry(0, 1, 10))
	ok(t, r.Void(at, entry(0, 0, 1).Key, entry(1, 0, 1).Key))
	if _, keys := r.Head(); len(keys) != 1 || keys[0].Partition != 0 {
		t.Fatalf("entries of %v are left", keys)
	}
	expect(t, m.Crash(vfs.CrashPlan{}), "0/2")
}

// A round whose flush failed may be on the disk all the same, so it can be voided.
func TestFailedFlushIsFinal(t *testing.T) {
	m := vfs.NewMem()
	r := newRing(t, m, 8)
	m.FailSync(RingFile, 1, syscall.EIO)
	e := entry(0, 0, 10)
	if _, err := r.Append([]Entry{e}); !errors.Is(err, syscall.EIO) {
		t.Fatal(err)
	}
	if _, err := r.Append([]Entry{e}); !errors.Is(err, ErrFull) || r.Usage().Open {
		t.Fatal(err, r.Usage())
	}
	at, holds := r.Holds(e.Key)
	ok(t, r.Void(at, e.Key))
	if expect(t, m.Crash(vfs.CrashPlan{KeepUnsynced: 100})); !holds {
		t.Fatal("the failed round's entry was not counted")
	}
}

func TestControlSurvivesAnyFlippedBit(t *testing.T) {
	c := Control{Size: SizeMin, Salt: salt, Tail: 3, Voids: map[Key]uint64{{Partition: 1}: 5, {Partition: 2}: 4}}
	c.Labelled = true
	b := c.Encode()
	for i := range b {
		b[i] ^= 0x10
		if got, err := DecodeControl(b); err != nil || !bytes.Equal(got.Encode(), c.Encode()) {
			t.Fatalf("byte %d: %+v, %v", i, got, err)
		}
		b[i] ^= 0x10
	}
	if _, err := DecodeControl(b[:20]); !errors.Is(err, ErrDamaged) {
		t.Fatal(err)
	}
}

func TestReplay(t *testing.T) {
	m := vfs.NewMem()
	r := newRing(t, m, 16)
	home := func(k Key) string { return fmt.Sprint(dir, "/t-", k.Partition) }
	for p := range int32(3) { // 3 has lost its segment, 4 its directory
		ok(t, vfs.MkdirAllSync(m, home(Key{Partition: p}), 0o755))
		ok(t, vfs.WriteFileAtomic(m, home(Key{Partition: p}), "00000000000000000000.log", nil))
	}
	for n := range 3 {
		put(t, r, entry(0, n, 2), entry(1, n, 2), entry(2, n, 2), entry(3, n, 2), entry(4, n, 2))
	}
	m = m.Crash(vfs.CrashPlan{})
	m.FailSync(dir+"/t-1/*.log", 1, syscall.EIO)
	reader, err := Open(m, dir)
	ok(t, err)
	done, err := reader.Replay(func(k Key) (string, error) {
		switch k.Partition {
		case 2:
			return "", nil
		case 4:
			return "", os.ErrNotExist
		}
		return home(k), nil
	}, 2)
	ok(t, err)
	of := func(p int32) Outcome { return done.Partitions[entry(p, 0, 1).Key] }
	if of(0) != (Outcome{End: 3, Size: 6}) || !errors.Is(of(1).Err, syscall.EIO) || of(2) != (Outcome{}) ||
		of(3) != (Outcome{End: 3, Size: 6}) || !errors.Is(of(4).Err, os.ErrNotExist) {
		t.Fatalf("%+v", done.Partitions)
	}
	m = m.Crash(vfs.CrashPlan{})
	for p, want := range map[int32]string{0: "aabbcc", 2: ""} {
		if b, err := vfs.ReadFile(m, SegmentPath(home(Key{Partition: p}), 0)); err != nil || string(b) != want {
			t.Fatalf("partition %d holds %q, %v", p, b, err)
		}
	}
}

// On the machine's file system the ring bypasses the page cache, and is read through it.
func TestOnDisk(t *testing.T) {
	fs, tmp := vfs.OS(), t.TempDir()
	r, err := Create(fs, tmp, 64*BlockBytes, salt)
	ok(t, err)
	put(t, r, entry(0, 0, 5000))
	put(t, r, entry(0, 1, 5000), entry(1, 0, 70_000))
	ok(t, r.Close())
	reader, err := Open(fs, tmp)
	ok(t, err)
	rep, err := reader.Scan(func(Entry) error { return nil })
	if err != nil || rep.Rounds != 2 || rep.Entries != 3 || rep.Bytes != 80_000 {
		t.Fatalf("%+v, %v", rep, err)
	}
}
