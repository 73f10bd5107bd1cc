package fsck

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sekali/batch"
	"sekali/internal/storage/plog"
	"sekali/internal/testkit"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
	"sekali/segment"
)

// framed is a batch in a file.
type framed struct {
	pos int
	v   batch.View
}

func batchesOf(t testing.TB, b []byte) (out []framed) {
	t.Helper()
	for at := 0; at < len(b); {
		v, _, err := batch.Next(b[at:])
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, framed{at, v})
		at += len(v)
	}
	return out
}

// readCommitted is what a consumer with read_committed finds: "offset=value". It drops aborted records as the Java
// consumer does, from the first offset of a transaction in the list to the abort marker.
func readCommitted(t testing.TB, h *home, topic string) (out []string) {
	t.Helper()
	l, err := h.Log(topic, 0)
	if err != nil {
		t.Fatal(err)
	}
	for from := l.Offsets().Start; ; {
		var f plog.Fetch
		if err := l.Read(plog.ReadIn{From: from, BytesMax: 1 << 20, AtLeast1: true, Committed: true}, &f); err != nil {
			t.Fatal(err)
		}
		if len(f.Parts) == 0 {
			return out
		}
		dropping := map[int64]bool{}
		for _, b := range batchesOf(t, slices.Concat(f.Parts...)) {
			for len(f.Aborted) > 0 && f.Aborted[0].First <= b.v.LastOffset() {
				dropping[f.Aborted[0].PID] = true
				f.Aborted = f.Aborted[1:]
			}
			from = b.v.LastOffset() + 1
			pid, _ := b.v.Producer()
			if b.v.Attrs().Control() {
				if m, err := batch.ParseMarker(b.v); err == nil && !m.Commit {
					delete(dropping, pid)
				}
				continue
			}
			if b.v.Attrs().Transactional() && dropping[pid] {
				continue
			}
			if err := b.v.Records(func(r batch.Record) error {
				out = append(out, fmt.Sprintf("%d=%s", b.v.BaseOffset()+int64(r.OffsetDelta), r.Value))
				return nil
			}); err != nil {
				t.Fatal(err)
			}
		}
		f.Release()
	}
}

// view is what readers find in each partition, and in topicTxn those of committed records.
func view(t testing.TB, h *home) map[string][]string {
	t.Helper()
	all := contents(t, h)
	all[committedView] = readCommitted(t, h, topicTxn)
	return all
}

// of tells whether a view shows a partition.
func of(view, part string) bool {
	return view == part || view == committedView && part == topicTxn+"-0"
}

const committedView = topicTxn + ", committed"

// healed repairs a directory, starts it, lets it take records, stops it, and checks it after each step. It returns what
// readers find.
func healed(t *testing.T, name string, m *vfs.Mem) (got map[string][]string, rep *Report) {
	t.Helper()
	rep = checkHome(t, m)
	if after := repaired(t, m, rep); after.Damage > 0 {
		t.Fatalf("%s: after the repair\n%s\nbefore it\n%s", name, said(after), said(rep))
	}
	h := mustOpenHome(t, m)
	if off := h.Store.Recovery().Offline; off > 0 {
		t.Fatalf("%s: %d partitions are offline", name, off)
	}
	got = view(t, h)
	for _, topic := range []string{topicOrders, topicTxn} {
		if _, err := h.Put(topic, 0, 9000, 0, 0, "more"); err != nil {
			t.Fatalf("%s: %s takes no record: %v", name, topic, err)
		}
	}
	h.MustClose(t)
	if after := checkHome(t, m); after.Damage > 0 {
		t.Fatalf("%s: after a start and a stop\n%s", name, said(after))
	}
	return got, rep
}

// fromLogs is what readers find once everything was made anew from the logs alone.
func fromLogs(t *testing.T, m *vfs.Mem) map[string][]string {
	t.Helper()
	all := files(t, m, homeDir)
	maps.DeleteFunc(all, func(name string, _ []byte) bool {
		return strings.HasSuffix(name, "index") || strings.HasSuffix(name, snapshotSuffix)
	})
	h := mustOpenHome(t, laidOut(t, all))
	defer h.MustClose(t)
	return view(t, h)
}

// without are the records but those of a batch.
func without(want []string, v batch.View) []string {
	return slices.DeleteFunc(slices.Clone(want), func(s string) bool {
		return offsetOf(s) >= v.BaseOffset() && offsetOf(s) <= v.LastOffset()
	})
}

// TestMend flips one bit in one batch after the other: the repair gives up that batch and no other record, or nothing
// where the bit lies outside the checksum or in a marker. The log ends where it did.
func TestMend(t *testing.T) {
	slow.Sweep(t)
	t.Parallel()
	for name, was := range map[string]map[string][]byte{"stopped": furnished(t), "killed": killed(t)} {
		t.Run(name, func(t *testing.T) { mendEach(t, was) })
	}
}

