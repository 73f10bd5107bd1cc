package fsck

import (
	"fmt"
	"maps"
	"slices"
	"syscall"
	"testing"

	"sekali/internal/storage/store"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
)

const tableHoles = homeDir + "/table-0/sekali.holes"

// tabled is a stopped directory whose table was compacted some times, and written to afterwards.
func tabled(t *testing.T, passes int) map[string][]byte {
	t.Helper()
	m := vfs.NewMem()
	h := mustOpenHome(t, m)
	ok(t, h.Create("table", 1, tableSettings))
	for i := range passes {
		ok(t, h.fillTable(i*90))
		h.Tick(70)
		if !h.Store.CleanDirtiest() {
			t.Fatal("nothing was compacted")
		}
	}
	ok(t, h.fillTable(passes*90))
	h.MustClose(t)
	return files(t, m, homeDir)
}

// tableSound starts and stops a directory, and tells whether all of its table would be served.
func tableSound(t *testing.T, fs vfs.FS) bool {
	t.Helper()
	h := mustOpenHome(t, fs)
	defer h.Abandon()
	l, err := h.Log("table", 0)
	if err != nil {
		return false
	}
	ok(t, l.Scrub(0, func(_, _ int64) bool { return true }))
	_, damaged := l.Unverified()
	return damaged == 0
}

// TestBatchVanishes: whichever batch is taken out of a compacted topic, the daemon and the check notice, and the repair
// brings the partition back.
func TestBatchVanishes(t *testing.T) {
	slow.Sweep(t)
	t.Parallel()
	for _, passes := range []int{0, 2} {
		was := tabled(t, passes)
		for _, name := range logsOf(was, "table-0") {
			for _, b := range batchesOf(t, was[name]) {
				what := fmt.Sprintf("%d passes, offset %d of %s", passes, b.v.BaseOffset(), name)
				is := maps.Clone(was)
				is[name] = slices.Concat(was[name][:b.pos], was[name][b.pos+len(b.v):])
				if tableSound(t, laidOut(t, is)) {
					t.Errorf("%s: the daemon does not miss it", what)
				}
				m := laidOut(t, is)
				rep := checkHome(t, m)
				if !slices.ContainsFunc(damages(rep), func(f Finding) bool { return f.Path == name }) {
					t.Errorf("%s: the check does not miss it", what)
					continue
				}
				repaired(t, m, rep)
				if !tableSound(t, m) {
					t.Errorf("%s: not served after the repair", what)
				}
				if rep := checkHome(t, m); rep.Damage > 0 {
					t.Errorf("%s: after the repair: %s", what, said(rep))
				}
			}
		}
	}
}

// TestHolesUnknown: without a true record of what compaction has left no sound log is called damaged, also on a full
// disk, and a start with room makes a new one.
func TestHolesUnknown(t *testing.T) {
	was, cleaner := tabled(t, 2), homeDir+"/"+store.CleanerFile
	for name, changed := range map[string]map[string][]byte{
		"lost":                     {tableHoles: nil},
		"cut":                      {tableHoles: was[tableHoles][:9]},
		"outdated":                 {tableHoles: tabled(t, 1)[tableHoles]},
		"lost with the checkpoint": {tableHoles: nil, cleaner: nil},
		"lost, checkpoint emptied": {tableHoles: nil, cleaner: {}},
	} {
		is := maps.Clone(was)
		maps.Copy(is, changed)
		for file, b := range changed {
			if b == nil {
				delete(is, file)
			}
		}
		m := laidOut(t, is)
		if rep := checkHome(t, m); len(rep.plans()) > 0 {
			t.Errorf("%s: %.600s", name, said(rep))
		}
		full := vfs.Inject(m)
		full.Add(vfs.Rule{Op: "rename", Match: "sekali.holes*", Times: -1, Err: syscall.ENOSPC})
		if !tableSound(t, full) || files(t, m, homeDir)[tableHoles] != nil {
			t.Errorf("%s: not served on a full disk, or the file has stayed", name)
		}
		if !tableSound(t, m) || files(t, m, homeDir)[tableHoles] == nil {
			t.Errorf("%s: not served, or no new file", name)
		}
		if rep := checkHome(t, m); rep.Damage+rep.Notes > 0 {
			t.Errorf("%s, after a start: %.600s", name, said(rep))
		}
	}
}
