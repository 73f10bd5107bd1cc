package main

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sekali/internal/storage/store"
)

// aloneVar holds the words of a command that this test binary runs in place of its tests, as a process of its own.
const aloneVar = "TEST_RUNS_ALONE"

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "sekali" { // through the link that TestGuides makes
		main()
	}
	if words := os.Getenv(aloneVar); words != "" {
		os.Exit(run(strings.Fields(words), streams{in: os.Stdin, out: os.Stdout, err: os.Stderr}))
	}
	os.Exit(runTests(m))
}

// serveAlone starts a daemon as a process of its own and returns when it serves. It is killed after two minutes.
func serveAlone(t *testing.T, dir string, errs io.Writer) *exec.Cmd {
	t.Helper()
	d := exec.Command(os.Args[0])
	d.Env = append(os.Environ(), aloneVar+"=serve --listen 127.0.0.1:0 --admin none --data "+dir)
	d.Stderr = errs
	out, err := d.StdoutPipe()
	if err == nil {
		err = d.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	kill := time.AfterFunc(2*time.Minute, func() { _ = d.Process.Kill() })
	t.Cleanup(func() { kill.Stop() })
	if line, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Errorf("no ready line: %q, %v", line, err)
	}
	return d
}

// TestDirectoryLost: a daemon whose directory or lock is taken away ends, and writes nothing more where it was: what it
// would acknowledge is gone with it, or lies in the way of another daemon.
func TestDirectoryLost(t *testing.T) {
	for name, lose := range map[string]func(dir string) error{
		"directory removed": func(dir string) error {
			for { // the daemon creates files until it notices
				if err := os.RemoveAll(dir); !errors.Is(err, os.ErrExist) {
					return err
				}
			}
		},
		"directory moved": func(dir string) error { return os.Rename(dir, dir+"-old") },
		"lock removed":    func(dir string) error { return os.Remove(filepath.Join(dir, store.LockFile)) },
		"lock replaced": func(dir string) error {
			lock := filepath.Join(dir, store.LockFile)
			return errors.Join(os.Remove(lock), os.WriteFile(lock, nil, 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join(t.TempDir(), "data")
			var errs bytes.Buffer
			d := serveAlone(t, dir, &errs)
			if err := lose(dir); err != nil {
				t.Fatal(err)
			}
			_ = d.Wait()
			code, says := d.ProcessState.ExitCode(), "removed, moved or replaced"
			if code != exitFailed || !strings.Contains(errs.String(), says) {
				t.Errorf("status %d, said %s", code, &errs)
			}
			if _, err := os.Stat(dir); strings.HasPrefix(name, "directory") && err == nil {
				t.Error("the directory was made anew")
			}
		})
	}
}
