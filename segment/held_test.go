package segment

import (
	"testing"

	"sekali/internal/vfs"
)

// A segment that is being read loads its index once although the cache admits nothing. Held indexes stay within their
// bound, the least recently used goes first, and all go with their handles.
func TestOpenSegmentHoldsItsIndex(t *testing.T) {
	fs := vfs.Inject(newMem(t))
	o := options(fs)
	o.Cache, o.Handles = newCache(t), NewHandles(8)
	o.Cache.Close()
	var segs [3]*Segment
	for i := range segs {
		base := int64(i * 1000)
		segs[i] = created(t, testDir, base, o)
		defer segs[i].Retire(false)
		g := newMaker(1, base)
		g.fill(t, segs[i], 50)
		ok(t, segs[i].Sync())
		ok(t, segs[i].Seal())
	}
	loads := fs.Add(vfs.Rule{Op: "openfile", Match: "*" + IndexSuffix, Do: func() {}})
	read := func(i, wantLoads int) {
		t.Helper()
		s, before := segs[i], loads.Hits()
		content(t, s)
		if !s.TryPin() {
			t.Fatal("retired")
		}
		defer s.Unpin()
		for offset := s.ID().Base + 1; offset < s.NextOffset(); offset++ {
			_, err := s.Find(offset)
			ok(t, err)
		}
		if got := loads.Hits() - before; got != wantLoads {
			t.Fatalf("segment %d loaded its index %d times, want %d", i, got, wantLoads)
		}
	}
	read(0, 1)
	o.Handles.heldMax = 2 * o.Handles.heldBytes
	read(1, 1)
	read(2, 1) // in place of 0
	read(1, 0)
	read(2, 0)
	read(0, 1)
	if got := o.Handles.heldBytes; got != o.Handles.heldMax {
		t.Errorf("%d bytes held, want %d", got, o.Handles.heldMax)
	}
	o.Handles.Sweep()
	o.Handles.Sweep()
	if got := o.Handles.heldBytes; got != 0 {
		t.Errorf("%d bytes held by closed segments", got)
	}
}
