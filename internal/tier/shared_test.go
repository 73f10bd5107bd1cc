package tier

import (
	"strings"
	"testing"
	"time"

	"sekali/internal/blob"
	"sekali/internal/tier/tierformat"
)

func TestAPartOutlastsEveryBackupThatNeedsIt(t *testing.T) {
	s := newSite(t)
	node := s.start(1, 1, "a")
	s.settle(nil, node)

	put := func(name string, b []byte) { succeeds(t, blob.PutBytes(t.Context(), s.c.Bucket, name, b)) }
	part := func(backup int64, content byte) string {
		name := tierformat.Part{Backup: tierformat.Stamp{Generation: 1, TimeMs: backup}, Sum: [32]byte{content}}.String()
		put(name, []byte{content})
		return name
	}
	finish := func(backup string, parts ...string) {
		refs := tierformat.References{Files: []tierformat.SharedFile{{Name: "t-0/ids", Parts: parts}}}
		put("backups/"+backup+"/"+tierformat.ReferencesFile, refs.Encode())
		put("backups/"+backup+"/sekali.backup", []byte("x"))
	}
	afterTwoSweeps := func(want map[string]bool) {
		t.Helper()
		for range 2 {
			_, err := node.Sweep(t.Context(), 0)
			succeeds(t, err)
			s.clk.Advance(time.Second)
		}
		for name, kept := range want {
			if strings.Contains(s.objects(), name) != kept {
				t.Fatalf("%s is kept: %t, want %t", name, !kept, kept)
			}
		}
	}

	lasting, merged, failed, underWay, justBegun := part(1, 1), part(1, 2), part(2, 3), part(6, 4), part(7, 5)
	finish("1-3", lasting, merged)
	finish("1-4", lasting)
	finish("1-5")
	put("backups/1-6/file", nil)
	afterTwoSweeps(map[string]bool{"backups/1-3/": false, merged: true, failed: false})
	afterTwoSweeps(map[string]bool{merged: false, lasting: true, underWay: true, justBegun: true})

	put("backups/1-4/"+tierformat.ReferencesFile, []byte("damaged"))
	afterTwoSweeps(map[string]bool{lasting: true})

	finish("1-8")
	afterTwoSweeps(map[string]bool{"backups/1-4/": false})
	afterTwoSweeps(map[string]bool{tierformat.SharedPrefix: false})
}
