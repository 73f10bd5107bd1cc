package fsck

import (
	"path"
	"strings"
	"testing"

	"sekali/index"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/segment"
)

func TestPreallocatedIndexesOfKafka(t *testing.T) {
	zeros := make([]byte, 100*index.OffsetEntryLen*index.TimeEntryLen)
	padded := func(b []byte) []byte { return append(b, zeros...) }
	for name, c := range map[string]struct {
		edit         func([]byte) []byte
		ours, damage bool
	}{
		"only zeros":        {edit: func([]byte) []byte { return zeros }},
		"entries and zeros": {edit: padded},
		"a wrong entry":     {edit: func(b []byte) []byte { return padded(append(b, 1)) }, damage: true},
		"not Kafka's":       {edit: padded, ours: true, damage: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := vfs.NewMem()
			h := mustOpenHome(t, m)
			ok(t, h.Create("a", 1, nil))
			for range 3 {
				_, err := h.Put("a", 0, -1, -1, 0, strings.Repeat("x", 2*intervalDefault))
				ok(t, err)
			}
			h.MustClose(t)
			ok(t, m.Remove(path.Join(homeDir, store.CleanFile)))
			if !c.ours {
				ok(t, m.Remove(path.Join(homeDir, store.FormatFile)))
			}
			for _, kind := range []string{segment.IndexSuffix, segment.TimeSuffix} {
				dir, file := path.Join(homeDir, "a-0"), segment.Name(0, kind)
				b, err := vfs.ReadFile(m, path.Join(dir, file))
				ok(t, err)
				ok(t, vfs.WriteFileAtomic(m, dir, file, c.edit(b)))
			}
			if rep := checkHome(t, m); (rep.Damage > 0) != c.damage {
				t.Fatal(said(rep))
			}
			mustOpenHome(t, m).MustClose(t)
			if rep := checkHome(t, m); rep.Damage > 0 {
				t.Fatalf("after a start: %s", said(rep))
			}
		})
	}
}
