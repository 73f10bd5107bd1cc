package main

import (
	"context"
	"fmt"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"sekali/internal/localcluster"
)

// A process is one run of the mirror. If it exits before mayExit is set, the round fails.
type process struct {
	*localcluster.Process
	cmd     *exec.Cmd
	mayExit atomic.Bool
}

func (r *round) launch(name string, cmd *exec.Cmd) (*process, error) {
	cmd.Env = localcluster.Environ()
	launched, err := localcluster.Launch(cmd, r.path(name+".log"))
	if err != nil {
		return nil, err
	}
	p := &process{Process: launched, cmd: cmd}
	r.atEnd(p.kill)
	go func() {
		if <-p.Done(); !p.mayExit.Load() {
			r.fail(fmt.Errorf("%s exited by itself: %w", name, p.Alive()))
		}
	}()
	return p, nil
}

func (p *process) kill() {
	p.mayExit.Store(true)
	p.Kill()
}

func (p *process) wait(ctx context.Context) error {
	select {
	case <-p.Done():
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s does not exit", p.cmd)
	}
}

// supervise runs a stage, again whenever it exits. When running ends it lets the stage finish its transaction and
// leave its group; when ctx ends it kills it.
func (r *round) supervise(ctx, running context.Context, name string, args []string) {
	for ; running.Err() == nil; pause(running, time.Second) {
		p, err := localcluster.Launch(exec.CommandContext(ctx, args[0], args[1:]...), r.path(name+".log"))
		if err != nil {
			r.log.Printf("%s does not start: %v", name, err)
			continue
		}
		select {
		case <-p.Done():
			r.log.Printf("%s has exited", name)
		case <-running.Done():
			_ = p.Signal(syscall.SIGTERM) // fails only if it has ended
			<-p.Done()
		}
	}
}

// clients are goroutines that end together.
type clients struct {
	sync.WaitGroup
	stop func() // lets each finish what it began, and waits
	kill func()
}

// newClients also returns the contexts that kill and stop end.
func (r *round) newClients(ctx context.Context) (c *clients, alive, running context.Context) {
	alive, kill := context.WithCancel(ctx)
	running, stop := context.WithCancel(alive)
	c = &clients{}
	c.stop = func() { stop(); c.Wait() }
	c.kill = func() { kill(); c.Wait() }
	r.atEnd(c.kill)
	return c, alive, running
}
