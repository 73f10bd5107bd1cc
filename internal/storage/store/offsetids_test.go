package store

import (
	"path"
	"testing"

	"sekali/internal/vfs"
)

func TestLogStartOfANamesakeIsIgnored(t *testing.T) {
	inTrio(t, func(t *testing.T, w *trio) {
		n := w.nodes[1]
		id := n.create("pay", 1).ID
		n.write("pay", 1, 3, "a", "b", "c")
		dir := n.s.c.Dir
		for _, c := range []struct {
			owner TopicID
			start int64
		}{{TopicID{1}, 0}, {id, 2}} {
			n.stop()
			want := Offsets{{"pay", 0}: 2, {c.owner.String(), IDEntry}: 0}
			ok(t, WriteOffsets(n.fs, dir, StartFile, want))
			n.start()
			equal(t, "log start", n.log("pay", 0).Offsets().Start, c.start)
		}
		filed, err := ReadOffsets(n.fs, dir, StartFile)
		ok(t, err)
		if _, listed := filed[Place{id.String(), IDEntry}]; !listed {
			text, _ := vfs.ReadFile(n.fs, path.Join(dir, StartFile))
			t.Fatalf("the file lacks the topic's id: %q", text)
		}
	})
}
