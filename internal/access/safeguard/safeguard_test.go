package safeguard

import (
	"slices"
	"testing"

	"sekali/internal/access/auth"
	"sekali/internal/base/retention"
	"sekali/internal/clock"
	"sekali/internal/vfs"
	"sekali/meta"
)

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestUsersCountOnlyInARestoredBackupWithoutARecord(t *testing.T) {
	fs := vfs.NewMem()
	ok(t, fs.MkdirAll("/data", 0o755))
	m, closer, err := meta.Open("/data", fs, clock.NewSim(0))
	ok(t, err)
	t.Cleanup(func() { ok(t, closer.Close()) })

	users, err := auth.Open(t.Context(), m)
	ok(t, err)
	password, err := auth.NewCredential(auth.SHA256, "secret", auth.IterationsMin)
	ok(t, err)
	ok(t, users.Apply(t.Context(), []auth.Change{{User: "ana", Mechanism: auth.SHA256, Credential: &password}}))

	for _, step := range []struct {
		key, value string
		want       []string
	}{
		{"other", "1", nil},
		{retention.RestoredKey, "1", []string{SomeLogin}},
		{Key, `[]`, nil},
		{Key, `["ACLs"]`, []string{Authorizer}},
	} {
		_, err := m.Txn(t.Context(), nil, []meta.Op{{Key: step.key, Value: []byte(step.value)}})
		ok(t, err)
		state, rev, err := m.Snapshot(t.Context())
		ok(t, err)

		had, err := Had(state, rev)
		ok(t, err)
		if !slices.Equal(had, step.want) {
			t.Errorf("after %s=%s: %q, want %q", step.key, step.value, had, step.want)
		}
	}
}
