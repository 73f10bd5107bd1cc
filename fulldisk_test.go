package sekali_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
)

const (
	smallDiskBytes = 32 << 20
	largeValue     = 50_000
)

// smallDisk is a node with the configuration of Open on a small disk in memory. Its topic "in" is to fill that disk.
type smallDisk struct {
	*bed
	disk   *vfs.Mem
	stored int64 // acknowledged records of "in"; the key of each is its offset, modulo keys
	keys   int64
}

// onSmallDisk runs a test in a synctest bubble, where the node's timers take no real time.
func onSmallDisk(t *testing.T, test func(d *smallDisk)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Hour)
		defer cancel()
		d := &smallDisk{bed: &bed{t: t, ctx: ctx}, disk: vfs.NewMem(), keys: 1 << 40}
		d.disk.SetCapacity(smallDiskBytes)

		d.start()
		defer func() { d.is("close", d.Close(), nil) }()
		d.topic("in", 1, nil)
		test(d)
	})
}

func (d *smallDisk) start() {
	config, err := sekali.ConfigOf(sekali.Options{Log: slog.New(slog.DiscardHandler)}, "/data")
	d.is("config", err, nil)
	config.Store.FS = d.disk

	d.serve(config)
}

func (d *smallDisk) append(count, size int) error {
	records := make([]sekali.Record, count)
	for i := range records {
		key := strconv.FormatInt((d.stored+int64(i))%d.keys, 10)
		records[i] = sekali.Record{Key: []byte(key), Value: make([]byte, size)}
	}

	_, err := d.Append(d.ctx, "in", records...)
	if err == nil {
		d.stored += int64(count)
	}
	return err
}

// fill appends large records and then ever smaller ones, until not even an empty one fits.
func (d *smallDisk) fill() {
	for _, size := range []int{largeValue, 1000, 0} {
		err := d.append(1, size)
		for err == nil {
			err = d.append(1, size)
		}
		d.is("fill", err, sekali.ErrFull)
	}
}

func (d *smallDisk) await(what string, reached func() bool) {
	d.t.Helper()
	for waited := time.Duration(0); !reached(); waited += time.Second {
		if waited > 20*time.Minute {
			d.t.Fatalf("no %s; %d bytes are used", what, d.disk.Used())
		}
		time.Sleep(time.Second)
	}
}

// awaitSpace waits until appends succeed again, and an eighth of the disk can be written.
func (d *smallDisk) awaitSpace() {
	d.t.Helper()
	for range smallDiskBytes / 8 / largeValue {
		d.await("space", func() bool { return d.append(1, largeValue) == nil })
	}
}

// run starts a worker, and returns what stops it.
func (d *smallDisk) run(work func(ctx context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(d.ctx)
	ended := make(chan error, 1)
	go func() { ended <- work(ctx) }()

	return sync.OnceFunc(func() {
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			d.t.Errorf("the worker ended with %v", err)
		}
	})
}

// tally counts how often each offset was worked on.
type tally struct {
	mu    sync.Mutex
	times map[int64]int
}

func (c *tally) add(offset int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.times == nil {
		c.times = map[int64]int{}
	}
	c.times[offset]++
}

func (c *tally) records() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(len(c.times))
}

// awaitOnce waits until all records were worked on, and checks that none comes again.
func (d *smallDisk) awaitOnce(c *tally) {
	d.t.Helper()
	d.await("end of the backlog", func() bool { return c.records() >= d.stored })
	time.Sleep(time.Minute)

	c.mu.Lock()
	defer c.mu.Unlock()
	for offset := range d.stored {
		if c.times[offset] != 1 {
			d.t.Fatalf("offset %d was worked on %d times", offset, c.times[offset])
		}
	}
}

// drainers are the kinds of workers that store nothing but their progress. Each takes one record at a time.
var drainers = map[string]func(ctx context.Context, d *smallDisk, seen *tally) error{
	"Work": func(ctx context.Context, d *smallDisk, seen *tally) error {
		return d.Work(ctx, "q", "in", sekali.WorkOptions{Jobs: 1}, func(_ context.Context, job *sekali.Job) error {
			seen.add(job.At.Offset)
			return nil
		})
	},
	"Process": func(ctx context.Context, d *smallDisk, seen *tally) error {
		return d.Process(ctx, "g", "in", sekali.ProcessOptions{MaxRecords: 1},
			func(_ context.Context, _ *sekali.Tx, records []sekali.Stored) error {
				seen.add(records[0].At.Offset)
				return nil
			})
	},
	"consumer group": func(ctx context.Context, d *smallDisk, seen *tally) error {
		c, err := kgo.NewClient(kgo.Dialer(d.Dial), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("in"), kgo.DisableAutoCommit())
		if err != nil {
			return err
		}
		defer c.Close()

		for ctx.Err() == nil {
			for _, r := range c.PollRecords(ctx, 1).Records() {
				if err := c.CommitRecords(ctx, r); err != nil {
					return err
				}
				seen.add(r.Offset)
			}
		}
		return ctx.Err()
	},
	"share consumer": func(ctx context.Context, d *smallDisk, seen *tally) error {
		if err := d.ConfigureQueue(ctx, "q", map[string]string{"share.auto.offset.reset": "earliest"}); err != nil {
			return err
		}
		c, err := kgo.NewClient(kgo.Dialer(d.Dial), kgo.ShareGroup("q"), kgo.ConsumeTopics("in"), kgo.ShareMaxRecords(1))
		if err != nil {
			return err
		}
		defer c.Close()

		for ctx.Err() == nil {
			c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { seen.add(r.Offset) }) // the next poll accepts it
		}
		return ctx.Err()
	},
}

