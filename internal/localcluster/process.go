package localcluster

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"time"
)

// Process is one run of a server. On Linux it dies with the thread that launched it.
type Process struct {
	cmd    *exec.Cmd
	log    string
	ready  chan string
	exited chan struct{}
	err    error // of cmd.Wait, once exited is closed
}

// Launch starts cmd and does not wait for it to serve. The output streams that cmd leaves unset are appended to the
// file log, or dropped if log is "".
func Launch(cmd *exec.Cmd, log string) (*Process, error) {
	file, err := os.OpenFile(cmp.Or(log, os.DevNull), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}

	p := &Process{cmd: cmd, log: file.Name(), ready: make(chan string, 1), exited: make(chan struct{})}
	cmd.Stdout = io.MultiWriter(cmp.Or[io.Writer](cmd.Stdout, file), &readyWatch{found: p.ready})
	cmd.Stderr = cmp.Or[io.Writer](cmd.Stderr, file) // no pipe: all that precedes the ready line is in the file by then
	cmd.WaitDelay = 10 * time.Second                 // a child of the server may keep its output open
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{})
	dieWithParent(cmd.SysProcAttr)

	if err := cmd.Start(); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	go func() {
		p.err = cmp.Or(cmd.Wait(), file.Close())
		close(p.exited)
	}()
	return p, nil
}

var readyLine = regexp.MustCompile(` is ready on ([^\s,]+).*\n`)

// readyWatch sends the address in the first ready line that is written to it.
type readyWatch struct {
	found chan<- string
	line  []byte
}

func (w *readyWatch) Write(b []byte) (int, error) {
	if w.found != nil {
		w.line = append(w.line, b...)
		if m := readyLine.FindSubmatch(w.line); m != nil {
			w.found <- string(m[1])
			w.found = nil
		}
		w.line = w.line[bytes.LastIndexByte(w.line, '\n')+1:]
	}
	return len(b), nil
}

// Ready waits until the process prints "... is ready on ADDRESS", and returns that address. Call it once. After an
// error the process is gone.
func (p *Process) Ready(limit time.Duration) (addr string, err error) {
	select {
	case addr = <-p.ready:
		return addr, nil
	case <-p.exited:
		return "", p.failure("ended before it was ready", p.err)
	case <-time.After(limit):
		p.Kill()
		return "", p.failure(fmt.Sprint("is not ready after ", limit), p.err)
	}
}

// Await repeats probe until it succeeds, for a server that prints no ready line. After an error the process is gone.
func (p *Process) Await(limit time.Duration, probe func() error) error {
	for began := time.Now(); p.Alive() == nil; time.Sleep(pollEvery) {
		err := probe()
		if err == nil {
			return nil
		}
		if time.Since(began) > limit {
			p.Kill()
			return p.failure(fmt.Sprint("does not serve after ", limit), err)
		}
	}
	return p.Alive()
}

// PID is the process id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Signal sends a signal and does not wait for its effect.
func (p *Process) Signal(signal syscall.Signal) error { return p.cmd.Process.Signal(signal) }

// Done is closed when the process has ended and its output is written.
func (p *Process) Done() <-chan struct{} { return p.exited }

// Alive is nil until the process has ended, and then says how it did.
func (p *Process) Alive() error {
	select {
	case <-p.exited:
		return p.failure("has ended", p.err)
	default:
		return nil
	}
}

// Kill sends SIGKILL, unless the process has ended, and waits until it is gone.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // fails only if it has ended
	<-p.exited
}

// Stop sends a signal, and SIGKILL after limit. It returns when the process is gone, with nil only if it was running
// and then exited with status 0.
func (p *Process) Stop(signal syscall.Signal, limit time.Duration) error {
	defer p.Kill()
	if err := cmp.Or(p.Alive(), p.Signal(signal)); err != nil {
		return err
	}

	select {
	case <-p.exited:
	case <-time.After(limit):
		return p.failure(fmt.Sprint("still runs after ", limit), os.ErrDeadlineExceeded)
	}
	if p.err != nil {
		return p.failure("did not shut down cleanly", p.err)
	}
	return nil
}

func (p *Process) failure(what string, err error) error {
	return fmt.Errorf("%s %s: %w\n%s", filepath.Base(p.cmd.Path), what, cmp.Or(err, os.ErrProcessDone), Tail(p.log))
}

// Tail is the end of a log file, or the reason why it cannot be read.
func Tail(log string) string {
	text, err := os.ReadFile(log)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-6000):])
}