func mendEach(t *testing.T, was map[string][]byte) {
	h := mustOpenHome(t, laidOut(t, was))
	want := view(t, h)
	h.MustClose(t)
	tried := 0
	for _, part := range []string{topicOrders + "-0", topicTxn + "-0"} {
		logs := logsOf(was, part)
		for i, file := range logs {
			all := batchesOf(t, was[file])
			for k := i % 2; k < len(all); k += 2 {
				b, at := all[k], []int{40, 7, 15, 62, 11, 16}[(i+k/2)%6]
				changed := maps.Clone(was)
				changed[file] = slices.Clone(was[file])
				changed[file][b.pos+at] ^= 1
				name := fmt.Sprintf("%s: byte %d of the batch of offset %d", file, at, b.v.BaseOffset())
				m := laidOut(t, changed)
				got, rep := healed(t, name, m)
				kept := at == 15 || b.v.Attrs().Control()
				for view, left := range want {
					if !kept && of(view, part) {
						left = without(left, b.v)
					}
					if !slices.Equal(got[view], left) {
						t.Fatalf("%s: %s: %d records of %d are there, want %d\n%s", name, view, len(got[view]), len(want[view]),
							len(left), said(rep))
					}
				}
				tried++
			}
		}
	}
	if tried < 70 {
		t.Errorf("only %d batches were tried", tried)
	}
}

// logsOf are the .log files of a partition that hold anything, in order.
func logsOf(all map[string][]byte, part string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(n string) bool {
		return path.Dir(n) != homeDir+"/"+part || !strings.HasSuffix(n, ".log") || len(all[n]) == 0
	})
}

// TestMendWide damages whole stretches: several in one file, over the borders of batches, to the end of a segment,
// whole segments. The repair gives up the batches that were hit and no other record, and committed readers are shown no
// record of an aborted transaction, though its marker may be among what was lost.
func TestMendWide(t *testing.T) {
	slow.Sweep(t)
	t.Parallel()
	for _, c := range ends {
		was := c.make(t)
		h := mustOpenHome(t, laidOut(t, was))
		want := view(t, h)
		h.MustClose(t)
		r := rand.New(rand.NewPCG(11, 7))
		for round := range 40 {
			part := []string{topicOrders + "-0", topicTxn + "-0"}[round%2]
			logs := logsOf(was, part)
			changed, left := maps.Clone(was), maps.Clone(want)
			name := fmt.Sprint(c.name, ", round ", round)
			hit := func(file string, from, to int) {
				for _, b := range batchesOf(t, was[file]) {
					for view := range left {
						if of(view, part) && b.pos < to && b.pos+len(b.v) > from {
							left[view] = without(left[view], b.v)
						}
					}
				}
			}
			file := logs[r.IntN(len(logs)-1)]
			size := len(was[file])
			switch round % 5 {
			case 0: // the file is gone
				if file == logs[0] {
					continue // then the log starts later
				}
				delete(changed, file)
				hit(file, 0, size)
			case 1:
				k := slices.Index(logs, file)
				for _, name := range logs[k:min(k+2, len(logs)-1)] {
					changed[name] = nil
					hit(name, 0, len(was[name]))
				}
			case 2:
				at := r.IntN(size)
				changed[file] = was[file][:at]
				hit(file, at, size)
			default:
				bad := slices.Clone(was[file])
				spoil := func(from, to int) {
					for i := from; i < to; i++ {
						bad[i] = ^was[file][i]
					}
					name += fmt.Sprintf(", %d to %d", from, to)
					hit(file, from, to)
				}
				for range 1 + r.IntN(3) {
					from := r.IntN(size)
					spoil(from, min(size, from+1+r.IntN(512)))
				}
				all := batchesOf(t, was[file])
				sound := func(b framed) bool { return string(bad[b.pos:][:len(b.v)]) == string(b.v) }
				for i := 1; i+1 < len(all); i++ { // nothing vouches for the offset of a batch that stands alone
					if b := all[i]; sound(b) && !sound(all[i-1]) && !sound(all[i+1]) {
						spoil(b.pos, b.pos+len(b.v))
					}
				}
				changed[file] = bad
			}
			name += " of " + file
			m := laidOut(t, changed)
			got, rep := healed(t, name, m)
			again, before := fromLogs(t, m)[committedView], got[committedView]
			if len(again) < len(before) || !slices.Equal(again[:len(before)], before) {
				t.Fatalf("%s: made anew from the log committed readers find %d records, not %d\n%s", name, len(again), len(before),
					said(rep))
			}
			for view := range want {
				if !slices.Equal(got[view], left[view]) {
					t.Fatalf("%s: %s: %d records of %d are there, want %d\n%s", name, view, len(got[view]),
						len(want[view]), len(left[view]), said(rep))
				}
			}
		}
	}
}