// The coordinators' topics do not exist when the disk fills.
func TestWorkersDrainAFullDisk(t *testing.T) {
	for name, drain := range drainers {
		t.Run(name, func(t *testing.T) {
			onSmallDisk(t, func(d *smallDisk) {
				d.fill()
				var seen tally
				stop := d.run(func(ctx context.Context) error { return drain(ctx, d, &seen) })
				defer stop()
				d.awaitOnce(&seen)
				stop()

				d.is("append to the reserved space", d.append(1, 0), sekali.ErrFull)
				d.is("trim", d.Trim(d.ctx, at("in", d.stored)), nil)
				d.awaitSpace()
			})
		})
	}
}

// The progress of this worker takes more bytes in the journals than the disk has left. The worker takes no time, so it
// also outruns the housekeeping.
func TestJournalsStayShortOnAFullDisk(t *testing.T) {
	slow.Test(t)
	onSmallDisk(t, func(d *smallDisk) {
		for range 12 {
			d.is("append", d.append(1000, 0), nil)
		}
		d.fill()

		var seen tally
		defer d.run(func(ctx context.Context) error {
			return d.Process(ctx, "g", "in", sekali.ProcessOptions{MaxRecords: 1},
				func(_ context.Context, _ *sekali.Tx, records []sekali.Stored) error {
					seen.add(records[0].At.Offset)
					return nil
				})
		})()
		d.await("end of the backlog", func() bool { return seen.records() == d.stored })
	})
}

// The receiver is down while the disk fills, and for more deliveries than the limit allows.
func TestFailedJobsReturnOnAFullDisk(t *testing.T) {
	slow.Test(t)
	for name, backoff := range map[string]string{"backoff": "5000", "no backoff": "0"} {
		t.Run(name, func(t *testing.T) {
			onSmallDisk(t, func(d *smallDisk) {
				settings := map[string]string{"sekali.share.backoff.ms": backoff, "share.delivery.count.limit": "2"}
				d.is("queue", d.EnsureQueue(d.ctx, "q", "in", settings), nil)
				d.fill()

				// The journals shrink now and then. With a little less space, that does not end the full disk for a moment.
				d.disk.SetCapacity(smallDiskBytes - 256<<10)

				const outage = 4 // deliveries of each record
				var seen tally
				d.await("end of the backlog", func() bool {
					taken, err := d.Take(d.ctx, "q", "in", sekali.TakeOptions{MaxRecords: 1000, MaxBytes: smallDiskBytes})
					d.is("take", err, nil)
					for _, r := range taken {
						if r.Count <= outage {
							d.is("release", d.Release(d.ctx, r.Receipt), nil)
							continue
						}
						d.is("accept", d.Accept(d.ctx, r.Receipt), nil)
						seen.add(r.At.Offset)
					}
					return seen.records() == d.stored
				})
				d.awaitOnce(&seen)
			})
		})
	}
}

func TestOutputWaitsForSpaceAndTakesNone(t *testing.T) {
	slow.Test(t)
	onSmallDisk(t, func(d *smallDisk) {
		d.topic("out", 1, nil)
		d.fill()

		var jobs atomic.Int64
		defer d.run(func(ctx context.Context) error {
			return d.Work(ctx, "q", "in", sekali.WorkOptions{}, func(_ context.Context, job *sekali.Job) error {
				jobs.Add(1)
				job.Append("out", value(fmt.Sprint(job.At.Offset)))
				return nil
			})
		})()
		time.Sleep(5 * time.Minute)
		bounds, err := d.Bounds(d.ctx, "out")
		d.is("bounds", err, nil)
		if end := bounds[0].End.Offset; end != 0 || jobs.Load() != 8 {
			d.t.Fatalf("on the full disk, %d jobs have run and their output ends at %d", jobs.Load(), end)
		}

		d.disk.SetCapacity(2 * smallDiskBytes)
		d.await("empty queue", func() bool {
			info, err := d.DescribeQueue(d.ctx, "q")
			return err == nil && info.Depth == 0
		})
		var seen tally
		for r, err := range d.ReadTopic(d.ctx, "out") {
			d.is("read", err, nil)
			offset, _ := strconv.ParseInt(string(r.Value), 10, 64)
			seen.add(offset)
		}
		d.awaitOnce(&seen)
	})
}

