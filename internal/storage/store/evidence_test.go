package store

import (
	"context"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"sekali/internal/vfs"
	"sekali/meta"
)

func TestRecordsAreDeletedOnlyOnEvidence(t *testing.T) {
	for name, vanish := range map[string]func(*trio, *Topic){
		"replica": func(w *trio, topic *Topic) { w.assign(topic, 2, 3) },
		"topic": func(w *trio, topic *Topic) {
			_, err := w.meta.Txn(context.Background(), nil, []meta.Op{{Key: topicPrefix + topic.Name}})
			ok(w.t, err)
		},
	} {
		for _, c := range []struct{ evidence, down bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
			inTrio(t, func(t *testing.T, w *trio) {
				n := w.nodes[1]
				start := func() {
					config := n.config(n.fs)
					config.Cluster.Dropped = func(TP) bool { return c.evidence }
					ok(t, n.open(config))
				}
				n.stop()
				start()
				topic := n.create("pay", 1)
				if n.write("pay", 1, 1, "precious"); c.down {
					n.stop()
				}
				if vanish(w, topic); c.down {
					start()
				}
				synctest.Wait()
				n.tick(3)
				dirs := n.dirs()
				if c.evidence {
					same(t, name, dirs)
					return
				}
				if len(dirs) != 1 || !strings.HasSuffix(dirs[0], "-stray") {
					t.Fatalf("%s, %+v: the node has %v", name, c, dirs)
				}
				names, err := n.fs.ReadDir(dataDir)
				ok(t, err)
				kept := names[slices.IndexFunc(names, func(name string) bool { return strings.HasPrefix(name, "pay-0") })]
				data, err := vfs.ReadFile(n.fs, path.Join(dataDir, kept, "00000000000000000000.log"))
				if !strings.Contains(string(data), "precious") {
					t.Errorf("%s, %+v: the record is gone; %v", name, c, err)
				}
			})
		}
	}
}
