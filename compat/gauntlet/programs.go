package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"sekali/internal/localcluster"
)

// worker is one instance under a supervisor, which starts it again whenever it ends.
type worker struct {
	process  atomic.Pointer[localcluster.Process]
	restarts atomic.Int32
	unwatch  func() // ends the supervisor
}

// stop kills the instance for good.
func (w *worker) stop() {
	w.unwatch()
	w.process.Load().Kill()
}

// terminate asks the instance to end, as a deploy does, and waits for that.
func (w *worker) terminate(ctx context.Context) error {
	w.unwatch()
	p := w.process.Load()
	if err := p.Signal(syscall.SIGTERM); err != nil {
		return err
	}

	select {
	case <-p.Done():
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the worker does not end: %w", ctx.Err())
	}
}

func supervise(command func() *exec.Cmd, log string) (*worker, error) {
	p, err := localcluster.Launch(command(), log)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan struct{})
	w := &worker{unwatch: func() {
		cancel()
		<-stopped
	}}
	w.process.Store(p)

	go func() {
		defer close(stopped)
		for sleep(ctx, time.Second) == nil {
			if w.process.Load().Alive() == nil {
				continue
			}
			if p, err := localcluster.Launch(command(), log); err == nil {
				w.process.Store(p)
				w.restarts.Add(1)
			}
		}
	}()
	return w, nil
}

// sender is a service's producer. For each line of its input it prints one that begins with "stored" or "failed".
type sender struct {
	process *localcluster.Process
	input   io.Writer
	answers chan string
}

// errNotStored means that a sender has reported a failure.
var errNotStored = errors.New("the sender says")

func startSender(cmd *exec.Cmd, log string) (*sender, error) {
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, written := io.Pipe()
	cmd.Stdout = written

	s := &sender{input: input, answers: make(chan string, 1)}
	s.process, err = localcluster.Launch(cmd, log)
	if err != nil {
		return nil, err
	}

	go func() {
		<-s.process.Done()
		_ = written.Close() // never fails
	}()
	go func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			if word, _, _ := strings.Cut(lines.Text(), " "); word == "stored" || word == "failed" {
				s.answers <- lines.Text()
			}
		}
	}()
	return s, nil
}

func (s *sender) send(ctx context.Context, line []byte) error {
	if _, err := fmt.Fprintf(s.input, "%s\n", line); err != nil {
		return errors.Join(err, s.process.Alive())
	}

	select {
	case answer := <-s.answers:
		if strings.HasPrefix(answer, "failed") {
			return fmt.Errorf("%w: %.200s", errNotStored, answer)
		}
		return nil
	case <-s.process.Done():
		return s.process.Alive()
	case <-ctx.Done():
		return fmt.Errorf("the sender does not answer: %w", ctx.Err())
	}
}

// insist sends again after a failure, as an application does, and returns the last one.
func (s *sender) insist(ctx context.Context, line []byte) (err error) {
	for range 10 {
		if err = s.send(ctx, line); !errors.Is(err, errNotStored) {
			break
		}
		if err := sleep(ctx, time.Second); err != nil {
			return err
		}
	}
	return err
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// await repeats try until it succeeds. It looks seldom, since all rows wait at once.
func await(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil {
			return nil
		}
		if ended := sleep(ctx, 200*time.Millisecond); ended != nil {
			return fmt.Errorf("%w: %w", ended, err)
		}
	}
}

// awaitFor is await with a limit.
func awaitFor(ctx context.Context, limit time.Duration, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return await(ctx, try)
}
