//go:build linux || darwin

package vfs

import (
	"errors"
	"os"
	"testing"
)

func TestAPlaceFollowsARenameAndNoCopy(t *testing.T) {
	top := t.TempDir()
	locate := func(name string, made ...error) Place {
		p, err := Locate(OS(), top+name)
		if err = errors.Join(append(made, err)...); err != nil {
			t.Fatal(err)
		}
		return p
	}
	first := locate("/a", os.Mkdir(top+"/a", 0o700))
	if renamed := locate("/b", os.Rename(top+"/a", top+"/b")); renamed != first {
		t.Errorf("a rename turns %+v into %+v", first, renamed)
	}
	if copied := locate("/a", os.CopyFS(top+"/a", os.DirFS(top+"/b"))); copied.SameFile(first) {
		t.Errorf("a copy of %+v is at %+v", first, copied)
	}
	if linked := locate("/a/link", os.Symlink(top+"/b", top+"/a/link")); linked != first {
		t.Errorf("a link to %+v leads to %+v", first, linked)
	}
	if !LeadsOut(OS(), top, "a/link/x") || LeadsOut(OS(), top, "a/other/x") {
		t.Error("the link is missed, or a missing directory is taken for one")
	}
}