// TestMendWithoutSnapshot: of what came after the last producer snapshot before a kill nothing but the log tells. A
// marker with one changed bit is had back; one that is lost leaves its transaction open, and the repair says so.
func TestMendWithoutSnapshot(t *testing.T) {
	m := vfs.NewMem()
	h := mustOpenHome(t, m)
	err := h.Create(topicTxn, 1, nil)
	for _, step := range []func() error{
		func() error { _, err := h.Put(topicTxn, 0, 100, 0, batch.AttrTransactional, "a", "b"); return err },
		func() error { return h.End(topicTxn, 0, 100, 0, true) },
		func() error { _, err := h.Put(topicTxn, 0, -1, 0, 0, "c"); return err },
	} {
		if err == nil {
			err = step()
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	h.fileMarks(t)
	after := m.Kill()
	h.Abandon()
	was := files(t, after, homeDir)
	file := homeDir + "/" + topicTxn + "-0/" + segment.Name(0, segment.LogSuffix)
	marker := batchesOf(t, testkit.Written(was[file]))[1]
	for bits, want := range map[byte]int{1: 3, 0xff: 0} {
		changed := maps.Clone(was)
		changed[file] = slices.Clone(was[file])
		changed[file][marker.pos+70] ^= bits
		m := laidOut(t, changed)
		var plan strings.Builder
		for _, p := range checkHome(t, m).Partitions {
			p.fix.describe(&plan)
		}
		if rep := repaired(t, m, checkHome(t, m)); rep.Damage > 0 {
			t.Fatal(said(rep))
		}
		h := mustOpenHome(t, m)
		if got := readCommitted(t, h, topicTxn); len(got) != want {
			t.Errorf("%d bits changed: committed readers find %q", bits, got)
		}
		if told := strings.Contains(plan.String(), "producer 100 from offset 0 on was open there"); told == (want > 0) {
			t.Errorf("%d bits changed: %s", bits, plan.String())
		}
		h.MustClose(t)
	}
}

// badSectors is a disk that does not give back a part of one file.
type badSectors struct {
	vfs.FS
	name     string
	from, to int64
}

func (d *badSectors) OpenFile(name string, flag int, perm os.FileMode) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil || name != d.name {
		return f, err
	}
	return badFile{f, d}, nil
}

type badFile struct {
	vfs.File
	d *badSectors
}

func (f badFile) ReadAt(p []byte, at int64) (int, error) {
	if at < f.d.to && at+int64(len(p)) > f.d.from {
		return 0, syscall.EIO
	}
	return f.File.ReadAt(p, at)
}

// TestMendBadSectors: what a disk does not give back costs the batches that lie there. Where all of a log's rest is
// gone nothing is cut: the disk may come back.
func TestMendBadSectors(t *testing.T) {
	m := vfs.NewMem()
	h := mustOpenHome(t, m)
	err := h.Create(topicOrders, 1, nil)
	for i := 0; i < 40 && err == nil; i++ {
		_, err = h.Put(topicOrders, 0, int64(i%3), 0, 0, values(fmt.Sprint("o", i), 9)...)
	}
	if err != nil {
		t.Fatal(err)
	}
	want := contents(t, h)[topicOrders+"-0"]
	h.MustClose(t)
	was := files(t, m, homeDir)
	file := homeDir + "/" + topicOrders + "-0/" + segment.Name(0, segment.LogSuffix)
	for _, c := range []struct {
		from, to int64
		mends    bool
	}{{2 * sectorLen, 3 * sectorLen, true}, {2 * sectorLen, 1 << 40, false}} {
		left := want
		for _, b := range batchesOf(t, was[file]) {
			if int64(b.pos) < c.to && int64(b.pos+len(b.v)) > c.from {
				left = without(left, b.v)
			}
		}
		disk := &badSectors{laidOut(t, was), file, c.from, c.to}
		rep := checkHome(t, disk)
		if err := rep.plans()[0].apply(disk, homeDir); (err == nil) != c.mends || err != nil && !errors.Is(err, syscall.EIO) {
			t.Fatalf("%v\n%s", err, said(rep))
		}
		if !c.mends {
			left = want // as soon as the disk gives it back
		}
		h := mustOpenHome(t, disk.FS)
		if got := contents(t, h)[topicOrders+"-0"]; !slices.Equal(got, left) {
			t.Errorf("%d records are there, want %d of %d\n%s", len(got), len(left), len(want), said(rep))
		}
		h.MustClose(t)
	}
}
