package sekali_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sekali"
)

func TestRelativePathsDoNotFollowChdir(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	home, other := t.TempDir(), t.TempDir()
	options := sekali.Options{
		Settings: map[string]string{"sekali.audit.file": "audit.log"},
		Log:      slog.New(slog.DiscardHandler),
	}

	// The working directory is entered by a link, whose parent is not that of the directory.
	link := filepath.Join(t.TempDir(), "link")
	check(os.Mkdir(filepath.Join(home, "bin"), 0o700))
	check(os.Symlink(filepath.Join(home, "bin"), link))
	t.Chdir(link)
	db, err := sekali.Open(t.Context(), "../data", options)
	check(err)

	check(os.Mkdir(filepath.Join(other, "bin"), 0o700))
	t.Chdir(filepath.Join(other, "bin"))
	check(db.EnsureTopic(t.Context(), "payments", 1, nil))
	_, err = db.Append(t.Context(), "payments", sekali.Record{Value: []byte("1700 cents")})
	check(err)
	check(db.Close())

	for _, name := range []string{"data", "bin/audit.log"} {
		if _, err := os.Stat(filepath.Join(other, name)); err == nil {
			t.Errorf("%s has followed the working directory", name)
		}
	}
	for name, want := range map[string]string{
		"data/payments-0/00000000000000000000.log": "1700 cents",
		"bin/audit.log": "payments",
	} {
		content, err := os.ReadFile(filepath.Join(home, name))
		if !strings.Contains(string(content), want) {
			t.Errorf("%s lacks %q: %v", name, want, err)
		}
	}
}
