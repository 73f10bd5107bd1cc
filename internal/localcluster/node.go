package localcluster

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Node is one broker over all of its lives. On Linux its process dies with this one.
type Node struct {
	ID   int32  // from 1
	Addr string // for clients
	Peer string // for the other nodes; the port after it is free too
	Dir  string // of its data
	Log  string // file with the output of all its lives

	command []string
	client  *kgo.Client
	process *Process // of the latest life
	up      bool     // it is meant to run
	paused  bool
	linked  bool // it is in a Network
}

// Start begins a life and does not wait for it to serve.
func (n *Node) Start() error {
	p, err := Launch(exec.Command(n.command[0], n.command[1:]...), n.Log)
	if err == nil {
		n.process = p
		n.up, n.paused = true, false
	}
	return err
}

// PID is the process id of the latest life.
func (n *Node) PID() int { return n.process.PID() }

// Kill sends SIGKILL and waits. It is an error if the process had ended by itself.
func (n *Node) Kill() error {
	if !n.up {
		return nil
	}
	err := n.crashed()
	n.process.Kill()
	n.up = false
	return err
}

// Stop sends SIGTERM and waits for an orderly end.
func (n *Node) Stop(ctx context.Context) error {
	if err := errors.Join(n.crashed(), n.process.Signal(syscall.SIGTERM)); err != nil {
		return err
	}

	select {
	case <-n.process.Done():
	case <-ctx.Done():
		return fmt.Errorf("node %d does not stop: %w", n.ID, ctx.Err())
	}

	n.up = false
	const terminatedJVM = 128 + int(syscall.SIGTERM)
	if code := n.process.cmd.ProcessState.ExitCode(); code != 0 && code != terminatedJVM {
		return fmt.Errorf("node %d stopped with %v:\n%s", n.ID, n.process.cmd.ProcessState, n.Tail())
	}
	return nil
}

// Pause sends SIGSTOP.
func (n *Node) Pause() error {
	n.paused = true
	return n.process.Signal(syscall.SIGSTOP)
}

// Resume sends SIGCONT.
func (n *Node) Resume() error {
	n.paused = false
	return n.process.Signal(syscall.SIGCONT)
}

// Tail is the end of the node's log.
func (n *Node) Tail() string { return Tail(n.Log) }

// Exited reports whether the process has ended by itself. The node then counts as down, and can be started again.
func (n *Node) Exited() bool {
	if n.crashed() == nil {
		return false
	}
	n.up = false
	return true
}

func (n *Node) running() bool { return n.up && !n.paused }

func (n *Node) crashed() error {
	if !n.up || n.process.Alive() == nil {
		return nil
	}
	return fmt.Errorf("node %d ended by itself with %v:\n%s", n.ID, n.process.cmd.ProcessState, n.Tail())
}
