package tier

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster/locals3"
)

// noScrub keeps the scrub's downloads out of the counts.
const noScrub = "sekali.tier.scrub.bytes.per.second=0"

// RunCounts measures requests, bytes and memory, which depend little on the machine.
func RunCounts(ctx context.Context, args []string) (met bool, err error) {
	b := &bench{Options: suite.Options{Rounds: 1, Page: "bench/results/bucket.md"}}
	b.Flags.StringVar(&b.server, "s3", "rclone", "the path of rclone or minio")
	names := []string{"errors", "history", "slow"}
	if err := b.Parse("bucket [flags]", args, names...); err != nil {
		return false, err
	}
	if err := b.measure(ctx, names, b.serverErrors, b.history, b.slow); err != nil {
		return false, err
	}
	return b.publish("The cost of a bucket", "make bench-bucket", fmt.Sprintf(countsMethod, filepath.Base(b.server)))
}

const countsMethod = `
- **errors**: One node has 200 tiered partitions in %s, behind a relay that answers a random 1 %% of all requests with
  503.
- **history**: A bucket in a directory has 50 partitions of 1,000 segments each, and one of 10,240 into which 32 more
  are uploaded one by one. The baseline has a tenth of each. Memory is the peak of the daemon's anonymous pages during
  the job. An upload's GETs and PUTs include its segment of 700 bytes and the reading back. The manifest's last page
  is nearly empty on both sides; a full one adds about 5 kB.
- **slow**: franz-go reads 20 partitions of 4 MB through a cache of 16 MiB. It fetches 1 MiB at a time, and then
  pauses.

`

// fillSegments creates a topic with one small batch in each segment, and waits until all have left the disk.
func (c *cluster) fillSegments(name string, partitions int32, segments int) error {
	_, err := c.admin.CreateTopic(c.ctx, partitions, 1, map[string]*string{"remote.storage.enable": new("true"),
		"local.retention.bytes": new("0"), "internal.segment.bytes": new("1024")}, name)
	for step := 5000 / int(partitions); segments > 0 && err == nil; segments -= step {
		err = c.addSegments(name, partitions, min(step, segments))
	}
	return err
}

