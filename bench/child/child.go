// Package child runs a server that is to be measured as a process of its own.
package child

import (
	"bufio"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
)

// Process is a server that runs. It belongs to one goroutine, and on Linux dies with the thread that started it.
type Process struct {
	Addr string // HOST:PORT
	PID  int
	cmd  *exec.Cmd
	said strings.Builder
}

// Serve is the command by which a sekali serves a directory on a free port of this machine.
func Serve(program, dir string, flags ...string) *exec.Cmd {
	return exec.Command(program,
		append([]string{"serve", "--data", dir, "--listen", "127.0.0.1:0", "--admin", "none"}, flags...)...)
}

var ready = regexp.MustCompile(` is ready on ([0-9.:]+)`)

// Start returns when the command has said where it "is ready on". An error holds what it complained of.
func Start(cmd *exec.Cmd) (*Process, error) {
	p := &Process{cmd: cmd}
	cmd.Stderr, cmd.SysProcAttr = &p.said, dieWithParent()
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if m := ready.FindStringSubmatch(lines.Text()); m != nil {
			p.Addr, p.PID = m[1], cmd.Process.Pid
			return p, nil
		}
	}
	err = cmd.Wait()
	return nil, fmt.Errorf("%s did not start: %v: %s", cmd.Path, err, &p.said)
}

// Kill sends SIGKILL and waits; once. It is an error if the process had exited by itself.
func (p *Process) Kill() error {
	_ = p.cmd.Process.Kill() // an end before is told by Wait
	if err := p.cmd.Wait(); p.cmd.ProcessState.Exited() {
		return fmt.Errorf("%s had ended: %v: %s", p.cmd.Path, err, &p.said)
	}
	return nil
}

// Stop sends SIGTERM and waits for the orderly end.
func (p *Process) Stop() error {
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	if err := p.cmd.Wait(); err != nil {
		return fmt.Errorf("%s did not stop: %w: %s", p.cmd.Path, err, &p.said)
	}
	return nil
}
