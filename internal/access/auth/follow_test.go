package auth

import (
	"slices"
	"testing"

	"sekali/internal/clock"
	"sekali/internal/vfs"
	"sekali/meta"
)

func TestFollowTakesChangesOfAnotherStore(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	m, closer, err := meta.Open("/", vfs.NewMem(), clock.Real())
	check(err)
	defer func() { check(closer.Close()) }()
	writer, err := Open(t.Context(), m)
	check(err)
	follower, err := Open(t.Context(), m)
	check(err)
	credential := FromSalted(SHA256, []byte("salt"), []byte("salted"), IterationsMin)
	step := func(want []string, changes ...Change) (*meta.State, meta.Rev) {
		t.Helper()
		check(writer.Apply(t.Context(), changes))
		state, rev, err := m.Snapshot(t.Context())
		check(err)
		check(follower.Follow(state, rev))
		if got := follower.Users(); !slices.Equal(got, want) {
			t.Fatalf("users %v, want %v", got, want)
		}
		return state, rev
	}
	old, oldRev := step([]string{"a", "b"}, Change{"a", SHA256, &credential}, Change{"b", SHA256, &credential})
	step([]string{"b", "c"}, Change{"a", SHA256, nil}, Change{"c", SHA256, &credential})
	step([]string{"c"}, Change{"b", SHA256, nil})
	check(follower.Follow(old, oldRev))
	if got := follower.Users(); !slices.Equal(got, []string{"c"}) {
		t.Fatalf("an old revision brought back users: %v", got)
	}
}