func (c *cluster) addSegments(name string, partitions int32, segments int) error {
	producer, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.DisableClientMetrics(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(1024),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer producer.Close()
	var records []*kgo.Record
	for i := range int32(segments) * partitions {
		records = append(records, &kgo.Record{Topic: name, Partition: i % partitions, Value: make([]byte, 630)})
	}
	if err := producer.ProduceSync(c.ctx, records...).FirstErr(); err != nil {
		return err
	}
	return c.Await(c.ctx, func() error {
		starts, err := c.admin.ListLocalLogStartOffsets(c.ctx, name)
		starts.Each(func(o kadm.ListedOffset) {
			if o.Offset <= records[len(records)-1].Offset {
				err = fmt.Errorf("partition %d still has offset %d on the disk", o.Partition, o.Offset)
			}
		})
		return err
	})
}

// awaitSweep returns the outcome of the first sweep since the node's start.
func (c *cluster) awaitSweep() error {
	for ; ; time.Sleep(time.Second) {
		switch now, err := c.status(); {
		case err != nil:
			return err
		case now.Nodes[0].Sweep.Error != "":
			return errors.New(now.Nodes[0].Sweep.Error)
		case now.Nodes[0].Sweep.TimeMs != 0:
			return nil
		}
	}
}

func (c *cluster) backUp() error {
	_, err := c.command("backup", c.Nodes[0].Dir, "--to-tier")
	return err
}

func (b *bench) serverErrors(ctx context.Context) error {
	const runs = 10
	return b.staged(ctx, func(s *stage) error {
		settings := append(s.s3.Settings(s.s3.Relayed, locals3.URL), noScrub)
		c, err := s.start(1, s.sekali(settings...))
		if err == nil {
			err = c.fillSegments(ledger, 200, 1)
		}
		if err != nil {
			return err
		}
		s.s3.BusyPercent.Store(1)
		restore := func() error {
			dir := filepath.Join(s.home, "restored")
			words := []string{"restore", locals3.URL, dir}
			for _, setting := range settings {
				words = append(words, "--set", setting)
			}
			_, err := s.command(words...)
			return errors.Join(err, os.RemoveAll(dir))
		}
		sweep := func() error { return errors.Join(c.restart(settings...), c.awaitSweep()) }
		for i, job := range []func() error{sweep, c.backUp, restore} {
			what, finished := []string{"sweeps", "backups", "restores"}[i], 0.0
			for range runs {
				if err := job(); err != nil {
					fmt.Fprintln(os.Stderr, err)
				} else {
					finished++
				}
			}
			b.figures.Add("503 responses during 10 "+what, "requests", tiered, float64(s.s3.Rejected.Swap(0)))
			b.results = append(b.results, goal.AtLeast(runs).Judge("errors", what+" of 10 that finish", []float64{finished}))
		}
		return ctx.Err()
	})
}

func (b *bench) history(ctx context.Context) error {
	var mu sync.Mutex
	side := func(name string, scale int) func() error {
		add := func(what, unit string, value float64) {
			mu.Lock()
			defer mu.Unlock()
			b.figures.Add(what, unit, name, value)
		}
		return func() error { return b.staged(ctx, func(s *stage) error { return s.measureHistory(scale, add) }) }
	}
	for range b.Rounds {
		if err := together(side(tiered, 10), side(baseline, 1)); err != nil {
			return err
		}
	}
	const against = "a tenth of the objects"
	for _, what := range []string{"a sweep", "a backup", "uploads"} {
		b.judge("history", goal.AtMost(1.5), "memory of "+what, "MiB", against)
	}
	b.judge("history", goal.AtMost(1.1), "requests of an upload", "requests", against)
	b.judge("history", goal.AtMost(1.1), "bytes of an upload", "bytes", against)
	return nil
}

// together runs two jobs side by side, since they mostly wait for a node's housekeeping.
func together(a, b func() error) error {
	done := make(chan error, 1)
	go func() { done <- a() }()
	return errors.Join(b(), <-done)
}

func (s *stage) measureHistory(scale int, add func(what, unit string, value float64)) error {
	const uploads = 32
	c, err := s.start(1, s.sekali(enable, noScrub))
	if err != nil {
		return err
	}
	err = together(func() error { return c.fillSegments("wide", 50, 100*scale) },
		func() error { return c.fillSegments(ledger, 1, 1024*scale) })
	if err := errors.Join(err, c.restart(enable, noScrub)); err != nil {
		return err
	}
	memory := func(what string, job func() error) error {
		peak, err := c.peakMiB(job)
		add("memory of "+what, "MiB", peak)
		return err
	}
	if err := errors.Join(memory("a sweep", c.awaitSweep), memory("a backup", c.backUp)); err != nil {
		return err
	}
	requestsBefore, bytesBefore, errBefore := c.traffic()
	err = memory("uploads", func() (err error) {
		for i := 0; i < uploads && err == nil; i++ {
			err = c.addSegments(ledger, 1, 1)
		}
		return err
	})
	requests, bytes, errAfter := c.traffic()
	add("requests of an upload", "requests", (requests-requestsBefore)/uploads)
	add("bytes of an upload", "bytes", (bytes-bytesBefore)/uploads)
	return errors.Join(errBefore, err, errAfter)
}

// traffic counts a single node's GET and PUT requests since its start.
func (c *cluster) traffic() (requests, bytes float64, _ error) {
	now, err := c.status()
	if err != nil {
		return 0, 0, err
	}
	t := now.Nodes[0].Traffic
	return float64(t.Get.Total + t.Put.Total), float64(t.Get.Bytes + t.Put.Bytes), nil
}

// peakMiB samples a single node's anonymous memory while a job runs.
func (c *cluster) peakMiB(job func() error) (peak float64, _ error) {
	done := make(chan error, 1)
	go func() { done <- job() }()
	for {
		now, err := suite.Status(c.Nodes[0].PID())
		if peak = max(peak, float64(now.RssAnon)/(1<<20)); err != nil || len(done) > 0 {
			return peak, errors.Join(err, <-done)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func (b *bench) slow(ctx context.Context) error {
	return b.staged(ctx, func(s *stage) error {
		settings := []string{enable, noScrub, "sekali.tier.cache.bytes=16MiB"}
		t := topic{name: ledger, partitions: 20, bytes: 80e6, segment: 8 << 20, local: untiered}
		c, err := s.start(1, s.sekali(settings...))
		if err == nil {
			err = c.fill(t)
		}
		if err == nil { // only now, so that each partition is one segment
			_, err = s.command("topic", "alter", t.name, "-b", c.Nodes[0].Addr, "--set", "remote.storage.enable=true",
				"--set", "local.retention.bytes=0")
		}
		if t.local = 0; err == nil {
			err = c.awaitMoved(t)
		}
		if err != nil {
			return err
		}
		for _, pause := range []time.Duration{0, 500 * time.Millisecond, 1500 * time.Millisecond} {
			if err := c.restart(settings...); err != nil {
				return err
			}
			_, failed := c.read(t, func() { time.Sleep(pause) }, kgo.FetchMaxBytes(1<<20))
			now, err := c.status()
			if err := errors.Join(failed, err); err != nil {
				return err
			}
			b.results = append(b.results, goal.AtMost(2).Judge("slow", fmt.Sprint("downloads of each byte with pauses of ",
				pause), []float64{float64(now.Nodes[0].Traffic.Get.Bytes) / float64(now.RemoteBytes)}))
		}
		return nil
	})
}
