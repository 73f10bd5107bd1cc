package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/fuzz/internal/campaign"
	"sekali/fuzz/internal/workload"
	"sekali/internal/localcluster"
)

const (
	mirrorName = "dr"
	accounts   = "accounts" // the compacted topic that is mirrored
	closed     = "closed"   // the key that is deleted while the mirror is away

	// shortLife is the mistaken delete.retention.ms. It has to pass really, since the mirror goes by the machine's clock.
	shortLife = 2 * time.Second
)

// standby is a single node that mirrors accounts from the round's cluster.
type standby struct {
	*round
	target *localcluster.Cluster
	mirror *localcluster.Process
}

// takeBackFromMirror shortens the life of tombstones, and takes that back while a mirror is away and after one has
// gone. The mirror must then fail the topic: its copy would keep the deleted key.
func (r *round) takeBackFromMirror(ctx context.Context) (err error) {
	s := &standby{round: r}
	s.target, err = r.launch(ctx, r.newPath("standby"), 1, func(*localcluster.Node) ([]string, error) { return nil, nil })
	if err != nil {
		return err
	}
	defer func() {
		if s.mirror != nil {
			s.mirror.Kill()
		}
		err = errors.Join(err, campaign.Close(s.target))
	}()

	err = r.Cluster.CreateTopic(ctx, accounts, 1, map[string]string{
		"cleanup.policy": "compact", "delete.retention.ms": fmt.Sprint((30 * day).Milliseconds()),
		"segment.ms": "1000", "min.cleanable.dirty.ratio": "0.000001",
	})
	if err != nil {
		return err
	}

	short := slip{topic: accounts, set: map[string]string{"delete.retention.ms": fmt.Sprint(shortLife.Milliseconds())}}
	former := map[string]string{"delete.retention.ms": fmt.Sprint((30 * day).Milliseconds())}
	through := r.Cluster.Nodes[r.victim]
	return inTurn(ctx, s.writing(closed, []byte("open")), r.altering(through, short, short.set), s.run, s.awaitCopy,
		s.leave, s.writing(closed, nil), sleeping(2*shortLife), s.awaitCompaction, r.altering(through, short, former),
		s.comeBack, s.awaitFailure)
}

func (s *standby) run(context.Context) (err error) {
	cmd := exec.Command(s.Daemon, "mirror", "run", mirrorName, "--topics", accounts,
		"--from", strings.Join(s.Cluster.Addrs(), ","), "-b", s.target.Addrs()[0])
	cmd.Env = slices.Concat(localcluster.Environ(), s.clock.env(0))
	s.mirror, err = localcluster.Launch(cmd, filepath.Join(s.Dir, "mirror.log"))
	return err
}

func (s *standby) status(ctx context.Context) (string, error) {
	return s.sekali(ctx, s.target, "mirror", "status", mirrorName, "--wait", "3s")
}

func (s *standby) awaitCopy(ctx context.Context) error {
	return s.Await(ctx, func() error {
		if out, err := s.status(ctx); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}

func (s *standby) leave(context.Context) error {
	s.Note("the mirror is %s", s.absence)
	if s.absence == paused {
		return s.mirror.Signal(syscall.SIGSTOP)
	}
	s.mirror.Kill()
	return nil
}

func (s *standby) comeBack(ctx context.Context) error {
	s.Note("the mirror returns")
	if s.absence == paused {
		return s.mirror.Signal(syscall.SIGCONT)
	}
	return s.run(ctx)
}

func (s *standby) writing(key string, value []byte) act {
	return func(ctx context.Context) error {
		client, err := kgo.NewClient(kgo.SeedBrokers(s.Cluster.Addrs()...), kgo.DisableClientMetrics())
		if err != nil {
			return err
		}
		defer client.Close()
		return client.ProduceSync(ctx, &kgo.Record{Topic: accounts, Key: []byte(key), Value: value}).FirstErr()
	}
}

// keysOf returns the keys of accounts, one a line.
func (s *standby) keysOf(ctx context.Context, c *localcluster.Cluster) (string, error) {
	return s.sekali(ctx, c, "consume", accounts, "--exit-at-end", "--format", `%k\n`)
}

// awaitCompaction writes on and lets time pass until the source has no trace of the deleted key.
func (s *standby) awaitCompaction(ctx context.Context) error {
	return s.Await(ctx, func() error {
		if err := inTurn(ctx, s.writing("other", []byte("open")), s.passing(guardsEnd)); err != nil {
			return err
		}

		keys, err := s.keysOf(ctx, s.Cluster)
		if err == nil && strings.Contains(keys, closed) {
			err = errors.Join(errors.New("the tombstone is still there"), campaign.Sleep(ctx, time.Second))
		}
		return err
	})
}

func (s *standby) awaitFailure(ctx context.Context) error {
	var current bool
	err := s.Await(ctx, func() error {
		out, err := s.status(ctx)
		current = err == nil
		if current || strings.Contains(out, "more than delete.retention.ms behind") {
			return nil
		}
		return fmt.Errorf("%w: %s", err, out)
	})
	if err != nil || !current {
		return err
	}

	keys, err := s.keysOf(ctx, s.target)
	if err == nil && strings.Contains(keys, closed) {
		err = fmt.Errorf("%w: the mirror is healthy, and its copy has a key that the source has deleted", workload.ErrChanged)
	}
	return err
}
