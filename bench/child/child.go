// Package child runs a server that is to be measured as a process of its own.
package child

import (
	"fmt"
	"math"
	"os/exec"
	"strings"
	"syscall"

	"sekali/internal/localcluster"
)

// Process is a server that runs. It belongs to one goroutine, and on Linux dies with the thread that started it.
type Process struct {
	Addr string // HOST:PORT
	PID  int
	cmd  *exec.Cmd
	run  *localcluster.Process
	said strings.Builder
}

// Serve is the command by which a sekali serves a directory on a free port of this machine.
func Serve(program, dir string, flags ...string) *exec.Cmd {
	cmd := localcluster.Serve(program, dir, "127.0.0.1:0")
	cmd.Args = append(cmd.Args, flags...)
	return cmd
}

const forever = math.MaxInt64

// Start returns when the command has said where it "is ready on". An error holds what it complained of.
func Start(cmd *exec.Cmd) (*Process, error) {
	p := &Process{cmd: cmd}
	cmd.Stderr = &p.said
	var err error
	if p.run, err = localcluster.Launch(cmd, ""); err != nil {
		return nil, err
	}
	if p.Addr, err = p.run.Ready(forever); err != nil {
		return nil, fmt.Errorf("%w%s", err, &p.said)
	}
	p.PID = p.run.PID()
	return p, nil
}

// Kill sends SIGKILL and waits; once. It is an error if the process had exited by itself.
func (p *Process) Kill() error {
	if p.run.Kill(); p.cmd.ProcessState.Exited() {
		return fmt.Errorf("%w%s", p.run.Alive(), &p.said)
	}
	return nil
}

// Stop sends SIGTERM and waits for the orderly end.
func (p *Process) Stop() error {
	if err := p.run.Stop(syscall.SIGTERM, forever); err != nil {
		return fmt.Errorf("%w%s", err, &p.said)
	}
	return nil
}
