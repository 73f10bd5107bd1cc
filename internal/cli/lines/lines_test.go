package lines

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

func readAll(src io.Reader, mode Mode, limit int) (got []string, notices string, err error) {
	r := NewReader(src, mode, limit, func(s string) { notices += s + "\n" })
	for {
		line, err := r.Next()
		if errors.Is(err, io.EOF) {
			return got, notices, nil
		}
		if err != nil {
			return got, notices, err
		}
		got = append(got, string(line))
	}
}

func TestEncodings(t *testing.T) {
	for _, c := range []struct {
		mode   Mode
		in     string
		want   []string
		notice string
	}{
		{Plain, "a\n\né", []string{"a", "", "é"}, ""},
		{Plain, "", nil, ""},
		{Plain, "\xef\xbb\xbfk:v\nk:w\n", []string{"k:v", "k:w"}, "byte order mark"},
		{Plain, "k:v\n\ufeffk:v\n\ufeffk:v", []string{"k:v", "k:v", "k:v"}, "line 2 begins with a byte order mark"},
		{Plain, "a\r\nb\r\n", []string{"a", "b"}, "line 1 ends in CRLF"},
		{Plain, "a\rb\n", []string{"a\rb"}, "line 1 holds a carriage return"},
		{Plain, "a\ncaf\xe9\n", []string{"a", "caf\xe9"}, "line 2 is stored as it is, but the text is not UTF-8"},
		{Plain, "\xff\xfea\x00\n\x00\x0a\x4e=\xd8\x00\xde\n\x00", []string{"a", "上😀"}, "UTF-16"},
		{Plain, "\xfe\xff\x00a\x00\n\x00b", []string{"a", "b"}, "UTF-16"},
		{Plain, "\ufeff", nil, "byte order mark"},
		{Plain, "\ufffd\n", []string{"\ufffd"}, ""},
		{Plain, "a\x00b\x00", []string{"a\x00b\x00"}, "without a byte order mark"},
		{Plain, "a\x00\n\x00b\x00\n\x00", []string{"a\x00", "\x00b\x00", "\x00"}, "UTF-16"},
		{Plain, "\x00a\x00b", []string{"\x00a\x00b"}, "iconv -f UTF-16LE"},
		{Plain, "\x3f\x04\n\x00", []string{"\x3f\x04", "\x00"}, "line 2 is stored as it is, but the text has a zero"},
		{Raw, "\xef\xbb\xbfa\r\n\xff\r", []string{"\xef\xbb\xbfa\r", "\xff\r"}, ""},
		{Raw, "\xff\xfea\x00\n\x00", []string{"\xff\xfea\x00", "\x00"}, ""},
		{Text, "\xef\xbb\xbfa\r\n\xef\xbb\xbfb\rc\n\nd\r\n", []string{"a", "b", "c", "", "d"}, ""},
		{Text, "\xff\xfe\xe9\x00\r\x00\n\x00", []string{"é"}, ""},
	} {
		for _, src := range []io.Reader{strings.NewReader(c.in), iotest.OneByteReader(strings.NewReader(c.in))} {
			got, notices, err := readAll(src, c.mode, 100)
			if err != nil || !slices.Equal(got, c.want) {
				t.Errorf("%q in mode %d: %q, %v; want %q", c.in, c.mode, got, err, c.want)
			}
			if strings.Count(notices, "\n") != min(len(c.notice), 1) || !strings.Contains(notices, c.notice) {
				t.Errorf("%q in mode %d: notices %q, want %q", c.in, c.mode, notices, c.notice)
			}
		}
	}
}

func TestBrokenInputIsNotAltered(t *testing.T) {
	for _, c := range []struct {
		in    string
		whole int
		want  string
	}{
		{"\xff\xfea\x00\n\x00b", 1, "U+FFFD"},
		{"\xff\xfea\x00\n\x00\x00\xd8b\x00\n\x00", 1, "U+FFFD"},
		{"\xff\xfe\x00\x00a\x00\x00\x00\n\x00\x00\x00", 0, "UTF-32"},
	} {
		got, _, err := readAll(strings.NewReader(c.in), Plain, 100)
		if err == nil || !strings.Contains(err.Error(), c.want) || len(got) != c.whole {
			t.Errorf("%q: %q, %v; want %d lines and %s", c.in, got, err, c.whole, c.want)
		}
	}
	cut := io.MultiReader(strings.NewReader("whole\nhalf"), iotest.ErrReader(io.ErrClosedPipe))
	if got, _, err := readAll(cut, Plain, 100); !errors.Is(err, io.ErrClosedPipe) || len(got) != 1 {
		t.Errorf("a read error: %q, %v", got, err)
	}
}

// endless is one line that never ends.
type endless struct{ read int }

func (e *endless) Read(p []byte) (int, error) {
	clear(p)
	e.read += len(p)
	return len(p), nil
}

func TestLimit(t *testing.T) {
	const limit = 1 << 20
	full := strings.Repeat("x", limit)
	got, _, err := readAll(strings.NewReader(full+"\r\n"+full+"y\n"), Plain, limit)
	if _, ok := errors.AsType[*TooLongError](err); !ok || len(got) != 1 || got[0] != full {
		t.Errorf("%d lines, %v", len(got), err)
	}
	src := &endless{}
	_, _, err = readAll(src, Plain, limit)
	if _, ok := errors.AsType[*TooLongError](err); !ok || src.read > 2*limit {
		t.Errorf("an endless line: %v after %d bytes", err, src.read)
	}
}
