package sim

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	planting "sekali/internal/testkit/plant"
)

// walPlant breaks one rule of the write-ahead log (docs/CRASH.md, section 5). In its new text ON is true while it is
// switched on, so that one build holds all of them. Markers before their decision are among the other plants.
type walPlant struct {
	name string
	by   string // package and test that must fail
	edit edit
}

var walPlants = []walPlant{
	{"rounds share a sector", "internal/storage/wal TestPowerCutInEveryRound",
		edit{"internal/storage/wal/ring.go", "\tlength = padded(length)", "if !ON { length = padded(length) }"}},
	{"a round of the lap before counts", "internal/storage/wal TestPowerCutInEveryRound",
		edit{"internal/storage/wal/survey.go", "h.seq < r.Tail ||", "h.seq < r.Tail && !ON ||"}},
	{"a record passes for a round", "internal/storage/wal TestRecordCannotForgeRound",
		edit{"internal/storage/wal/format.go", "Salt(b[4:]) != salt", "Salt(b[4:]) != salt && !ON"}},
	{"damage passes for a torn end", "internal/storage/store TestWALDamage",
		edit{"internal/storage/wal/reader.go", "h.seq >= r.layout.flushed:", "h.seq >= r.layout.flushed || ON:"}},
	{"the last round stays unproven", "internal/storage/store TestWALSealProvesTheLastRound",
		edit{"internal/storage/wal/seal.go", "if !due {", "if !due || ON {"}},
	{"a shortened ring passes for a whole one", "internal/storage/store TestWALShortened",
		edit{"internal/storage/wal/survey.go", "if !r.Labelled {", "if !r.Labelled || ON {"}},
	{"stale entries overwrite newer batches", "internal/storage/store TestWALFilesFromBeforeATruncation",
		edit{"internal/storage/wal/stale.go", "maps.Copy(r.Voids, voids)", "if !ON { maps.Copy(r.Voids, voids) }"}},
	{"a log that lacks a damaged round serves", "internal/storage/store TestWALDamage",
		edit{"internal/storage/store/walopen.go", "found := w.found[p.walKey()]",
			"found := w.found[p.walKey()]\nif ON { found.End = 0 }"}},
	{"a replica that lacks a damaged round serves", "internal/storage/store TestWALDamageLosesAReplica",
		edit{"internal/storage/store/walopen.go", "err == nil && l.Offsets().End < found.End",
			"err == nil && l.Offsets().End < found.End && !ON"}},
	{"a replay undoes a truncation", "internal/storage/store TestWALOfAReplica",
		edit{"internal/storage/plog/cut.go", "err := l.voidEntries();",
			"err := func() error { if ON { return nil }; return l.voidEntries() }();"}},
	{"a replay undoes a compaction", "internal/storage/store TestWALKeepsACompaction",
		edit{"internal/storage/plog/cleanswap.go", "err := l.voidEntries();",
			"err := func() error { if ON { return nil }; return l.voidEntries() }();"}},
	{"a replay writes into a seeded or returned copy", "internal/storage/store TestWALOfAReplacedCopy",
		edit{"internal/storage/store/replicas.go",
			"return s.wal.forget(parts)", "if ON { return nil }\nreturn s.wal.forget(parts)"}},
	{"a replay undoes retention", "internal/storage/store TestWALKeepsARetention",
		edit{"internal/storage/wal/replay.go", "f, err := p.fs.OpenFile(t.name, os.O_RDWR, 0)",
			"flag := os.O_RDWR\nif ON { flag |= os.O_CREATE }\nf, err := p.fs.OpenFile(t.name, flag, 0o644)"}},
	{"a replay undoes a repair", "internal/fsck TestRepairBesideARing",
		edit{"internal/fsck/wal.go", "return resumed.Void(", "if ON { return nil }\nreturn resumed.Void("}},
	{"a replay writes into a new topic of the same name", "internal/storage/store TestWALOfAReusedName",
		edit{"internal/storage/store/walopen.go",
			"dirs[wal.Key{Topic: id,", "if ON { id = k.Topic }\ndirs[wal.Key{Topic: id,"}},
	{"the tail passes pages that are not flushed", "internal/storage/store TestWALFullFallsBackAndRecovers",
		edit{"internal/storage/store/walflush.go", "logs[i].SyncFiles() == nil", "(ON || logs[i].SyncFiles() == nil)"}},
	{"a new segment goes through the ring", "internal/storage/store TestWALOverRolls",
		edit{"internal/storage/plog/staged.go", "len(r.sealed) == 0 && !r.dir", "(ON || len(r.sealed) == 0 && !r.dir)"}},
	{"the tail passes a segment whose flush failed", "internal/storage/store TestWALFailedFlushOfASegment",
		edit{"internal/storage/store/wal.go",
			"if err := w.restore(down...);", "if ON { down = nil }\nif err := w.restore(down...);"}},
	{"a failed flush of the ring is acknowledged", "internal/storage/store TestWALFailedFlushOfTheRing",
		edit{"internal/storage/wal/ring.go", "\treturn r.f.Datasync()",
			"if ON { _ = r.f.Datasync(); return nil }\nreturn r.f.Datasync()"}},
	{"the ring is flushed again after a failure", "internal/storage/wal TestFailedFlushIsFinal",
		edit{"internal/storage/wal/ring.go", "r.f == nil || r.failed ||", "r.f == nil || r.failed && !ON ||"}},
	{"the recovery point passes what only the ring holds", "internal/storage/store TestWALHoldsBackTheRecoveryPoint",
		edit{"internal/storage/plog/staged.go", "\tif l.staging.behind() {", "if l.staging.behind() && !ON {"}},
	{"a flush leaves out buffered appends", "internal/storage/store TestBufferedAppendsSurvive",
		edit{"segment/buffered.go", "return from < min(to, end)", "return from < min(to, end) && !ON"}},
	{"a failed direct write is acknowledged", "internal/storage/store TestFailedDirectWriteLosesNothing",
		edit{"segment/writeout.go", "\tswitch {\n\tcase err == nil:", "if ON { err = nil }\nswitch {\ncase err == nil:"}},
	{"memory is used again while a reader holds it", "internal/storage/store TestFetchKeepsItsBufferedBytes",
		edit{"internal/storage/plog/read.go",
			"\treturn chained(sound &&", "if ON { out.loan.Return() }\nreturn chained(sound &&"}},
	{"a failed direct write is repeated", "segment TestFailedDirectWriteIsFinal",
		edit{"segment/writeout.go", "if t.failed != nil {", "if t.failed != nil && !ON {"}},
	{"a roll leaves buffered appends behind", "internal/storage/store TestRollWritesBufferedAppends",
		edit{"internal/storage/plog/staged.go", "\tif err := l.active.WriteBuffered();",
			"if ON && op == \"roll\" { return nil }\nif err := l.active.WriteBuffered();"}},
	{"a lost page is read back into the ring", "internal/storage/store TestWALReadsBackNoLostPage",
		edit{"internal/storage/plog/readback.go", "&& !holdsOffsets(", "&& !ON && !holdsOffsets("}},
	{"a log that the ring left out is acknowledged", "internal/storage/store TestWALReadsBackNoLostPage",
		edit{"internal/storage/store/walround.go", "\tclear(y.entries)", "if ON { n = len(parts) }\nclear(y.entries)"}},
	{"the check ignores the ring", "internal/fsck TestCheckSeesWhatOnlyTheRingHolds",
		edit{"internal/fsck/wal.go", "k.fs, k.ring = view,", "if ON { view = k.fs }\nk.fs, k.ring = view,"}},
	{"the ring is used under format 1", "internal/storage/store TestWALFormat",
		edit{"internal/storage/store/usefeature.go", "err != nil || slices.Contains(names, name)",
			"ON || err != nil || slices.Contains(names, name)"}},
	{"a wipe passes the tail", "internal/storage/wal TestPowerCutInEveryWipe",
		edit{"internal/storage/wal/wipe.go", "r.wiping.ripening, r.tail",
			"r.wiping.ripening, r.tail\nif ON { r.wiping.ripening = r.head }"}},
	{"a wipe hits the next lap", "internal/storage/wal TestPowerCutInEveryWipe",
		edit{"internal/storage/wal/wipe.go", "taken-r.c.Size)", "taken-r.c.Size)\nif ON { from = r.wiping.done }"}},
	{"the ring is not allocated beforehand", "internal/storage/store TestWALOnADiskThatFills",
		edit{"internal/storage/wal/ring.go", "if err = f.Allocate(size);",
			"n := size\nif ON { n = 1 }\nif err = f.Allocate(n);"}},
}

