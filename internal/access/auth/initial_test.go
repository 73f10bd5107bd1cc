package auth

import (
	"slices"
	"testing"

	"sekali/internal/clock"
	"sekali/internal/vfs"
	"sekali/meta"
)

func TestInitialUserLosesARaceWhole(t *testing.T) {
	for _, rival := range []string{"root", "other"} {
		ctx := t.Context()
		m, closer, err := meta.Open(t.TempDir(), vfs.OS(), clock.Real())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = closer.Close() })
		var nodes [2]*Store
		for i := range nodes {
			if nodes[i], err = Open(ctx, m); err != nil {
				t.Fatal(err)
			}
		}
		created, err := nodes[0].CreateInitialUser(ctx, "root", func() (string, error) {
			_, err := nodes[1].CreateInitialUser(ctx, rival, func() (string, error) { return "first", nil })
			return "second", err
		})
		c, _ := nodes[0].User(rival)
		if created || err != nil || !slices.Equal(nodes[0].Users(), []string{rival}) ||
			!c[SHA256].proves(SHA256, "first") || !c[SHA512].proves(SHA512, "first") {
			t.Fatalf("against %s: created %v, %v, users %v", rival, created, err, nodes[0].Users())
		}

		if err := nodes[0].Apply(ctx, []Change{{rival, SHA256, nil}, {rival, SHA512, nil}}); err != nil {
			t.Fatal(err)
		}
		created, err = nodes[0].CreateInitialUser(ctx, "root", func() (string, error) { return "third", nil })
		if !created || err != nil {
			t.Errorf("after the last user was deleted: created %v, %v", created, err)
		}
	}
}
