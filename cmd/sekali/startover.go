package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"sekali/internal/base/proc"
	"sekali/internal/storage/space"
)

// startOverEvery is the least time between two starts of a node that waits for space.
const startOverEvery = 5 * time.Second

var errStartOver = errors.New("the node has to start over")

// Run serves until SIGTERM or SIGINT. etcd cannot go on after a failed write, nor start twice in one program, so a node
// that it fails for a shortage executes itself again. For its files that is a kill and a start.
func (c *serveCmd) Run(io streams) error {
	err := c.run(io)
	if errors.Is(err, errStartOver) {
		return errors.Join(err, proc.StartOver())
	}
	return withStartAdvice(err)
}

// outlastShortage runs a cluster node, and returns errStartOver if a shortage has ended it and no signal has come. A
// start that lacks descriptors fails, since only a higher limit cures it.
func outlastShortage(log *slog.Logger, opened <-chan struct{}, stop <-chan os.Signal, node func() error) error {
	pause, cancel := context.WithTimeout(context.Background(), startOverEvery)
	defer cancel()

	// A full disk may pass at any time. A lack of descriptors counts only once the server has opened.
	err, passing := node(), space.DiskFull
	select {
	case <-opened:
		passing = space.Shortage
	default:
	}
	if !passing(err) {
		return err
	}

	log.Error("the node is short of disk space or file descriptors, and starts over until it has them", "err", err,
		"help", "enlarge the disk or move other programs' files off it; remove no file of the data directory")
	select {
	case <-stop:
		return nil
	case <-pause.Done():
	}

	// A select chooses at random if the pause has ended too, so a signal may still be waiting.
	if len(stop) > 0 {
		return nil
	}
	return errors.Join(errStartOver, err)
}
