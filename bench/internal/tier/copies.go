package tier

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali/bench/goal"
	"sekali/internal/localcluster"
	"sekali/internal/localcluster/locals3"
)

const ledger = "ledger"

// unthrottled lifts the limit on moves, which would decide the baseline's time.
const unthrottled = "sekali.replica.move.bytes.per.second=8GiB"

func (b *bench) copies(ctx context.Context) error {
	return b.staged(ctx, func(s *stage) error {
		replicas, restores := map[string]func() (float64, error){}, map[string]func() (float64, error){}
		for i, side := range []string{tiered, baseline} {
			url := fmt.Sprint(locals3.URL, "/", i)
			t := topic{name: ledger, partitions: 1, bytes: b.bytes, segment: b.bytes / 64}
			t.local = b.bytes/20 - t.segment/2 // retention keeps up to one segment more
			settings, target := s.s3.Settings(s.s3.Direct, url), []string{"--to-tier"}
			if side == baseline {
				t.local, settings, target = untiered, nil, append(s.s3.Flags(), url)
			}
			c, err := s.start(localcluster.Size, s.sekali(append(settings, unthrottled)...))
			if err != nil {
				return err
			}
			if err := c.fill(t); err != nil {
				return err
			}
			if _, err := s.command(append([]string{"backup", c.Nodes[0].Dir}, target...)...); err != nil {
				return err
			}
			replicas[side], restores[side] = c.addReplica, func() (float64, error) { return s.restore(url, settings) }
		}
		err := errors.Join(b.compare("a new replica", "ms", replicas), b.compare("a restore", "ms", restores))
		b.judge("copies", goal.AtMost(0.1), "a new replica", "ms", "tiering off")
		b.judge("copies", goal.AtMost(0.1), "a restore", "ms", "tiering off")
		return err
	})
}

// addReplica times a second replica, and removes it again.
func (c *cluster) addReplica() (float64, error) {
	leader, err := c.Leader(c.ctx, ledger, 0)
	if err != nil {
		return 0, err
	}
	other, began := c.Nodes[leader.ID%localcluster.Size], time.Now()
	err = c.assign(leader.ID, other.ID)
	took := millisSince(began)
	return took, errors.Join(err, c.assign(leader.ID), c.Await(c.ctx, func() error {
		if _, err := os.Stat(filepath.Join(other.Dir, ledger+"-0")); err == nil {
			return errors.New("the removed replica keeps its files")
		}
		return nil
	}))
}

func (c *cluster) assign(replicas ...int32) error {
	moved, err := c.admin.AlterPartitionAssignments(c.ctx, kadm.AlterPartitionAssignmentsReq{ledger: {0: replicas}})
	if err := errors.Join(err, moved.Error()); err != nil {
		return err
	}
	for ; ; time.Sleep(2 * time.Millisecond) { // Await's pause would be a large part of the figure
		m, err := c.Nodes[0].Metadata(c.ctx)
		if err != nil {
			return err
		}
		for _, t := range m.Topics {
			if *t.Topic == ledger && len(t.Partitions[0].ISR) == len(replicas) {
				return nil
			}
		}
	}
}

func (s *stage) restore(url string, settings []string) (float64, error) {
	dir, began := filepath.Join(s.home, "restored"), time.Now()
	if _, err := s.command(append([]string{"restore", url, dir}, s.s3.Flags()...)...); err != nil {
		return 0, err
	}
	took := millisSince(began)
	start, err := s.timeStart(dir, settings...)
	return took + start, errors.Join(err, os.RemoveAll(dir))
}
