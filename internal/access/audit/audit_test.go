package audit

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"unicode"
	"unicode/utf8"

	"sekali/internal/clock"
	"sekali/internal/testkit"
	"sekali/internal/vfs"
)

var alice = Actor{Principal: "User:alice", Host: "192.0.2.1", Via: ViaKafka}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// disk is a file whose writes can fail.
type disk struct {
	vfs.LineFile
	full atomic.Bool
}

func (d *disk) WriteLine(line []byte) error {
	if d.full.Load() {
		return syscall.ENOSPC
	}
	return d.LineFile.WriteLine(line)
}

type fixture struct {
	*Log
	t    *testing.T
	clk  *clock.Sim
	disk disk
}

func tempPath(t *testing.T) string { return filepath.Join(t.TempDir(), "audit.log") }

func start(t *testing.T, path string) *fixture {
	f := &fixture{t: t, clk: clock.NewSim(1_700_000_000_000)}
	f.disk.Path = path
	var err error
	f.Log, err = Open(Config{To: &f.disk, Clock: f.clk, Log: slog.New(slog.DiscardHandler)})
	must(t, err)
	t.Cleanup(f.Close)
	return f
}

func (f *fixture) change(name string) {
	f.Record(Event{Kind: Change, Actor: alice, Name: name, Outcome: Success})
}

// text returns the file once nothing waits.
func (f *fixture) text() string {
	testkit.Eventually(f.t, "an empty queue", func() bool { return f.Stats().Waiting == 0 })
	b, err := os.ReadFile(f.disk.Path)
	must(f.t, err)
	return string(b)
}

func (f *fixture) want(times int, part string) {
	f.t.Helper()
	if text := f.text(); strings.Count(text, part) != times {
		f.t.Fatalf("want %q %d times, found it %d times in\n%.3000s", part, times, strings.Count(text, part), text)
	}
}

func TestRepeatsAreCounted(t *testing.T) {
	f := start(t, tempPath(t))
	for i := range 5 {
		f.LoggedIn(alice, "PLAIN")
		f.change("t")
		f.Record(Event{Kind: Change, Outcome: Unknown, Routine: true, Latest: Details{fmt.Sprint(i % 2): i}})
	}
	f.want(1, "PLAIN")
	f.want(5, `"name":"t"`)
	f.clk.Advance(repeatWindow)
	f.want(1, `"PLAIN","outcome":"success","count":4,"since":"2023-11-14T22:13:20.000Z"`)
	f.want(1, `"latest":{"0":4,"1":3},"count":4`)
	f.LoggedIn(alice, "PLAIN")
	f.LoggedIn(alice, "PLAIN")
	f.Close()
	f.want(4, "PLAIN")
	f.want(1, `"event":"stop"`)
}

func TestARoutineChangeIsCountedOnlyWhileItIsFrequent(t *testing.T) {
	f := start(t, tempPath(t))
	for window, c := range []struct{ changes, lines int }{{10, 10}, {100, 10}, {100, 1}, {3, 1}, {3, 3}} {
		lines := 0
		for i := range c.changes {
			if f.Record(Event{Kind: Change, Outcome: Success, Routine: true, Latest: Details{"0": i}}) {
				lines++
			}
		}
		if lines != c.lines {
			t.Errorf("in window %d, %d of %d changes have a line, want %d", window, lines, c.changes, c.lines)
		}
		f.clk.Advance(repeatWindow)
	}

	f.want(1, `"latest":{"0":99},"count":90`)
	f.want(1, `"latest":{"0":99},"count":99`)
	f.want(1, `"latest":{"0":2},"count":2`)
}

func TestInventedNamesAreCounted(t *testing.T) {
	f := start(t, tempPath(t))
	for i := range 5000 {
		f.Denied(alice, "READ", "TOPIC", fmt.Sprint(i))
	}
	f.Denied(Actor{Principal: "User:bob"}, "READ", "TOPIC", "other")
	f.Close()
	f.want(2, string(omitted))
	f.want(1, `"name":"other"`)
	if lines, stats := strings.Count(f.text(), "\n"), f.Stats(); lines > 1100 || stats != (Stats{Written: 5003}) {
		t.Errorf("%d lines, %+v", lines, stats)
	}
}

