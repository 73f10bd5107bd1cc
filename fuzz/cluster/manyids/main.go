package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"sekali/internal/localcluster"
	"sekali/internal/localcluster/idload"
)

var (
	binary     = flag.String("sekali", "./sekali", "the daemon")
	millions   = flag.Float64("millions", 50, "of ids, at least")
	partitions = flag.Int("partitions", 2, "of the topic")
	rounds     = flag.Int("rounds", 2, "of all faults")
	seed       = flag.Uint64("seed", 1, "decides the order of the faults")
	sample     = flag.Int64("sample", 500, "at the end, one id in so many is sent again; even")
	check      = flag.Bool("check", true, "run sekali check on each node at the end")
	patience   = flag.Duration("patience", 5*time.Minute, "after which a step counts as stuck")
	parent     = flag.String("dir", "", "where images and logs go; default: the temporary directory")
)

var began = time.Now()

func say(format string, args ...any) {
	fmt.Printf("%4.0f s  %s\n", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
}

func main() {
	flag.Parse()
	inRange := *millions > 0 && *millions*1e6 < idload.Limit/2 && *partitions > 0 && *rounds > 0
	if !inRange || *sample < 2 || *sample%2 != 0 || flag.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "manyids: -millions must be above 0 and at most 2000, -partitions and -rounds above 0, "+
			"and -sample even; -h lists the flags")
		os.Exit(2)
	}

	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx, int64(*millions*1e6))
	cancel()
	if err != nil {
		say("FAILED: %v", err)
		os.Exit(1)
	}
	say("passed")
}

func run(ctx context.Context, ids int64) error {
	home, err := os.MkdirTemp(*parent, "sekali-manyids-")
	if err != nil {
		return err
	}
	say("seed %d, logs in %s", *seed, home)

	// An id takes about 30 bytes in the log and 37 in a run, and a merge may double the latter for a while.
	c := &campaign{disks: localcluster.NewDisks(2<<30 + 130*ids)}
	if err := errors.Join(c.play(ctx, home, ids), c.disks.Unmount()); err != nil {
		return fmt.Errorf("%w\nThe files are kept in %s", err, home)
	}
	return os.RemoveAll(home)
}

// campaign is the cluster and its load.
type campaign struct {
	*localcluster.Cluster
	disks localcluster.Disks
	load  *load
}

func (c *campaign) play(ctx context.Context, home string, ids int64) (err error) {
	err = step(ctx, "start", func(ctx context.Context) (err error) {
		c.Cluster, err = localcluster.Start(ctx, home, c.disks.Under(localcluster.Sekali(*binary)))
		return err
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()

	topic := idload.Topic{Addrs: c.Addrs(), Name: "payments", Partitions: int32(*partitions)}
	if err := c.CreateTopic(ctx, topic.Name, topic.Partitions, idload.ForADay()); err != nil {
		return err
	}

	// A failure of the load ends whatever step is under way.
	ctx, cancel := context.WithCancelCause(ctx)
	c.load = startLoad(ctx, topic, cancel)
	defer cancel(nil)

	if err := c.strike(ctx, ids); err != nil {
		return err
	}
	return c.verify(ctx)
}

// step runs do with a deadline.
func step(ctx context.Context, name string, do func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, *patience)
	defer cancel()

	start := time.Now()
	if err := do(limited); err != nil {
		return fmt.Errorf("%s: %w", name, errors.Join(context.Cause(ctx), err))
	}
	say("%s: took %.1f s", name, time.Since(start).Seconds())
	return nil
}

// strike injects the faults, evenly spread over the ids, and ends the load when it has written them all.
func (c *campaign) strike(ctx context.Context, ids int64) error {
	var plan []fault
	order := rand.New(rand.NewPCG(*seed, 0))
	for range *rounds {
		for _, i := range order.Perm(len(faults)) {
			plan = append(plan, faults[i])
		}
	}

	share := ids/int64(len(plan)+1) + 1
	for i, f := range plan {
		due := int64(i+1) * share
		c.load.allowed.Store(due + share)
		if err := c.reach(ctx, due); err != nil {
			return err
		}

		name := fmt.Sprintf("fault %d of %d, %s", i+1, len(plan), f.name)
		if err := step(ctx, name, func(ctx context.Context) error { return c.survive(ctx, f) }); err != nil {
			return err
		}
	}

	if err := c.reach(ctx, ids); err != nil {
		return err
	}
	return step(ctx, "end the load", c.load.finish)
}

// reach waits until so many new ids are acknowledged. It reports each million, which must come within -patience.
func (c *campaign) reach(ctx context.Context, ids int64) error {
	for c.load.fresh.Load() < ids {
		next := min(ids, (c.load.fresh.Load()/1e6+1)*1e6)
		err := step(ctx, fmt.Sprintf("reach %d ids", next), func(ctx context.Context) error {
			return c.Await(ctx, c.load.has(next))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// verify has each node show that it remembers all ids, and then reads the topic.
func (c *campaign) verify(ctx context.Context) error {
	end := c.load.next.Load()
	for _, n := range c.Nodes {
		name := fmt.Sprintf("node %d leads, and gets one id in %d again", n.ID, *sample)
		err := step(ctx, name, func(ctx context.Context) error {
			if err := c.Prefer(ctx, n); err != nil {
				return err
			}
			return c.load.repeat(ctx, 2*int64(n.ID), end, *sample)
		})
		if err != nil {
			return err
		}
	}

	err := step(ctx, "read the topic", func(ctx context.Context) error { return c.load.topic.Audit(ctx, end) })
	if err != nil {
		return err
	}
	say("each of %d ids is stored once, although %d were sent again after their turn", end, c.load.repeated.Load())

	return c.stopAndCheck(ctx)
}

func (c *campaign) stopAndCheck(ctx context.Context) error {
	err := step(ctx, "stop a healthy cluster", func(ctx context.Context) error {
		err := c.Await(ctx, func() error { return c.Healthy(ctx) })
		for _, n := range c.Nodes {
			err = errors.Join(err, n.Stop(ctx))
		}
		return err
	})
	if err != nil || !*check {
		return err
	}

	for _, n := range c.Nodes {
		err = errors.Join(err, step(ctx, fmt.Sprint("sekali check of node ", n.ID), func(ctx context.Context) error {
			if out, err := exec.CommandContext(ctx, *binary, "check", n.Dir).CombinedOutput(); err != nil {
				return fmt.Errorf("%w\n%s", err, out)
			}
			return nil
		}))
	}
	return err
}