// With the default segment.bytes, all records would lie in the active segment.
func TestEachRemedyFreesAFullDisk(t *testing.T) {
	slow.Test(t)
	configure := func(name, value string) func(d *smallDisk) {
		return func(d *smallDisk) { d.topic("in", 1, map[string]string{name: value}) }
	}
	for name, remedy := range map[string]func(d *smallDisk){
		"trim all":        func(d *smallDisk) { d.is("trim", d.Trim(d.ctx, at("in", d.stored)), nil) },
		"trim a part":     func(d *smallDisk) { d.is("trim", d.Trim(d.ctx, at("in", 150)), nil) },
		"retention.ms":    configure("retention.ms", "1800000"),
		"retention.bytes": configure("retention.bytes", "10000000"),
		"compaction":      configure("cleanup.policy", "compact"),
		"a larger disk":   func(d *smallDisk) { d.disk.SetCapacity(2 * smallDiskBytes) },
		"delete": func(d *smallDisk) {
			d.is("delete", d.DeleteTopic(d.ctx, "in"), nil)
			d.await("new topic", func() bool { return d.EnsureTopic(d.ctx, "in", 1, nil) == nil })
		},
		"trim after a restart": func(d *smallDisk) {
			d.is("close", d.Close(), nil)
			d.start()
			d.topic("in", 1, nil)
			d.is("trim", d.Trim(d.ctx, at("in", 150)), nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			onSmallDisk(t, func(d *smallDisk) {
				d.keys = 10
				for range 200 {
					d.is("append", d.append(1, largeValue), nil)
				}
				time.Sleep(29 * time.Minute) // the later records outlast the test under the shorter retention
				d.fill()

				remedy(d)
				d.awaitSpace()
			})
		})
	}
}

func TestATrimFreesADiskWithRecycledFilesAndARing(t *testing.T) {
	onSmallDisk(t, func(d *smallDisk) {
		d.is("close", d.Close(), nil)
		d.disk.SetCapacity(80 << 20) // a smaller disk gets no write-ahead log
		d.start()
		for range 8 {
			for range 30 {
				d.is("append", d.append(1, largeValue), nil)
			}
			d.is("trim", d.Trim(d.ctx, at("in", d.stored-10)), nil)
			time.Sleep(5 * time.Second)
		}

		d.fill()
		features, err := store.Features(d.disk, "/data")
		d.is("features", err, nil)
		_, err = d.disk.Stat("/data/sekali.wal.ring")
		if err != nil || !slices.Contains(features, "recycled-segments") {
			d.t.Fatalf("the ring: %v; the features: %v", err, features)
		}

		d.is("trim", d.Trim(d.ctx, at("in", d.stored-1000)), nil)
		d.awaitSpace()
	})
}

// No partition has filled a segment.
func TestCompactionReachesActiveSegmentsOnAFullDisk(t *testing.T) {
	onSmallDisk(t, func(d *smallDisk) {
		const partitions = 40
		d.topic("table", partitions, map[string]string{"cleanup.policy": "compact"})
		for i := range int32(partitions * 8) {
			d.put("table", sekali.Record{Partition: new(i % partitions), Key: []byte("k"), Value: make([]byte, largeValue)})
		}

		d.fill()
		d.awaitSpace()
		kept := 0
		for _, err := range d.ReadTopic(d.ctx, "table") {
			d.is("read", err, nil)
			kept++
		}
		if kept < partitions {
			d.t.Errorf("%d records are left of %d keys", kept, partitions)
		}
	})
}

func TestABatchLargerThanTheSegmentsOfASmallDiskIsStored(t *testing.T) {
	onSmallDisk(t, func(d *smallDisk) {
		const size = 3 << 20
		d.topic("in", 1, map[string]string{"max.message.bytes": "4000000"})
		for range 2 {
			d.is("append", d.append(1, size), nil)
			d.is("append", d.append(1, size), nil)
			d.is("close", d.Close(), nil)
			d.start()
		}

		read := 0
		for r, err := range d.ReadTopic(d.ctx, "in") {
			d.is("read", err, nil)
			read += len(r.Value)
		}
		if read != 4*size {
			d.t.Errorf("%d bytes were read", read)
		}
	})
}
