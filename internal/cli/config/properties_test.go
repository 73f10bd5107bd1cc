package config

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sekali/internal/base/textfile"
	"sekali/internal/storage/store"
)

// saved writes a file and returns its path.
func saved(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "f.properties")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func resolveText(t *testing.T, text string, stronger ...Layer) (*Resolved, error) {
	t.Helper()
	l, err := File(saved(t, text))
	if err != nil {
		return nil, err
	}
	return Resolve(append([]Layer{l}, stronger...)...)
}

func TestPropertiesSyntax(t *testing.T) {
	type m = map[string]string
	long := strings.Repeat("User:a;", 20_000)
	for _, c := range []struct {
		name, text string
		want       m
		warning    string
	}{
		{"forms", "a=1\nb: 2\nc 3\n  d =  4 \n# x=1\n! y=1\n\ne\f5", m{"a": "1", "b": "2", "c": "3", "d": "4", "e": "5"}, ""},
		{"continued", "list=a,\\\n   b,\\\r\n   #c\nne\\\n xt=1\n", m{"list": "a,b,#c", "next": "1"}, ""},
		{"not continued", "# a\\\nb=1\\\\\nc=2\\\\\\\n3", m{"b": `1\`, "c": `2\3`}, ""},
		{"open end", "a=1\\", m{"a": "1"}, ""},
		{"escaped", `path=C\:\\users` + "\n" + `k\=ey=v\tw`, m{"path": `C:\users`, "k=ey": "v\tw"}, ""},
		{"Unicode", `\u0061=J\u00fcrgen😀`, m{"a": "Jürgen😀"}, ""},
		{"empty value", "a=\nb\n", m{"a": "", "b": ""}, ""},
		{"separators in a value", "a=P://h:1,B://h:2\nb==${b}", m{"a": "P://h:1,B://h:2", "b": "=${b}"}, ""},
		{"BOM", "\ufeffa=1\r\n", m{"a": "1"}, ""},
		{"UTF-16", "\xff\xfea\x00=\x00\xfc\x00\r\x00\n\x00", m{"a": "ü"}, ""},
		{"Latin-1 in a comment", "# J\xfcrgen\nb=ü", m{"b": "ü"}, ""},
		{"long line", "a=" + long, m{"a": long}, ""},
		{"twice", "a=1\nb=2\na=3\n", m{"a": "3", "b": "2"}, "line 3: a is set twice; this value replaces that of line 1"},
		{"swallowed", "a=C:\\\nsuper.users=b", m{"a": "C:super.users=b"}, "line 1: a goes on into line 2"},
	} {
		l, err := File(saved(t, c.text))
		if err != nil || !maps.Equal(l.Values, c.want) {
			t.Errorf("%s: %.80q, %v", c.name, l.Values, err)
		}
		if got := strings.Join(l.Warnings, "\n"); !strings.Contains(got, c.warning) || (got == "") != (c.warning == "") {
			t.Errorf("%s: warnings %q, want %q", c.name, got, c.warning)
		}
	}
}

func TestPropertiesRejected(t *testing.T) {
	for text, want := range map[string]string{
		"a=1\n=1\n": "line 2: no name", "a=1\nb\x00=\x002\x00": "line 2: the text has a zero byte",
		"a=1\nb=x,\\\n J\xfcrgen": "line 3: the text is not UTF-8", `a=C:\users`: `line 1: not NAME=VALUE, or \u without`,
		`a=\uD83D\uDE00`: `line 1: a \u escape is half`, "\xff\xfea\x00=\x00\x00\xd8": "line 1: the text has U+FFFD",
		"\xff\xfe#\x00\n\x00security.protocol=SSL\n":    "line 2: not NAME=VALUE; if lines in UTF-8 were added",
		strings.Repeat("name\\\n", 100_000):             "line 1: the name namename",
		strings.Repeat("a\n", 20_000):                   "more than 10000",
		"\u00a0num.partitions=1":                        `\u00a0num.partitions`,
		"\na=" + strings.Repeat("7", maxLine):           "line 2: longer than the limit",
		"num.partitions=" + strings.Repeat("x", 50_000): "num.partitions",
	} {
		if _, err := resolveText(t, text); err == nil || !strings.Contains(err.Error(), want) || len(err.Error()) > 5000 {
			t.Errorf("%.30q: %.600v, want %q", text, err, want)
		}
	}
	path := saved(t, "")
	if err := os.Truncate(path, 1<<30); err != nil {
		t.Fatal(err)
	}
	if _, err := File(path); !errors.Is(err, textfile.ErrTooLarge) {
		t.Errorf("1 GiB: %v", err)
	}
}

func TestMisreadDataDirectoryStaysInUse(t *testing.T) {
	for written, misread := range map[string]string{`donn\u00e9es`: "donnu00e9es", "données": "donn\xe9es"} {
		root := t.TempDir()
		text := "log.dirs = " + root + "/" + written
		old := filepath.Join(root, misread)
		if err := os.Mkdir(old, 0o700); err != nil {
			t.Fatal(err)
		}
		if c, err := resolveText(t, text); err != nil || c.Store.Dir != root+"/données" || len(c.Warnings) > 0 {
			t.Fatalf("%q without data: %+v, %v", written, c, err)
		}
		if err := os.WriteFile(filepath.Join(old, store.FormatFile), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := resolveText(t, text)
		if err != nil || c.Store.Dir != old || len(c.Warnings) != 1 || !strings.Contains(c.Warnings[0], "données") {
			t.Errorf("%q with data: %+v, %v", written, c, err)
		}
	}
}

func TestTildeIsNotExpanded(t *testing.T) {
	c, err := resolveText(t, "log.dir=~/sekali")
	if err != nil || c.Store.Dir != "~/sekali" || len(c.Warnings) != 1 || !strings.Contains(c.Warnings[0], "expanded") {
		t.Errorf("%+v, %v", c, err)
	}
}
