// Command powercuts cuts the power of one daemon of three, and of all, under a heavy load with a consumer. Run it with
// make cluster-power. Each node has an ext4 on a loop device, so a cut loses what was not flushed. That needs Linux and
// root. The segments and the write-ahead log are small, so that they roll and wrap between two cuts.
//
// Four idempotent writers keep 8 MB in flight over 64 partitions, and number their records in each. The consumer must
// get each number once and in order. After every few cuts, a new reader must find the same records at the same offsets,
// and the three replicas must have the same bytes. The load then moves to a new topic, so that the disks stay small.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali/fuzz/internal/workload"
	"sekali/internal/localcluster"
)

var (
	daemon = flag.String("sekali", "./sekali", "the daemon")
	cuts   = flag.Int("cuts", 50, "how many; every other one hits all nodes")
	seed   = flag.Uint64("seed", 1, "decides the moments and the nodes")
	parent = flag.String("dir", "", "where images and logs go; default: the temporary directory")
)

const (
	cutsPerTopic = 10
	diskBytes    = 8 << 30
	patience     = 3 * time.Minute // for a start, a cut or a check

	// A cut comes after a number of records between these. The upper one fills more than the write-ahead log.
	recordsMin, recordsMax = 15_000, 70_000
)

func main() {
	flag.Parse()
	if *cuts <= 0 || flag.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "powercuts: -cuts must be above 0; -h lists the flags")
		os.Exit(2)
	}

	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx)
	cancel()
	if err != nil {
		fmt.Println("FAILED:", err)
		os.Exit(1)
	}
	fmt.Println("passed")
}

func run(ctx context.Context) error {
	home, err := os.MkdirTemp(*parent, "sekali-powercuts-")
	if err != nil {
		return err
	}

	c := &campaign{disks: localcluster.NewDisks(diskBytes), dice: rand.New(rand.NewPCG(*seed, 0))}
	if err := errors.Join(c.play(ctx, home), c.disks.Unmount()); err != nil {
		return fmt.Errorf("%w\nThe files are kept in %s", err, home)
	}
	return os.RemoveAll(home)
}

type campaign struct {
	*localcluster.Cluster
	disks localcluster.Disks
	dice  *rand.Rand
}

func (c *campaign) play(ctx context.Context, home string) (err error) {
	starting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	program := localcluster.Sekali(*daemon, "sekali.wal.bytes=33554432")
	c.Cluster, err = localcluster.Start(starting, home, c.disks.Under(program))
	if err != nil {
		return err
	}

	for first := 1; first <= *cuts && err == nil; first += cutsPerTopic {
		err = c.playTopic(ctx, first, min(first+cutsPerTopic-1, *cuts))
	}
	return errors.Join(err, c.Close(), localcluster.Each(c.Nodes, checkLog))
}

// playTopic makes the cuts of these numbers under a load on a new topic.
func (c *campaign) playTopic(ctx context.Context, first, last int) error {
	ctx, fail := context.WithCancelCause(ctx) // a failure of the load ends whatever is under way
	defer fail(nil)

	topic := fmt.Sprint("payments", first)
	if err := c.CreateTopic(ctx, topic, partitions, map[string]string{"segment.bytes": "4194304"}); err != nil {
		return err
	}
	l, err := newLoad(ctx, c.Addrs(), topic, fail)
	if err != nil {
		return err
	}
	defer l.close()

	for number := first; number <= last; number++ {
		victims, began := c.Nodes, time.Now()
		if number%2 == 1 {
			victims = c.Nodes[c.dice.IntN(len(c.Nodes)):][:1]
		}

		if err := c.cut(ctx, l, victims); err != nil {
			return fmt.Errorf("cut %d: %w", number, errors.Join(context.Cause(ctx), err))
		}
		fmt.Printf("cut %d, of %d of the nodes: %.1f s\n", number, len(victims), time.Since(began).Seconds())
	}

	err = c.verify(ctx, l)
	return errors.Join(context.Cause(ctx), err)
}

// cut strikes at full speed. It returns when the writes that it has hit are acknowledged, and all nodes lead again.
func (c *campaign) cut(ctx context.Context, l *load, victims []*localcluster.Node) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	due := l.acknowledged.Load() + recordsMin + c.dice.Int64N(recordsMax-recordsMin)
	l.resume(ctx)
	if err := c.Await(ctx, reaches("acknowledged", &l.acknowledged, due)); err != nil {
		return err
	}

	if err := localcluster.Each(victims, (*localcluster.Node).Pause); err != nil {
		return err
	}
	if err := c.disks.CutPower(victims); err != nil {
		return err
	}

	// The load goes on through a failover, so that one node has to catch up.
	var err error
	if len(victims) == len(c.Nodes) {
		err = c.checkDisks(l)
	} else {
		err = c.Await(ctx, reaches("acknowledged", &l.acknowledged, l.acknowledged.Load()+recordsMin))
	}
	l.paused.Store(true)

	if err := errors.Join(err, localcluster.Each(victims, (*localcluster.Node).Start)); err != nil {
		return err
	}
	if err := c.Await(ctx, l.rests); err != nil {
		return err
	}
	return c.Rebalance(ctx)
}

// verify checks the topic of a load that rests, and deletes it.
func (c *campaign) verify(ctx context.Context, l *load) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	// The last cut may have doubled a batch at the very end of a log, which only a later record brings to light.
	for _, w := range l.writers {
		l.write(ctx, w)
	}

	again, err := startReader(ctx, c.Addrs(), l.topic, l.fail)
	if err != nil {
		return err
	}
	defer again.client.Close()

	total := l.acknowledged.Load()
	for _, r := range []*reader{l.consumer, again} {
		if err := c.Await(ctx, reaches("read", &r.count, total)); err != nil {
			return err
		}
	}
	if again.digest.Load() != l.consumer.digest.Load() {
		return errors.New("the consumer got records at other offsets than the log has them")
	}

	for p := range partitions {
		name, records := fmt.Sprint(l.topic, "-", p), again.ends[p].Load()
		if err := c.Await(ctx, func() error { return c.compare(name, records) }); err != nil {
			return err
		}
	}
	fmt.Printf("each of %d records was read once, and is on all replicas\n", total)

	if err := c.Await(ctx, func() error { return c.Healthy(ctx) }); err != nil {
		return err
	}

	l.consumer.client.Close()
	again.client.Close()
	_, err = kadm.NewClient(l.writers[0].client).DeleteTopic(ctx, l.topic)
	return err
}

// compare is nil once the files of a partition are equal on all nodes, and long enough for so many records.
func (c *campaign) compare(partition string, records int64) error {
	var first []byte
	for i, n := range c.Nodes {
		got, err := workload.Batches(filepath.Join(n.Dir, partition))
		if err != nil {
			return err
		}
		if i == 0 {
			first = got
		}

		if int64(len(got)) < records*valueBytes || !bytes.Equal(got, first) {
			return fmt.Errorf("%s has %d records, in %d bytes on node 1 and other %d on node %d",
				partition, records, len(first), len(got), n.ID)
		}
	}
	return nil
}
