package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"sekali/internal/localcluster"
)

// delivery is a job of a peer.
type delivery struct {
	id      string
	payload []byte
}

// peerQueue is what a worker needs of a peer.
type peerQueue interface {
	take(ctx context.Context, most int) ([]delivery, error)
	confirm(ctx context.Context, d delivery) error
}

// peerBacklog is more jobs than a peer gets through in a turn.
func (l load) peerBacklog() int { return min(6000+1000*l.jobs, 40_000) }

// workOn returns a worker that takes as many jobs as it has free slots.
func workOn(q peerQueue, slots int) func(context.Context, func([]byte)) error {
	return func(ctx context.Context, run func([]byte)) (err error) {
		calls, ended := context.WithoutCancel(ctx), make(chan error, slots)
		var running sync.WaitGroup
		defer running.Wait()

		for free := slots; err == nil && ctx.Err() == nil; {
			for ; free == 0 || len(ended) > 0; free++ {
				err = errors.Join(err, <-ended)
			}

			taken, failed := q.take(calls, free)
			err = errors.Join(err, failed)
			free -= len(taken)
			for _, d := range taken {
				running.Go(func() {
					run(d.payload)
					ended <- q.confirm(calls, d)
				})
			}
		}
		return err
	}
}

// place returns a directory and a port of the loopback address for a server.
func (b *bench) place(ctx context.Context) (dir, port string, _ error) {
	dir, err := os.MkdirTemp(b.Dir, "sekali-bench-")
	if err != nil {
		return "", "", err
	}
	b.closers = append(b.closers, func() error { return os.RemoveAll(dir) })

	l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return "", "", err
	}
	return dir, fmt.Sprint(l.Addr().(*net.TCPAddr).Port), l.Close()
}

// serve starts a server in its directory, and waits until it responds.
func (b *bench) serve(ctx context.Context, cmd *exec.Cmd, dir string, ping func() error) error {
	log := filepath.Join(dir, "log")
	cmd.Dir = dir
	server, err := localcluster.Launch(cmd, log)
	if err != nil {
		return err
	}
	b.closers = append(b.closers, func() error { return server.Stop(syscall.SIGINT, time.Minute) })

	for ping() != nil {
		if err := errors.Join(server.Alive(), ctx.Err()); err != nil {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
	return nil
}
