package segment

import (
	"slices"
	"testing"
)

// Another program cannot name a file system, so each way to a segment must work without one.
func TestNoFileSystemMeansTheRealOne(t *testing.T) {
	dir, id, o := t.TempDir(), ID{Base: 7}, Options{}
	s, err := Create(dir, id, o)
	ok(t, err)
	g := newMaker(1, id.Base)
	g.fill(t, s, 3)
	s.Retire(false)

	listed := func(want ...int64) {
		t.Helper()
		if bases, err := List(dir, nil); err != nil || !slices.Equal(bases, want) {
			t.Fatalf("the segments are %v, want %v: %v", bases, want, err)
		}
	}
	listed(id.Base)

	s, _, err = Recover(dir, id, o, Scan{Last: true})
	ok(t, err)
	ok(t, s.Seal())
	s.Retire(false)

	s, err = OpenSealed(dir, id, o)
	ok(t, err)
	if s.NextOffset() != g.next {
		t.Errorf("the segment ends at %d, want %d", s.NextOffset(), g.next)
	}
	s.Retire(false)

	_, err = Discard(dir, id, o)
	ok(t, err)
	listed()
}
