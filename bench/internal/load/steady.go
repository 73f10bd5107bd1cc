package load

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/shape"
	"sekali/internal/loadgen"
)

// The loads of a broker that has been running for a while: it deletes, and it has consumers.

const (
	retainedBytes, retainedSegmentBytes = 256 << 20, 64 << 20 // of each partition
	deletedBytes                        = 4e9
)

// fill writes so many bytes in large batches, scaled to the run's length.
func (r run) fill(ctx context.Context, topic string, partitions int32, bytes float64) error {
	records := 1 + int64(r.scale()*bytes/shape.ValueBytes)
	_, err := shape.Shape{Clients: 1, Partitions: partitions, Total: records}.Run(ctx, r.Cluster, topic, 0)
	return err
}

var dirtyThreshold = regexp.MustCompile(`(?m)^nr_dirty_background_threshold (\d+)$`)

// unwrittenBytes is how much Linux lets a program write before the disk gets any of it. A broker that does not flush
// writes to memory alone until then.
func unwrittenBytes() (float64, error) {
	stats, err := os.ReadFile("/proc/vmstat")
	m := dirtyThreshold.FindSubmatch(stats)
	if m == nil {
		return 0, errors.Join(err, errors.New("the system does not tell when it writes dirty pages"))
	}
	pages, err := strconv.ParseFloat(string(m[1]), 64)
	return pages * float64(os.Getpagesize()), err
}

// atRetention is the heavy load on a topic from which as much is deleted as is written.
func (r run) atRetention(ctx context.Context) (err error) {
	if r.topic, err = r.newTopicWith(ctx, r.partitions, map[string]string{
		"retention.bytes": strconv.Itoa(retainedBytes), "segment.bytes": strconv.Itoa(retainedSegmentBytes),
	}); err != nil {
		return err
	}
	// Each partition passes its limit by two segments, so that deletions are under way. A short run needs as much.
	leadIn := float64(r.partitions) * (retainedBytes + 2*retainedSegmentBytes) / r.scale()
	if err := r.fill(ctx, r.topic, r.partitions, leadIn); err != nil {
		return err
	}

	syscall.Sync()
	return r.heavy(ctx)
}

// follower counts the records of a topic as it reads them.
type follower struct {
	records atomic.Int64
	stop    func() error
}

func (r run) follow(ctx context.Context, topic string, from kgo.Offset) (*follower, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(r.Addrs()...), kgo.ConsumeTopics(topic), kgo.ConsumeStartOffset(from))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var reader sync.WaitGroup
	var failure error
	f := &follower{stop: func() error {
		cancel()
		reader.Wait()
		client.Close()
		return failure
	}}
	reader.Go(func() {
		for got := client.PollFetches(ctx); ctx.Err() == nil; got = client.PollFetches(ctx) {
			if failure = got.Err(); failure != nil {
				return
			}
			f.records.Add(int64(got.NumRecords()))
		}
	})
	return f, nil
}

// withConsumer is the heavy load beside a consumer that begins at the end of the lead-in.
func (r run) withConsumer(ctx context.Context) (err error) {
	if r.topic, err = r.newTopic(ctx, r.partitions); err != nil {
		return err
	}
	var f *follower
	var followErr error
	r.begin = func() { f, followErr = r.follow(ctx, r.topic, kgo.NewOffset().AtEnd()) }
	r.delivered = func() int64 {
		if f == nil {
			return 0
		}
		return f.records.Load()
	}
	if err = r.heavy(ctx); f == nil {
		return errors.Join(err, followErr)
	}
	return errors.Join(err, f.stop())
}

// drainBacklog measures a consumer that begins far behind and on the disk, until it has read as much as was there then.
// The topic is written to meanwhile.
func (r run) drainBacklog(ctx context.Context) (err error) {
	if r.topic, err = r.coldTopic(ctx, r.partitions, deletedBytes); err != nil {
		return err
	}
	writing, stop := context.WithCancel(ctx)
	defer stop()
	var reader sync.WaitGroup
	var readErr error
	r.begin = func() {
		reader.Go(func() {
			defer stop()
			readErr = r.readBacklog(writing)
		})
	}
	_, err = r.apply(writing, loadgen.Produce{Rate: float64(r.rate)},
		loadgen.Options{Clients: 1, WarmUp: r.scaled(time.Second), Duration: time.Hour})
	stop()
	reader.Wait()
	return errors.Join(err, readErr)
}

func (r run) readBacklog(ctx context.Context) error {
	began, backlog := time.Now(), r.scale()*deletedBytes/shape.ValueBytes
	f, err := r.follow(ctx, r.topic, kgo.NewOffset().AtStart())
	if err != nil {
		return err
	}
	for float64(f.records.Load()) < backlog && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	r.note(consumed, float64(f.records.Load())/time.Since(began).Seconds())
	return errors.Join(ctx.Err(), f.stop())
}

// coldTopic returns a new topic with so many bytes, none of which is in the page cache.
func (r run) coldTopic(ctx context.Context, partitions int32, bytes float64) (string, error) {
	topic, err := r.newTopic(ctx, partitions)
	if err == nil {
		err = r.fill(ctx, topic, partitions, bytes)
	}
	if err == nil {
		err = r.evict(ctx, topic)
	}
	return topic, err
}

// besideDeletion is the stream while a large topic is deleted.
func (r run) besideDeletion(ctx context.Context) (err error) {
	if r.topic, err = r.newTopic(ctx, r.partitions); err != nil { // before the restart that empties the page cache
		return err
	}
	old, err := r.coldTopic(ctx, 4, deletedBytes)
	if err != nil {
		return err
	}
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(r.Addrs()...))
	if err != nil {
		return err
	}
	defer admin.Close()
	var deleter sync.WaitGroup
	var deleteErr error
	r.begin = func() { deleter.Go(func() { _, deleteErr = admin.DeleteTopic(ctx, old) }) }
	_, err = r.streamAfter(ctx, 5*time.Second)
	deleter.Wait()
	if left := r.Files(old + "-*"); deleteErr == nil && len(left) > 0 {
		deleteErr = fmt.Errorf("%s is still there after the turn", left[0])
	}
	r.topics = []string{r.topic}
	return errors.Join(err, deleteErr)
}
