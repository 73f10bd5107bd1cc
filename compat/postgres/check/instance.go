package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
)

// instance is one run of the program under test.
type instance struct {
	cmd   *exec.Cmd
	input io.WriteCloser
	steps chan string
	done  chan struct{}
	err   error // set before done is closed
}

// launch starts the program, which stops after its first step.
func (w *world) launch(ctx context.Context) (*instance, error) {
	cmd := exec.CommandContext(ctx, w.program[0], append(slices.Clone(w.program[1:]), strconv.Itoa(w.last))...)
	cmd.Env = append(os.Environ(), "TRANSFER_STEPWISE=1", "DATABASE_URL="+w.url, "SEKALI_BOOTSTRAP="+w.bootstrap,
		"SEKALI_URL=http://"+w.httpAddr,
		"PATH="+filepath.Dir(w.sekali)+string(os.PathListSeparator)+os.Getenv("PATH"))
	cmd.Stderr, cmd.SysProcAttr = w.programLog, &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &instance{cmd: cmd, input: input, steps: make(chan string, 1), done: make(chan struct{})}
	w.instances.Go(func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			select {
			case p.steps <- lines.Text():
			default: // nobody follows the steps after resume
			}
		}
		p.err = cmd.Wait()
		close(p.done)
	})
	return p, nil
}

// pausedAt starts the program and lets it run up to a step: one of its start, or one of its second transfer.
func (w *world) pausedAt(ctx context.Context, step string) (*instance, error) {
	p, err := w.launch(ctx)
	if err != nil {
		return nil, err
	}
	for started, transfers := false, 0; ; {
		select {
		case <-p.done:
			return nil, fmt.Errorf("the program ended before the step %q: %v", step, p.cmd.ProcessState)
		case at := <-p.steps:
			if at == step && (!started || transfers > 0) {
				return p, nil
			}
			started = started || at == "initialised"
			if at == "committed" {
				transfers++
			}
			if _, err := io.WriteString(p.input, "\n"); err != nil {
				return nil, err
			}
		}
	}
}

// resume lets the program run to its end.
func (p *instance) resume() { _ = p.input.Close() }

func (p *instance) kill() {
	_ = p.cmd.Cancel() // it is paused, so it has not ended
	<-p.done
}

func (p *instance) wait() error {
	<-p.done
	return p.err
}
