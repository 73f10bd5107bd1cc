package sekali_test

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"sekali"
)

func TestAProgramRestoresItsBackup(t *testing.T) {
	b := open(t)
	b.topic("t", 1, window)
	b.put("t", named("a"), named("b"))
	root := t.TempDir()
	t.Chdir(root)
	b.is("backup", b.Backup(b.ctx, "backup"), nil)
	b.put("t", named("later"))

	before := filesUnder(t, "backup")
	b.is("restore", sekali.Restore(b.ctx, "backup", "data", silent), nil)
	if held := heldUnder(root); held != nil {
		t.Errorf("the process still holds %q", held)
	}
	if !maps.Equal(filesUnder(t, "backup"), before) {
		t.Error("the backup has changed")
	}

	restored := openAt(t, "data", silent)
	restored.has("t", "a b")
	if got := restored.put("t", named("a"), named("later")); !got[0].Duplicate || got[1].Duplicate {
		t.Errorf("the ids of the backup are not those of the restored directory: %+v", got)
	}
}

func TestRestoreRejectsBeforeItWrites(t *testing.T) {
	b := open(t)
	b.topic("t", 1, nil)
	b.put("t", value("a"))
	t.Chdir(t.TempDir())
	b.is("backup", errors.Join(b.Backup(b.ctx, "backup"), b.Backup(b.ctx, "damaged"), os.Mkdir("empty", 0o700)), nil)

	segment := filepath.Join("damaged", "t-0", "00000000000000000000.log")
	content, err := os.ReadFile(segment)
	b.is("read", err, nil)
	content[len(content)-2] ^= 1
	b.is("damage", os.WriteFile(segment, content, 0o600), nil)

	for _, c := range []struct {
		from, dir string
		want      error
	}{
		{"", "data", sekali.ErrInvalid},
		{"s3://bucket/x", "data", sekali.ErrInvalid},
		{"backup", "", sekali.ErrInvalid},
		{"backup", "backup", sekali.ErrInvalid},
		{"backup", b.dir, sekali.ErrInvalid},
		{"missing", "data", sekali.ErrNotFound},
		{"empty", "data", sekali.ErrNotFound},
		{b.dir, "data", sekali.ErrNotFound},
		{"damaged", "data", sekali.ErrStorage},
	} {
		b.is(c.from+" to "+c.dir, sekali.Restore(b.ctx, c.from, c.dir, silent), c.want)
	}

	ended, cancel := context.WithCancel(b.ctx)
	cancel()
	b.is("with an ended context", sekali.Restore(ended, "backup", "data", silent), context.Canceled)

	_, err = os.Stat("data")
	b.is("the new directory", err, fs.ErrNotExist)
	b.has("t", "a")
}
