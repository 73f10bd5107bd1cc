package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/cluster"
	"sekali/internal/localcluster"
	"sekali/internal/localcluster/idload"
)

const (
	// releasedIDs is how many message ids a partition of 0.5.0 holds by default.
	releasedIDs = 500_000

	// lastLevelWithLimit is the highest feature level at which that limit applies.
	lastLevelWithLimit = 6
)

// fullTables is an upgrade with a further topic, whose tables of ids the release has filled.
type fullTables struct {
	*upgrade
	topic idload.Topic
	end   int64 // the ids below it are acknowledged
}

func fillTables(t *testing.T, nodes int) *fullTables {
	u := startUpgrade(t, nodes)
	if u.oldLevel > lastLevelWithLimit {
		t.Skip("the release has no limit on ids")
	}

	f := &fullTables{upgrade: u, topic: idload.Topic{Addrs: u.Addrs(), Name: "payments", Partitions: 2}}
	f.step("the release fills its tables", func() {
		ok(f.T, f.CreateTopic(f.ctx, f.topic.Name, f.topic.Partitions, idload.ForADay()))
		f.takes(releasedIDs * int64(f.topic.Partitions))
		f.rejectsNewIDs()
	})
	return f
}

// takes writes new ids, evenly to the partitions.
func (f *fullTables) takes(ids int64) {
	f.Helper()
	ok(f.T, f.topic.WriteRange(f.ctx, f.end, f.end+ids, 0))
	f.end += ids
}

// remembers sends every id again, last batch first, so that each goes to the other partition. It reads the topic
// beforehand too, since that would replace a lost record.
func (f *fullTables) remembers() {
	f.Helper()
	ok(f.T, f.topic.Audit(f.ctx, f.end))
	ok(f.T, f.topic.Flood(f.ctx, func(number int64) (idload.Span, bool) {
		first := f.end - (number+1)*idload.BatchIDs
		return idload.Span{First: first, Count: idload.BatchIDs}, first >= 0
	}))
	ok(f.T, f.topic.Audit(f.ctx, f.end))
}

// rejectsNewIDs tries a new id between two duplicates. Their success shows that the rejection, whose code has other
// causes too, comes from the limit.
func (f *fullTables) rejectsNewIDs() {
	f.Helper()
	c := &idload.Client{Topic: f.topic}
	defer c.Close()

	duplicate := idload.Span{Count: 1}
	for partition := range f.topic.Partitions {
		ok(f.T, c.Retry(f.ctx, func() error {
			if err := c.Try(partition, duplicate); err != nil {
				return err
			}

			err := c.Try(partition, idload.Span{First: f.end, Count: 1})
			if err == nil {
				f.Fatalf("partition %d takes an id beyond the limit", partition)
			}
			if !errors.Is(err, kerr.NotEnoughReplicas) {
				return err
			}
			return c.Try(partition, duplicate)
		}))
	}
}

// repeatInBackground keeps sending even ids of the full tables again, until the returned function is called.
func (f *fullTables) repeatInBackground(ctx context.Context) (stop func() error) {
	const count = 100
	stride := f.end / count

	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		ended <- f.topic.Together(ctx, 1, func(ctx context.Context, c *idload.Client) (err error) {
			for ; err == nil && ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
				span := idload.Span{First: rand.Int64N(stride) &^ 1, Count: count, Gap: stride - 1}
				err = c.Write(ctx, rand.Int32N(c.Partitions), span)
			}
			return err
		})
	}()

	return func() error {
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			return err
		}
		return nil
	}
}

// leadsAs starts a node that is down, and makes it the leader. It does not wait for a healthy status, which a topic
// that rejects ids does not have.
func (f *fullTables) leadsAs(n *localcluster.Node, program localcluster.Program) {
	f.Helper()
	ok(f.T, f.StartAs(n, program))
	ok(f.T, f.Prefer(f.ctx, n))
	f.flows()
}

// hasRuns wants a run in each partition of a node.
func (f *fullTables) hasRuns(n *localcluster.Node) {
	f.Helper()
	for partition := range f.topic.Partitions {
		runs, err := filepath.Glob(filepath.Join(n.Dir, fmt.Sprint(f.topic.Name, "-", partition), idload.RunFiles))
		if ok(f.T, err); len(runs) == 0 {
			f.Fatalf("partition %d has no run on node %d", partition, n.ID)
		}
	}
}

// refusesRelease tries the release on a node that is down. It would forget most of the ids.
func (f *fullTables) refusesRelease(n *localcluster.Node) {
	f.Helper()
	before := f.digests(n)
	f.rejectsRelease(n, "which this program does not know")
	if !maps.Equal(before, f.digests(n)) {
		f.Error("the release has changed the directory")
	}
}

func TestUpgradeOfADirectoryWithFullTables(t *testing.T) {
	f := fillTables(t, 1)
	n := f.Nodes[0]

	f.step("no id is forgotten", func() {
		f.roll(f.newer, n)
		f.remembers()
	})

	f.step("the release refuses a directory with more ids, also after a kill", func() {
		f.takes(2 * idload.BatchIDs)
		f.kill(n)
		f.refusesRelease(n)
		f.start(n, f.newer)
	})

	f.step("the release refuses a directory with runs", func() {
		f.takes(releasedIDs)
		ok(f.T, n.Stop(f.ctx))
		f.hasRuns(n)
		f.refusesRelease(n)
		f.start(n, f.newer)
		f.remembers()
	})

	f.step("every record once", f.finish)
}

func TestUpgradeOfAClusterWithFullTables(t *testing.T) {
	f := fillTables(t, localcluster.Size)
	a, b, c := f.Nodes[0], f.Nodes[1], f.Nodes[2]
	stopRepeats := f.repeatInBackground(t.Context())

	f.step("each new node leads, and keeps the limit", func() {
		ok(f.T, a.Stop(f.ctx))
		f.leadsAs(a, f.newer)
		f.rejectsNewIDs()

		f.kill(b)
		f.leadsAs(b, f.newer)
		f.rejectsNewIDs()

		ok(f.T, c.Stop(f.ctx))
		f.leadsAs(c, f.held)
		f.hasLevels(f.oldLevel, cluster.Level, cluster.Level, cluster.Level)
		f.rejectsNewIDs()
	})

	f.step("the level rises, and the topic takes more", func() {
		ok(f.T, c.Stop(f.ctx))
		f.leadsAs(c, f.newer)
		f.hasLevels(cluster.Level, cluster.Level, cluster.Level, cluster.Level)
		f.takes(releasedIDs)
		ok(f.T, stopRepeats())
	})

	f.step("the release refuses a directory with runs", func() {
		ok(f.T, a.Stop(f.ctx))
		f.hasRuns(a)
		f.refusesRelease(a)
		f.start(a, f.newer)
	})

	for _, n := range f.Nodes {
		f.step(fmt.Sprintf("node %d has forgotten no id", n.ID), func() {
			ok(f.T, f.Prefer(f.ctx, n))
			f.remembers()
		})
	}

	f.step("every record once", f.finish)
}