func TestCanaryWAL(t *testing.T) { trySwitchedPlants(t, slices.Concat(walPlants, recyclePlants)) }

// trySwitchedPlants checks that every plant still fits the source. With -plants it builds the tests over a copy
// of the product that holds them all, and requires each test to pass without its plant and to fail with it.
func trySwitchedPlants(t *testing.T, all []walPlant) {
	overlay := planting.Overlay{}
	for _, p := range all {
		p.edit.addTo(t, overlay, p.name)
	}
	if !*plantsFlag {
		return
	}
	parent, binaries := t, map[string]planting.Binary{}
	passed := map[string]bool{} // the tests that have run without a plant
	for _, p := range all {
		t.Run(p.name, func(t *testing.T) {
			pkg, test, _ := strings.Cut(p.by, " ")
			if _, built := binaries[pkg]; !built {
				binaries[pkg] = overlay.BuildIn(parent, "../../"+pkg) // for later subtests too
			}
			run := func(plant, want string) string {
				out, err := binaries[pkg].Run(t, plant, "-test.v", "-test.failfast", "-test.timeout=5m", "-test.run=^"+test+"$")
				if !strings.Contains(out, "--- "+want+": "+test+" ") {
					t.Fatalf("with the plant %q, want %s: %v\n%.2000s", plant, want, err, out)
				}
				return out
			}
			if !passed[p.by] {
				run("", "PASS")
				passed[p.by] = true
			}
			t.Logf("%.200s", regexp.MustCompile(`\w+_test.go:\d+: .*`).FindString(run(p.name, "FAIL")))
		})
	}
}
