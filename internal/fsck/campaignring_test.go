package fsck

import (
	"encoding/binary"
	"slices"
	"testing"

	"sekali/internal/broker"
	"sekali/internal/storage/store"
	"sekali/internal/storage/wal"
	"sekali/internal/vfs"
	"sekali/meta"
)

// afterPowerCut is a directory whose latest records, markers and offsets are in the write-ahead log alone. Only the
// files on which the replay depends are damaged.
func afterPowerCut(t testing.TB) *image {
	t.Helper()
	m := vfs.NewMem()
	s := &story{t: t, seq: map[string]int32{}, last: map[string]sent{}, ended: map[string]ending{},
		stored: map[string]bool{}}
	withRing := func(c *broker.Config) { c.Store.WAL, c.Store.WALBytes = true, 2<<20 }
	var err error
	s.b, err = lay(m, homeDir, homeWall, withRing)
	s.must(err)
	s.createTopics()
	s.work(8)
	older := files(t, m, homeDir)
	s.put(damagedPlain, "", s.begin(""), 0, 2)
	s.b.pass(5)
	im := &image{
		name: "power cut", story: s, files: files(t, m.Crash(vfs.CrashPlan{}), homeDir), older: older,
		wall: s.b.sim.Wall() + 1000, edit: []func(*broker.Config){withRing},
		only: []string{wal.ControlFile, wal.RingFile, store.FormatFile, store.FeaturesFile, store.TopicIDFile, meta.LogName},
	}
	_ = s.b.stop() // of a dead process
	if !slices.ContainsFunc(damagedTopics, func(topic string) bool { return im.onlyInRing(t, topic) }) {
		t.Fatal("the segment files hold everything")
	}
	return im
}

// onlyInRing reports whether a topic ends earlier without the write-ahead log.
func (im *image) onlyInRing(t testing.TB, topic string) bool {
	m := laidOut(t, im.files, dirsOf(im.files)...)
	with := checkHome(t, m, topic+"-0").Records
	if err := store.RemoveWAL(m, homeDir); err != nil {
		t.Fatal(err)
	}
	return checkHome(t, m, topic+"-0").Records < with
}

func controlRegions(b []byte) (out []stretch) {
	for _, at := range []int{0, len(b) / 2} {
		out = append(out, fields(at, "magic", 8, "size", 8, "salt", 16, "tail", 8, "voids", 4)...)
		out = append(out, stretch{"checksum", at + len(b)/2 - 4, at + len(b)/2}, stretch{"record", at, at + len(b)/2})
	}
	return append(out, stretch{"both records", 8, len(b) - 8})
}

// ringRegions are the fields of a round in the middle and of the last two: the first rounds may lie behind the tail.
func ringRegions(b []byte) (out []stretch) {
	var at []int
	for pos := 0; pos < len(b); pos += wal.BlockBytes {
		if string(b[pos:pos+4]) == "SKWR" {
			at = append(at, pos)
		}
	}
	if len(at) < 4 {
		return nil
	}
	for i, pos := range []int{at[len(at)*3/4], at[len(at)-2], at[len(at)-1]} {
		entries, data := int(binary.BigEndian.Uint32(b[pos+28:])), int(binary.BigEndian.Uint32(b[pos+32:]))
		all := fields(pos, "magic", 4, "salt", 16, "number", 8, "lengths", 8, "checksums", 12, "table", 44*entries,
			"data", data, "padding", 16)
		for _, r := range append(all, stretch{"block", pos, pos + wal.BlockBytes}) {
			r.name = []string{"round ", "round ", "last round "}[i] + r.name
			out = append(out, r)
		}
	}
	return out
}
