package tier

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/shape"
	"sekali/internal/localcluster"
	"sekali/internal/localcluster/locals3"
	"sekali/internal/tier/tierstatus"
)

const (
	enable    = "remote.log.storage.system.enable=true"
	noBackups = "sekali.tier.backup.interval.ms=-1"
)

// prompt makes sekali and Kafka move a sealed segment without delay.
var prompt = []string{"remote.log.manager.task.interval.ms=200", "log.retention.check.interval.ms=200"}

// stage has the files and processes of one measurement.
type stage struct {
	*bench
	ctx      context.Context
	home     string
	s3       *locals3.Server
	clusters []*cluster
}

// staged calls measure with an empty bucket, and then removes all that it has started.
func (b *bench) staged(ctx context.Context, measure func(*stage) error) (err error) {
	s := &stage{bench: b, ctx: ctx}
	if s.home, err = os.MkdirTemp(b.Dir, "sekali-bench-"); err != nil {
		return err
	}
	bucket, err := os.MkdirTemp(cmp.Or(b.bucket, s.home), "sekali-bench-")
	if err == nil {
		s.s3, err = locals3.Start(b.server, bucket)
	}
	if err == nil {
		err = measure(s)
		for _, c := range s.clusters {
			c.admin.Close()
			err = errors.Join(err, c.Close())
		}
		s.s3.Close()
	}
	return errors.Join(err, os.RemoveAll(bucket), os.RemoveAll(s.home))
}

func (s *stage) command(words ...string) ([]byte, error) {
	out, err := exec.CommandContext(s.ctx, s.Sekali, words...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("sekali %v: %w: %s", words, err, out)
	}
	return out, err
}

func (s *stage) sekali(settings ...string) localcluster.Program {
	return localcluster.Sekali(s.Sekali, slices.Concat(prompt, []string{noBackups}, settings)...)
}

// cluster is brokers on a stage.
type cluster struct {
	*localcluster.Cluster
	*stage
	admin *kadm.Client
}

func (s *stage) start(nodes int, program localcluster.Program) (*cluster, error) {
	dir, err := os.MkdirTemp(s.home, "")
	if err != nil {
		return nil, err
	}
	c := &cluster{stage: s}
	if c.Cluster, err = localcluster.StartNodes(s.ctx, dir, nodes, program); err != nil {
		return nil, err
	}
	if c.admin, err = kadm.NewOptClient(kgo.SeedBrokers(c.Addrs()...)); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	s.clusters = append(s.clusters, c)
	return c, nil
}

// topic has one replica.
type topic struct {
	name           string
	partitions     int32
	bytes, segment int64
	local          int64 // bytes that stay on disk, or untiered
}

const untiered = -1

func (t topic) records() int64 { return t.bytes / shape.ValueBytes }

func (c *cluster) create(t topic) error {
	settings := map[string]*string{"segment.bytes": new(fmt.Sprint(t.segment)), "min.insync.replicas": new("1")}
	if t.local == 0 {
		settings["remote.storage.enable"], settings["local.retention.ms"] = new("true"), new("1000")
	} else if t.local > 0 {
		settings["remote.storage.enable"], settings["local.retention.bytes"] = new("true"), new(fmt.Sprint(t.local))
	}
	_, err := c.admin.CreateTopic(c.ctx, t.partitions, 1, settings, t.name)
	if err == nil {
		_, err = c.Leader(c.ctx, t.name, t.partitions-1)
	}
	return err
}

// fill creates and writes a topic, and waits until what is to leave the disk has left it.
func (c *cluster) fill(t topic) error {
	if err := c.create(t); err != nil {
		return err
	}
	_, err := shape.Shape{Clients: 1, Partitions: t.partitions, Total: t.records()}.Run(c.ctx, c.Cluster, t.name, 0)
	if err != nil || t.local == untiered {
		return err
	}
	return c.awaitMoved(t)
}

func (c *cluster) awaitMoved(t topic) error {
	return c.Await(c.ctx, func() error {
		starts, err := c.admin.ListLocalLogStartOffsets(c.ctx, t.name)
		left := t.records()
		starts.Each(func(o kadm.ListedOffset) { left -= o.Offset })
		if left*shape.ValueBytes > t.local+min(t.local, t.segment) {
			return errors.Join(err, starts.Error(), fmt.Errorf("%d records are still local", left))
		}
		return nil
	})
}

// read consumes a whole topic, calls polled after each poll, and returns MB/s.
func (c *cluster) read(t topic, polled func(), more ...kgo.Opt) (float64, error) {
	consumer, err := kgo.NewClient(append(more, kgo.SeedBrokers(c.Addrs()...), kgo.ConsumeTopics(t.name),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableClientMetrics())...)
	if err != nil {
		return 0, err
	}
	defer consumer.Close()
	began := time.Now()
	for left := t.records(); left > 0; polled() {
		fetches := consumer.PollFetches(c.ctx)
		if err := fetches.Err(); err != nil {
			return 0, err
		}
		left -= int64(fetches.NumRecords())
	}
	return megabytesPerSecond(t.bytes, began), nil
}

func megabytesPerSecond(bytes int64, began time.Time) float64 {
	return float64(bytes) / 1e6 / time.Since(began).Seconds()
}

func millisSince(t time.Time) float64 { return 1000 * time.Since(t).Seconds() }

// restart gives a single node an empty cache and these settings.
func (c *cluster) restart(settings ...string) error {
	return errors.Join(c.Nodes[0].Stop(c.ctx), c.StartAs(c.Nodes[0], c.sekali(settings...)), c.AwaitInSync(c.ctx))
}

// status is what `sekali tier status` shows, with or without problems.
func (c *cluster) status() (s tierstatus.Status, _ error) {
	out, failed := c.command("tier", "status", "--json", "-b", c.Nodes[0].Addr)
	if err := json.Unmarshal(out, &s); err != nil {
		return s, errors.Join(failed, err)
	}
	return s, nil
}

// timeStart returns the milliseconds until a single node on dir is ready, and stops it again.
func (s *stage) timeStart(dir string, settings ...string) (float64, error) {
	began := time.Now()
	p, err := localcluster.Launch(localcluster.Serve(s.Sekali, dir, "127.0.0.1:0", settings...), dir+".log")
	if err == nil {
		_, err = p.Ready(time.Minute)
	}
	if err != nil {
		return 0, err
	}
	return millisSince(began), p.Stop(syscall.SIGTERM, time.Minute)
}
