package sekali_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"sekali"
	"sekali/internal/testkit/porttest"
)

var silent = sekali.Options{Log: slog.New(slog.DiscardHandler)}

// openAt opens a directory with a topic "t". The test's cleanup closes it, whatever the result.
func openAt(t testing.TB, dir string, o sekali.Options) *bed {
	t.Helper()
	b := &bed{t: t, ctx: t.Context(), dir: dir}

	var err error
	b.DB, err = sekali.Open(b.ctx, dir, o)
	b.is("open", err, nil)
	t.Cleanup(func() { _ = b.Close() })

	b.topic("t", 1, nil)
	return b
}

// heldUnder lists this process's descriptors and mappings of files below a directory. It needs /proc.
func heldUnder(dir string) (held []string) {
	descriptors, _ := filepath.Glob("/proc/self/fd/*")
	for _, descriptor := range descriptors {
		if target, _ := os.Readlink(descriptor); strings.HasPrefix(target, dir) {
			held = append(held, target)
		}
	}

	mappings, _ := os.ReadFile("/proc/self/maps")
	for line := range strings.Lines(string(mappings)) {
		if strings.Contains(line, dir) {
			held = append(held, line)
		}
	}
	return held
}

func filesUnder(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(name)
		files[name] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// awaitRing appends until the directory has its write-ahead log.
func (b *bed) awaitRing() (appended int) {
	for ; ; appended++ {
		if _, err := os.Stat(filepath.Join(b.dir, "sekali.wal")); err == nil {
			return appended
		}
		b.put("t", value("filler"))
	}
}

func TestCloseReleasesEverything(t *testing.T) {
	mishaps := map[string]func(dir string) error{
		"intact":       nil,
		"moved":        func(dir string) error { return os.Rename(dir, dir+".moved") },
		"lock removed": func(dir string) error { return os.Remove(filepath.Join(dir, ".lock")) },
		"removed": func(dir string) error {
			return errors.Join(os.Rename(dir, dir+".gone"), os.RemoveAll(dir+".gone"))
		},
	}

	for name, mishap := range mishaps {
		for _, noticed := range []bool{false, true} {
			if noticed && mishap == nil {
				continue
			}

			t.Run(fmt.Sprintf("%s/noticed=%v", name, noticed), func(t *testing.T) {
				defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
				root := t.TempDir()
				b := openAt(t, filepath.Join(root, "data"), silent)
				end := b.awaitRing()

				var want error
				if mishap != nil {
					b.is("mishap", mishap(b.dir), nil)
					want = sekali.ErrDirectoryLost
				}
				if noticed {
					_, err := b.Read(b.ctx, at("t", int64(end)), sekali.ReadOptions{Wait: time.Minute})
					if !errors.Is(err, sekali.ErrStorage) {
						b.is("a waiting read", err, sekali.ErrClosed)
					}
				}

				b.is("close", b.Close(), want)
				b.is("close again", b.Close(), want)
				if held := heldUnder(root); held != nil {
					t.Errorf("the process still holds %q", held)
				}
			})
		}
	}
}

func TestADirectoryThatWasMovedAwayAndBackOpensAgain(t *testing.T) {
	b := openAt(t, filepath.Join(t.TempDir(), "data"), silent)
	b.put("t", value("a"))

	b.is("move", os.Rename(b.dir, b.dir+".moved"), nil)
	if err := b.EnsureTopic(shortly(t), "u", 1, nil); err == nil {
		t.Error("a topic was created without its directory")
	}
	b.is("move back", os.Rename(b.dir+".moved", b.dir), nil)
	b.is("close", b.Close(), sekali.ErrDirectoryLost)

	openAt(t, b.dir, silent).has("t", "a")
}

func shortly(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func TestCloseLeavesTheDirectorysSuccessorAlone(t *testing.T) {
	root := t.TempDir()
	next := openAt(t, filepath.Join(root, "next"), silent)
	next.put("t", value("new"))
	next.is("close", next.Close(), nil)

	old := openAt(t, filepath.Join(root, "data"), silent)
	old.put("t", value("old"), value("old"))
	old.is("swap", errors.Join(os.Rename(old.dir, old.dir+".old"), os.Rename(next.dir, old.dir)), nil)
	before := filesUnder(t, old.dir)
	old.is("close", old.Close(), sekali.ErrDirectoryLost)

	if !maps.Equal(filesUnder(t, old.dir), before) {
		t.Error("Close has changed the directory that took the name")
	}
	openAt(t, old.dir, silent).has("t", "new")
	openAt(t, old.dir+".old", silent).has("t", "old old")
}

func TestOpenAfterCloseWhileTheHostStartsChildren(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	var children sync.WaitGroup
	defer children.Wait()
	defer stop()
	children.Go(func() {
		for ctx.Err() == nil {
			if err := exec.CommandContext(t.Context(), "true").Run(); err != nil {
				t.Error(err)
				return
			}
		}
	})

	dir, o := t.TempDir(), silent
	if runtime.GOOS == "linux" {
		ports := porttest.Peers(t, 2)
		o.Settings = map[string]string{"listeners": "PLAINTEXT://" + ports[0], "sekali.admin": ports[1]}
	}
	for range 30 {
		b := openAt(t, dir, o)
		b.is("close", b.Close(), nil)
	}
}

func TestAChildInheritsNoDescriptor(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs /proc")
	}
	o := silent
	o.Settings = map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0", "sekali.admin": "127.0.0.1:0"}
	list := func() string {
		out, err := exec.CommandContext(t.Context(), "ls", "/proc/self/fd").Output()
		if err != nil {
			t.Fatal(err)
		}
		return string(out)
	}

	before := list()
	openAt(t, t.TempDir(), o).awaitRing()
	if after := list(); after != before {
		t.Errorf("a child had the descriptors %q, and has %q", before, after)
	}
}

func TestOpenNamesWhatAProgramMustActOn(t *testing.T) {
	b := openAt(t, t.TempDir(), silent)
	b.put("t", value("a"))

	_, err := sekali.Open(b.ctx, b.dir, silent)
	b.is("a second Open", err, sekali.ErrInUse)
	b.has("t", "a")

	backup := t.TempDir()
	b.is("backup", b.Backup(b.ctx, backup), nil)
	_, err = sekali.Open(b.ctx, backup, silent)
	b.is("a backup", err, sekali.ErrInvalid)

	fresh := filepath.Join(t.TempDir(), "data")
	_, err = sekali.Open(b.ctx, fresh, sekali.Options{Settings: map[string]string{"listeners": "SSL://127.0.0.1:0"}})
	b.is("settings that do not fit together", err, sekali.ErrInvalid)

	ended, cancel := context.WithCancel(b.ctx)
	cancel()
	_, err = sekali.Open(ended, fresh, silent)
	b.is("an ended context", err, context.Canceled)
	_, err = os.Stat(fresh)
	b.is("the directory of failed calls", err, fs.ErrNotExist)
}

func TestSeveralDBsShareNothing(t *testing.T) {
	first, second := openAt(t, t.TempDir(), silent), openAt(t, t.TempDir(), silent)
	first.put("t", value("first"))
	second.put("t", value("second"))
	first.has("t", "first")

	first.is("close", first.Close(), nil)
	second.put("t", value("more"))
	second.has("t", "second more")
}

// longCalls are the calls that run until something ends them. Each calls began with a record of the topic "t".
func longCalls(b *bed, began func()) map[string]func() error {
	return map[string]func() error{
		"Follow": func() (err error) {
			for _, err = range b.Follow(b.ctx, at("t", 0)) {
				began()
			}
			return err
		},
		"Process": func() error {
			return b.Process(b.ctx, "g", "t", sekali.ProcessOptions{},
				func(context.Context, *sekali.Tx, []sekali.Stored) error { began(); return nil })
		},
		"Work": func() error {
			return b.Work(b.ctx, "q", "t", sekali.WorkOptions{},
				func(context.Context, *sekali.Job) error { began(); return nil })
		},
	}
}

func TestACallbackMayCloseItsDB(t *testing.T) {
	for name := range longCalls(nil, nil) {
		b := open(t)
		b.topic("t", 1, nil)
		b.put("t", value("a"))

		call := longCalls(b, func() { _ = b.Close() })[name] // the cleanup checks the result
		b.is(name, call(), sekali.ErrClosed)
	}
}

func TestACallbackMayPanic(t *testing.T) {
	b := open(t)
	b.topic("t", 1, nil)
	b.put("t", value("a"))

	for _, name := range []string{"Follow", "Process"} {
		for range 2 { // the second call needs the record, and whatever the first has held
			func() {
				defer func() {
					if got := recover(); got != "boom" {
						t.Errorf("%s: recovered %v", name, got)
					}
				}()
				t.Errorf("%s returned %v", name, longCalls(b, func() { panic("boom") })[name]())
			}()
		}
	}
}

func TestEveryCallAfterCloseIsErrClosed(t *testing.T) {
	b := open(t)
	b.topic("t", 1, nil)
	b.is("close", b.Close(), nil)

	errs := callsOn(b.ctx, b.DB, "t")
	for name, call := range longCalls(b, func() {}) {
		errs[name] = call()
	}
	for _, errs["ReadTopic"] = range b.ReadTopic(b.ctx, "t") {
		break
	}
	errs["EnsureTopic"] = b.EnsureTopic(b.ctx, "t", 1, nil)
	errs["DeleteTopic"] = b.DeleteTopic(b.ctx, "t")
	errs["EnsureQueue"] = b.EnsureQueue(b.ctx, "q", "t", nil)
	errs["Trim"] = b.Trim(b.ctx, at("t", 0))
	_, errs["Topics"] = b.Topics(b.ctx)
	_, errs["Bounds"] = b.Bounds(b.ctx, "t")
	_, errs["Take"] = b.Take(b.ctx, "q", "t", sekali.TakeOptions{})
	_, errs["DescribeQueue"] = b.DescribeQueue(b.ctx, "q")
	_, errs["Dial"] = b.Dial(b.ctx, "tcp", "")
	allAre(t, errs, sekali.ErrClosed)
}

// BenchmarkLife measures a program that opens a directory, appends one record and closes it.
func BenchmarkLife(b *testing.B) {
	for _, directory := range []string{"new", "existing"} {
		b.Run(directory, func(b *testing.B) {
			dir := b.TempDir()
			check(openAt(b, dir, silent).Close())

			var opening, closing time.Duration
			for b.Loop() {
				if directory == "new" {
					dir = b.TempDir()
				}

				began := time.Now()
				db := openAt(b, dir, silent)
				db.put("t", value("a"))
				opening += time.Since(began)

				began = time.Now()
				check(db.Close())
				closing += time.Since(began)
			}

			b.ReportMetric(0, "ns/op")
			b.ReportMetric(opening.Seconds()*1000/float64(b.N), "open-ms")
			b.ReportMetric(closing.Seconds()*1000/float64(b.N), "close-ms")
		})
	}
}
