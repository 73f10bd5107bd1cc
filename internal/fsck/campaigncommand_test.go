package fsck

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sekali/internal/broker"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// TestRepairCommand does on real files what the messages of a daemon say: sekali check --repair tells what it will do,
// asks, changes nothing without a yes, and the daemon starts again with every topic.
func TestRepairCommand(t *testing.T) {
	s, images := written(t)
	im := images[1]
	for name, says := range map[string][]string{
		store.FormatFile:                    {"write sekali.format anew"},
		store.PropertiesFile:                {"remove meta.properties"},
		meta.LogName:                        {"write sekali.meta anew with its whole records", "LOST: "},
		meta.SnapshotName:                   {"begin the metadata anew", "LOST: "},
		"bank-0/" + store.TopicIDFile:       {"take the files for those of topic bank"},
		"orders-0/00000000000000000000.log": {"LOST: ", "give up offsets"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			for file, b := range im.files {
				to := filepath.Join(dir, strings.TrimPrefix(file, homeDir))
				if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
					t.Fatal(err)
				}
				if file == homeDir+"/"+name {
					b = slices.Clone(b)
					b[len(b)/3] ^= 4
				}
				if err := os.WriteFile(to, b, 0o644); err != nil {
					t.Fatal(err)
				}
			}
			before := files(t, vfs.OS(), dir)
			clean, out := repairDir(t, dir, false)
			if clean || !strings.Contains(out, "Nothing was changed") || slices.ContainsFunc(says,
				func(want string) bool { return !strings.Contains(out, want) }) {
				t.Fatalf("clean %v:\n%s", clean, out)
			}
			after := files(t, vfs.OS(), dir)
			if !maps.EqualFunc(before, after, bytes.Equal) {
				t.Fatal("it has changed something")
			}
			if clean, out := repairDir(t, dir, true); !clean {
				t.Fatalf("clean %v:\n%s", clean, out)
			}
			b, err := lay(vfs.OS(), dir, im.wall)
			if err != nil {
				t.Fatal(err)
			}
			got := s.listen(b)
			if err := b.stop(); err != nil {
				t.Error(err)
			}
			for _, topic := range damagedTopics {
				if got[topic+" new record"] != "code 0" {
					t.Errorf("%s: %s", topic, got[topic+" new record"])
				}
			}
		})
	}
}

// repairDir checks and repairs a directory on a real disk, and returns what a user would read.
func repairDir(t *testing.T, dir string, confirm bool) (clean bool, text string) {
	t.Helper()
	o := Options{FS: vfs.OS(), Dir: dir, Config: broker.Defaults()}
	rep, err := Check(o)
	ok(t, err)
	var out strings.Builder
	clean, err = Repair(o, rep, &out, func() bool { return confirm })
	ok(t, err)
	return clean, said(rep) + out.String()
}
