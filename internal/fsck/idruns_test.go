package fsck

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"sekali/internal/broker/settings"
	"sekali/internal/storage/idmap"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
)

const (
	payDir  = homeDir + "/" + storetest.TopicPay + "-0/"
	runPage = 4096
)

// homeWithRuns returns the files of a stopped store, the names of its runs, and that of its newest id file.
func homeWithRuns(t *testing.T) (all map[string][]byte, runs []string, newest string) {
	m := vfs.NewMem()
	h := mustOpenHome(t, m, storetest.TinyIDTables)
	h.FillRuns(t)
	h.MustClose(t)

	all = files(t, m, homeDir)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if _, isRun := idmap.ParseRunName(path.Base(name)); isRun {
			runs = append(runs, name)
		} else if _, isFile := idmap.ParseName(path.Base(name)); isFile {
			newest = name
		}
	}
	return all, runs, newest
}

func withBitFlipped(b []byte, at int) []byte {
	b = slices.Clone(b)
	b[at] ^= 1
	return b
}

// lastPageSpoiled damages the page with which a run ends.
func lastPageSpoiled(run []byte) []byte { return withBitFlipped(run, len(run)-runPage/2) }

// filterSpoiled damages the first line of a run's filter, which follows its header of 64 bytes.
func filterSpoiled(run []byte) []byte { return withBitFlipped(run, 64) }

func TestRepairRemovesDamagedRuns(t *testing.T) {
	sound, runs, newest := homeWithRuns(t)
	if rep := checkHome(t, laidOut(t, sound)); strings.Contains(said(rep), idmap.FilePrefix) || rep.Damage > 0 {
		t.Fatalf("a sound directory: %s", said(rep))
	}

	first := sound[runs[0]]
	for title, c := range map[string]struct {
		name    string
		content []byte // nil: the file is gone
	}{
		"a page":      {runs[0], lastPageSpoiled(first)},
		"the header":  {runs[0], withBitFlipped(first, 12)},
		"too short":   {runs[0], first[:len(first)-runPage]},
		"empty":       {runs[0], []byte{}},
		"another run": {runs[0], sound[runs[1]]},
		"missing":     {runs[0], nil},
		"their list":  {newest, withBitFlipped(sound[newest], 50)},
	} {
		t.Run(title, func(t *testing.T) {
			all := maps.Clone(sound)
			all[c.name] = c.content
			if c.content == nil {
				delete(all, c.name)
			}

			m := laidOut(t, all)
			rep := checkHome(t, m)
			if found := damages(rep); len(found) != 1 || found[0].Path != c.name {
				t.Fatalf("want damage in %s alone: %s", c.name, said(rep))
			}

			o := Options{FS: m, Dir: homeDir, Config: settings.Defaults()}
			if whole, err := Repair(o, rep, io.Discard, func() bool { return true }); !whole || err != nil {
				t.Fatalf("the repair: %v, %v", whole, err)
			}
			for name := range files(t, m, homeDir) {
				if strings.Contains(name, idmap.FilePrefix) {
					t.Errorf("the repair has left %s", name)
				}
			}
			wantEveryID(t, m)
		})
	}
}

func wantEveryID(t *testing.T, m *vfs.Mem) {
	t.Helper()
	h := mustOpenHome(t, m, storetest.TinyIDTables)
	defer h.MustClose(t)
	for n := range storetest.PayIDs + 1 {
		if stored := h.Pay(t, n); stored != (n == storetest.PayIDs) {
			t.Errorf("record %d is stored: %v", n, stored)
		}
	}
}

// Neither costs an id, and a repair would have the whole window read again.
func TestAnUnlistedRunAndADamagedFilterAreNotes(t *testing.T) {
	all, runs, _ := homeWithRuns(t)
	leftover := payDir + idmap.RunName(999)
	all[leftover], all[runs[0]] = []byte("unfinished"), filterSpoiled(all[runs[0]])

	m := laidOut(t, all)
	rep := checkHome(t, m)
	if text := said(rep); rep.Damage > 0 || !strings.Contains(text, leftover) || !strings.Contains(text, runs[0]) {
		t.Errorf("want two notes: %s", text)
	}
	wantEveryID(t, m)
}

func TestDumpShowsRuns(t *testing.T) {
	all, runs, newest := homeWithRuns(t)
	dump := func(name string, records bool) (string, error) {
		var out bytes.Buffer
		err := Dump(laidOut(t, all), name, &out, DumpOptions{Records: records})
		return out.String(), err
	}

	ids := 0
	for _, name := range append(runs, newest) {
		out, err := dump(name, true)
		ok(t, err)
		ids += strings.Count(out, " digest=")
	}
	if ids != storetest.PayIDs {
		t.Errorf("the files show %d ids of %d", ids, storetest.PayIDs)
	}

	for name, want := range map[string][]string{
		newest:  {"file=" + path.Base(runs[0]) + " ids=20 ", "mark="},
		runs[0]: {"ids=20 pages=1 lowest_offset=0 highest_offset=19\n"},
	} {
		out, err := dump(name, false)
		if err != nil || slices.ContainsFunc(want, func(part string) bool { return !strings.Contains(out, part) }) {
			t.Errorf("%s lacks one of %q: %s%v", name, want, out, err)
		}
	}

	sound := all[runs[0]]
	for _, spoiled := range [][]byte{lastPageSpoiled(sound), filterSpoiled(sound), sound[:10], sound[:len(sound)-1]} {
		all[runs[0]] = spoiled
		if out, err := dump(runs[0], false); !errors.As(err, new(*DamageError)) {
			t.Errorf("a damaged run of %d bytes shows as %s%v", len(spoiled), out, err)
		}
	}
}
