package localcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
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
	cmd     *exec.Cmd
	exited  chan struct{} // nil while the node is meant to be down
	paused  bool
}

// Start begins a life and does not wait for it to serve.
func (n *Node) Start() error {
	log, err := os.OpenFile(n.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	cmd, exited := exec.Command(n.command[0], n.command[1:]...), make(chan struct{})
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, dieWithParent()
	if err := cmd.Start(); err != nil {
		return errors.Join(err, log.Close())
	}
	n.cmd, n.exited, n.paused = cmd, exited, false
	go func() {
		_ = cmd.Wait() // the status is read from cmd
		close(exited)
	}()
	return log.Close()
}

// PID is the process id of the latest life.
func (n *Node) PID() int { return n.cmd.Process.Pid }

// Kill sends SIGKILL and waits. It is an error if the process had ended by itself.
func (n *Node) Kill() error {
	if n.exited == nil {
		return nil
	}
	err := n.crashed()
	_ = n.cmd.Process.Kill() // fails only if it has ended
	<-n.exited
	n.exited = nil
	return err
}

// Stop sends SIGTERM and waits for an orderly end.
func (n *Node) Stop(ctx context.Context) error {
	if err := errors.Join(n.crashed(), n.cmd.Process.Signal(syscall.SIGTERM)); err != nil {
		return err
	}
	select {
	case <-n.exited:
	case <-ctx.Done():
		return fmt.Errorf("node %d does not stop: %w", n.ID, ctx.Err())
	}
	n.exited = nil
	const terminatedJVM = 128 + int(syscall.SIGTERM)
	if code := n.cmd.ProcessState.ExitCode(); code != 0 && code != terminatedJVM {
		return fmt.Errorf("node %d stopped with %v:\n%s", n.ID, n.cmd.ProcessState, n.Tail())
	}
	return nil
}

// Pause sends SIGSTOP.
func (n *Node) Pause() error {
	n.paused = true
	return n.cmd.Process.Signal(syscall.SIGSTOP)
}

// Resume sends SIGCONT.
func (n *Node) Resume() error {
	n.paused = false
	return n.cmd.Process.Signal(syscall.SIGCONT)
}

// Tail is the end of the node's log.
func (n *Node) Tail() string {
	text, err := os.ReadFile(n.Log)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-6000):])
}

// Exited reports whether the process has ended by itself. The node then counts as down, and can be started again.
func (n *Node) Exited() bool {
	if n.crashed() == nil {
		return false
	}
	n.exited = nil
	return true
}

func (n *Node) running() bool { return n.exited != nil && !n.paused }

func (n *Node) crashed() error {
	select {
	case <-n.exited:
		return fmt.Errorf("node %d ended by itself with %v:\n%s", n.ID, n.cmd.ProcessState, n.Tail())
	default:
		return nil
	}
}
