package suite

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
)

func TestPartialRunKeepsThePage(t *testing.T) {
	for args, want := range map[string]string{
		"-rounds 2": "whole", "-rows a": "", "-sides x": "", "-page=": "", "-rows a -page other": "other",
	} {
		t.Chdir(t.TempDir())
		o := Options{Sides: []string{"x", "y"}, Page: "whole"}
		if err := o.Parse("test", strings.Fields(args), "a", "b"); err != nil {
			t.Fatal(err)
		}
		err := o.Publish("Title", func(io.Writer) {})
		if files, _ := filepath.Glob("*"); err != nil || strings.Join(files, " ") != want {
			t.Errorf("%s wrote %q, want %q: %v", args, files, want, err)
		}
	}
}

func TestParseRejects(t *testing.T) {
	for _, args := range []string{"-rounds 0", "-turn -1s", "stray"} {
		if (&Options{Turn: 1}).Parse("test", strings.Fields(args)) == nil {
			t.Errorf("%s is accepted", args)
		}
	}
}
