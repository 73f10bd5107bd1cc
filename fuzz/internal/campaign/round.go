package campaign

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"sekali/fuzz/internal/workload"
	"sekali/internal/localcluster"
)

const pollEvery = 200 * time.Millisecond

// Round is one plan on a cluster of its own. Its steps set the cluster and the load, and the campaign ends them.
type Round struct {
	Result
	Daemon   string        // the path of the binary
	Dir      string        // exists and is empty when the first step begins
	Patience time.Duration // for each step
	Cluster  *localcluster.Cluster
	Load     *workload.Workload
	Harmed   *localcluster.Node // the only node that may exit, or nil
	Verified bool               // every record has been looked for

	exits    []string // the steps that Harmed has advised as it exited
	deferred []func()
	journal  string // what was done when, to be read beside the nodes' logs
}

// Step is a part of a round. An error of Do counts as Failure unless it has a kind of its own.
type Step struct {
	Name    string
	Do      func(context.Context) error
	Failure error
	Waits   int // how many times the patience it gets, if more than once
}

// play runs the steps, and removes the round's files unless it fails or they are to be kept.
func (r *Round) play(ctx context.Context, steps []Step, keep bool) Result {
	began := time.Now()
	r.err = r.run(ctx, steps)
	if r.Load != nil {
		if r.err != nil && !r.Verified { // whatever went wrong, a loss is the greater news
			last, cancel := context.WithTimeout(ctx, r.Patience/6)
			r.err = errors.Join(r.err, r.Load.Verify(last))
			cancel()
		}
		r.Load.Close()
		r.records = r.Load.Acknowledged()
	}
	if r.Cluster != nil {
		r.err = errors.Join(r.err, Close(r.Cluster))
	}
	for _, f := range r.deferred {
		f()
	}
	if r.took = time.Since(began); r.err == nil && !keep {
		r.err = os.RemoveAll(r.Dir)
	} else {
		r.err = errors.Join(r.err, os.WriteFile(filepath.Join(r.Dir, "round.log"), []byte(r.journal+r.String()), 0o600))
	}
	return r.Result
}

func (r *Round) run(ctx context.Context, steps []Step) error {
	if err := os.Mkdir(r.Dir, 0o700); err != nil {
		return err
	}
	for _, step := range steps {
		r.Note("%s", step.Name)
		ctx, cancel := context.WithTimeout(ctx, r.Patience*time.Duration(max(step.Waits, 1)))
		err := step.Do(ctx)
		cancel()
		if err != nil {
			return fmt.Errorf("%s: %w", step.Name, As(step.Failure, err))
		}
	}
	return nil
}

// Defer runs f when the round's nodes have ended.
func (r *Round) Defer(f func()) { r.deferred = append(r.deferred, f) }

// Note adds a line to the round's journal.
func (r *Round) Note(format string, args ...any) {
	r.journal += time.Now().Format("time=2006-01-02T15:04:05.000Z07:00 ") + fmt.Sprintf(format, args...) + "\n"
}

// Sleep returns after d, or with an error when ctx ends.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Await repeats try until it succeeds, and looks after the nodes that exit meanwhile.
func (r *Round) Await(ctx context.Context, try func() error) error {
	var last error
	for {
		if err := r.Tend(ctx); err != nil {
			return err
		}
		err := try()
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if Sleep(ctx, pollEvery) != nil {
			return last
		}
	}
}

// AwaitHealthy waits for that status.
func (r *Round) AwaitHealthy(ctx context.Context) error {
	return r.Await(ctx, func() error { return r.Cluster.Healthy(ctx) })
}

// Settle waits until the cluster is healthy and serves every client, and the workload's removers are at work.
func (r *Round) Settle(ctx context.Context) error {
	progress := r.Load.Progress()
	if err := r.AwaitHealthy(ctx); err != nil {
		return err
	}
	return r.Await(ctx, func() error { return errors.Join(progress(), r.Load.Raced()) })
}

// Snapshot copies the directory of a running node as a snapshot of its volume would.
func (r *Round) Snapshot(ctx context.Context, n *localcluster.Node, to string) error {
	return errors.Join(n.Pause(), r.Await(ctx, func() error { // a rename that was under way fails the first attempt
		return errors.Join(os.RemoveAll(to), CopyTree(to, n.Dir))
	}), n.Resume())
}

// Read lets the clients finish, and looks for every record.
func (r *Round) Read(ctx context.Context) error {
	err := r.Load.Finish(ctx)
	r.Verified = ctx.Err() == nil
	return err
}

// Check requires that every node stops in order and leaves a sound directory.
func (r *Round) Check(ctx context.Context) error {
	for _, n := range r.Cluster.Nodes {
		if err := n.Stop(ctx); err != nil {
			return err
		}
	}
	for _, n := range r.Cluster.Nodes {
		if out, err := exec.CommandContext(ctx, r.Daemon, "check", n.Dir).CombinedOutput(); err != nil {
			return fmt.Errorf("node %d: %w\n%s", n.ID, err, out)
		}
	}
	return nil
}

// Close kills the nodes, and reports those that had ended by themselves or have ever printed a trace.
func Close(c *localcluster.Cluster) error { return errors.Join(As(ErrExit, c.Close()), traces(c)) }
