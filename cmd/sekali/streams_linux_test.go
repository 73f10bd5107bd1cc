package main

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"sekali/internal/testkit"
)

// TestLogWithoutReader: whoever reads the log may die or stand still; clients are served and a stop is orderly.
func TestLogWithoutReader(t *testing.T) {
	for name, reader := range map[string]func(r, w *os.File) error{
		"dead": func(r, _ *os.File) error { return r.Close() },
		"standing still": func(_, w *os.File) error {
			n, err := unix.FcntlInt(w.Fd(), unix.F_SETPIPE_SZ, os.Getpagesize())
			if err == nil {
				_, err = w.Write(make([]byte, n))
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, w, err := os.Pipe()
			ok(t, err)
			defer func() { _ = r.Close() }()
			ok(t, reader(r, w))
			d := serveAlone(t, t.TempDir(), w)
			_ = w.Close()
			_ = d.Process.Signal(syscall.SIGTERM)
			if err := d.Wait(); err != nil {
				t.Errorf("the daemon ended with %v", err)
			}
		})
	}
}

// terminal returns both ends of a new pseudo-terminal.
func terminal(t *testing.T) (keyboard, tty *os.File) {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	ok(t, err)
	ok(t, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetUint32(int(keyboard.Fd()), unix.TIOCGPTN)
	ok(t, err)
	tty, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	ok(t, err)
	t.Cleanup(func() { _, _ = keyboard.Close(), tty.Close() })
	return keyboard, tty
}

func TestPasswordPrompt(t *testing.T) {
	for second, want := range map[string]string{"pencil": "pencil", "pencils": ""} {
		keyboard, tty := terminal(t)
		echoes := func() bool {
			state, err := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS)
			ok(t, err)
			return state.Lflag&unix.ECHO != 0
		}
		prompts, result := &testkit.Log{}, make(chan string)
		go func() {
			password, _ := readPassword(streams{in: tty, err: prompts}, "", "joe")
			result <- password
		}()
		for _, step := range [][2]string{{"New password for joe: ", "pencil"}, {"Repeat the password: ", second}} {
			for !strings.HasSuffix(prompts.String(), step[0]) || echoes() {
				time.Sleep(time.Millisecond)
			}
			_, err := keyboard.WriteString(step[1] + "\n")
			ok(t, err)
		}
		if got := <-result; got != want || !echoes() {
			t.Errorf("pencil and %s: %q, echo afterwards %v", second, got, echoes())
		}
	}
}
