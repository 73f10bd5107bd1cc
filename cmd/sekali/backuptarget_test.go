package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestBackupAndRestoreTakeOnlyDirectories(t *testing.T) {
	data, saved := t.TempDir(), filepath.Join(t.TempDir(), "07:30")
	defer servePrepared(t, data).d.stop(t)
	if code, _, errs := command("", "backup", data, saved); code != exitOK {
		t.Fatal(errs)
	}
	t.Chdir(t.TempDir())
	for _, name := range []string{"gs://b/x", "FILE:///x", "-", "me@vault:x", "vault:/x"} {
		for _, words := range [][]string{{"backup", data, name}, {"restore", saved, name}} {
			if code, _, errs := command("", words...); code != exitFailed || !strings.Contains(errs, "local directory") {
				t.Errorf("%v: status %d: %s", words, code, errs)
			}
		}
	}
	if made, err := os.ReadDir("."); err != nil || len(made) > 0 {
		t.Errorf("created %v, %v", made, err)
	}
	for name, says := range map[string]string{"x.tar.gz": "not an archive", "./me@vault:y": "", "monday-07:30": ""} {
		if code, _, errs := command("", "backup", data, name); code != exitOK || !strings.Contains(errs, says) {
			t.Errorf("%s: status %d: %s", name, code, errs)
		}
	}
}