func TestRotation(t *testing.T) {
	path := tempPath(t)
	must(t, os.WriteFile(path, []byte(`{"torn`), 0o600))
	f := start(t, path)
	f.want(1, "{\"torn\n{")
	for name, rotate := range map[string]func(){
		"nocreate":     func() { must(t, os.Rename(path, path+".1")) },
		"create":       func() { must(t, os.Rename(path, path+".2")); must(t, os.WriteFile(path, nil, 0o600)) },
		"copytruncate": func() { must(t, os.Truncate(path, 0)) },
		"removal":      func() { must(t, os.Remove(path)) },
	} {
		rotate()
		f.change(name)
		if text := f.text(); !json.Valid([]byte(text)) || !strings.Contains(text, name) {
			t.Errorf("after %s: %q", name, text)
		}
	}
}

func TestFullDiskKeepsChangesAndCountsTheRest(t *testing.T) {
	f := start(t, tempPath(t))
	f.want(1, `"event":"start"`)
	f.disk.full.Store(true)
	var logins int64
	for long := strings.Repeat("x", 1000); f.Stats().Lost < 7; logins++ {
		f.LoggedIn(Actor{Principal: fmt.Sprint(logins, long)}, "PLAIN")
	}
	f.change("kept")
	f.clk.Advance(3 * tickEvery)
	testkit.Eventually(t, "a failed write", func() bool { return f.Stats().WriteErrors > 0 })
	if s := f.Stats(); s.Lost != 7 || s.Waiting != logins-7+1 || s.Stalled != 3*tickEvery {
		t.Fatalf("after %d logins: %+v", logins, s)
	}
	f.disk.full.Store(false)
	f.clk.Advance(tickEvery)
	f.want(int(logins-7), "PLAIN")
	f.want(1, `"name":"kept"`)
	f.clk.Advance(tickEvery)
	f.want(1, `"event":"lost","details":{"events":7}`)
}

func TestBlockedPipeStallsNobody(t *testing.T) {
	path := tempPath(t)
	must(t, syscall.Mkfifo(path, 0o600))
	f := start(t, path) // without a reader
	reader, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	must(t, err)
	for range 2000 {
		f.change(strings.Repeat("x", 1000))
	}
	f.clk.Advance(tickEvery)
	testkit.Eventually(t, "a line in the pipe", func() bool { return f.Stats().Written > 0 })
	var closed atomic.Bool
	go func() { f.Close(); closed.Store(true) }()
	testkit.Eventually(t, "the end of Close", func() bool { f.clk.Advance(waitMax); return closed.Load() })
	if s := f.Stats(); s.Lost == 0 || s.Lost+s.Written != 2002 {
		t.Errorf("%+v", s)
	}
	must(t, reader.Close())
	<-f.done
}

func TestWrongPathIsRejected(t *testing.T) {
	for _, path := range []string{t.TempDir(), filepath.Join(tempPath(t), "below")} {
		_, err := Open(Config{To: &vfs.LineFile{Path: path}, Clock: clock.NewSim(1),
			Log: slog.New(slog.NewTextHandler(io.Discard, nil))})
		if err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func FuzzNamesStayText(f *testing.F) {
	for _, name := range []string{"\"}\n{\"event\":\"stop\"}", "\x1b[2J\x7f\u009b\u202e\U000e0041", "\xff\xc3", "007",
		"<b>é日本\\", strings.Repeat("é", 9000)} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		e := entry{facts: factsOf(&Event{Actor: Actor{Principal: name}, Name: name, Details: Details{name: name}})}
		line := strings.TrimSuffix(string(e.line("", 1)), "\n")
		var got struct {
			Principal, Name string
			Details         map[string]string
		}
		must(t, json.Unmarshal([]byte(line), &got))
		if strings.ContainsFunc(line, func(r rune) bool { return !unicode.IsPrint(r) }) || !utf8.ValidString(line) ||
			got.Principal != got.Name || got.Details[got.Name] != got.Name || len(got.Name) > textBytesMax+6 ||
			got.Name != name && len(name) <= textBytesMax && utf8.ValidString(name) {
			t.Errorf("%q became %s", name, line)
		}
	})
}
