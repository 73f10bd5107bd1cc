package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	topic      = "ledger"
	group      = "audit"
	partitions = 6
	producers  = 3
	window     = 120 // unacknowledged records of a producer
)

// traffic is idempotent producers and a member of a group, with all that the cluster has told them.
type traffic struct {
	stopWriting, stopReading context.CancelFunc
	writers, reader          sync.WaitGroup

	mu        sync.Mutex
	errs      []error
	sent      int
	acked     [partitions]map[int64]string // value by offset
	acks      [producers][partitions]int
	read      [partitions][]string
	committed [partitions]int64
}

func newClient(t *testing.T, addrs []string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.AlwaysRetryEOF(), // a node may be killed before its first response on a connection
		kgo.RequestTimeoutOverhead(time.Second), kgo.FetchMaxWait(200 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond })}, opts...)...)
	ok(t, err)
	t.Cleanup(client.Close)
	return client
}

func startTraffic(t *testing.T, addrs []string) *traffic {
	return startTrafficWith(t, addrs, time.Second)
}

// startTrafficWith has clients that give a request so long.
func startTrafficWith(t *testing.T, addrs []string, timeout time.Duration) *traffic {
	tr := &traffic{}
	for p := range tr.acked {
		tr.acked[p] = map[int64]string{}
	}
	writing, stopWriting := context.WithCancel(t.Context())
	reading, stopReading := context.WithCancel(t.Context())
	tr.stopWriting, tr.stopReading = stopWriting, stopReading
	for id := range producers {
		client := newClient(t, addrs, kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerLinger(0), kgo.MaxBufferedRecords(window), kgo.ProduceRequestTimeout(timeout),
			kgo.UnknownTopicRetries(0), kgo.StopProducerOnDataLossDetected())
		tr.writers.Go(func() {
			for n := 0; writing.Err() == nil; n++ {
				tr.write(t.Context(), client, id, n)
			}
		})
	}
	client := newClient(t, addrs, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
		kgo.HeartbeatInterval(200*time.Millisecond), kgo.SessionTimeout(6*time.Second),
		kgo.RebalanceTimeout(6*time.Second), kgo.WithContext(reading), kgo.RequestTimeoutOverhead(timeout))
	tr.reader.Go(func() {
		for reading.Err() == nil {
			tr.poll(reading, client)
		}
	})
	return tr
}

func (tr *traffic) failf(format string, args ...any) {
	if len(tr.errs) < 10 {
		tr.errs = append(tr.errs, fmt.Errorf(format, args...))
	}
}

// write sends a producer's nth record to every partition.
func (tr *traffic) write(ctx context.Context, client *kgo.Client, producer, n int) {
	tr.mu.Lock()
	tr.sent += partitions
	tr.mu.Unlock()
	for p := range int32(partitions) {
		value := fmt.Sprintf("%d %d %0200d", producer, n, p)
		client.Produce(ctx, &kgo.Record{Partition: p, Value: []byte(value)}, func(r *kgo.Record, err error) {
			tr.mu.Lock()
			defer tr.mu.Unlock()
			if err != nil {
				tr.failf("record %d of producer %d to partition %d: %w", n, producer, p, err)
			} else if _, taken := tr.acked[p][r.Offset]; taken {
				tr.failf("offset %d of partition %d was acknowledged twice", r.Offset, p)
			}
			tr.acked[p][r.Offset] = value
			tr.acks[producer][p]++
		})
	}
	time.Sleep(10 * time.Millisecond)
}

// poll reads and commits once. After a lost session records may come again.
func (tr *traffic) poll(ctx context.Context, client *kgo.Client) {
	fetches := client.PollFetches(ctx)
	records := fetches.Records()
	tr.mu.Lock()
	fetches.EachError(func(_ string, p int32, err error) {
		if _, lost := errors.AsType[*kgo.ErrDataLoss](err); lost {
			tr.failf("partition %d: %w", p, err)
		}
	})
	for _, r := range records {
		switch read := tr.read[r.Partition]; {
		case r.Offset == int64(len(read)):
			tr.read[r.Partition] = append(read, string(r.Value))
		case r.Offset > int64(len(read)):
			tr.failf("partition %d: the group got offset %d in place of %d", r.Partition, r.Offset, len(read))
		case read[r.Offset] != string(r.Value):
			tr.failf("partition %d: offset %d has changed", r.Partition, r.Offset)
		}
	}
	tr.mu.Unlock()
	for len(records) > 0 && ctx.Err() == nil && client.CommitRecords(ctx, records...) != nil {
		time.Sleep(50 * time.Millisecond)
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for _, r := range records {
		tr.committed[r.Partition] = max(tr.committed[r.Partition], r.Offset+1)
	}
}

func (tr *traffic) err() error {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return errors.Join(tr.errs...)
}

// progress returns a condition: in every partition, records sent from now on are acknowledged to every producer, and
// the group has committed an offset beyond those sent so far.
func (tr *traffic) progress() func() error {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	rounds := tr.sent / partitions // of all producers, so no offset so far is higher
	acks := tr.acks
	return func() error {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		for p := range partitions {
			for id := range producers {
				if tr.acks[id][p] <= acks[id][p]+window/partitions {
					return fmt.Errorf("producer %d is stuck in partition %d", id, p)
				}
			}
			if tr.committed[p] <= int64(rounds) {
				return fmt.Errorf("the group is stuck at offset %d of partition %d", tr.committed[p], p)
			}
		}
		return nil
	}
}

// drained is the condition that all records are acknowledged, read and committed.
func (tr *traffic) drained() error {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for p := range partitions {
		if want := tr.sent / partitions; len(tr.acked[p]) != want || tr.committed[p] < int64(want) {
			return fmt.Errorf("partition %d: %d records sent, %d acknowledged, %d committed",
				p, want, len(tr.acked[p]), tr.committed[p])
		}
	}
	return nil
}

// verify checks that log holds the acknowledged records of a partition alone, each at its offset and in its producer's
// order.
func (tr *traffic) verify(partition int, log []string) error {
	if len(log) != len(tr.acked[partition]) {
		return fmt.Errorf("%d records, but %d were acknowledged", len(log), len(tr.acked[partition]))
	}
	var next [producers]int
	for offset, value := range log {
		if want := tr.acked[partition][int64(offset)]; value != want {
			return fmt.Errorf("offset %d holds %.20q, but was acknowledged for %.20q", offset, value, want)
		}
		var producer, n int
		if _, err := fmt.Sscan(value, &producer, &n); err != nil {
			return err
		}
		if n != next[producer] {
			return fmt.Errorf("offset %d holds record %d of producer %d, want %d", offset, n, producer, next[producer])
		}
		next[producer]++
	}
	return nil
}
