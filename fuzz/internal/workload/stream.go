package workload

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// StreamPartitions is how many partitions Ledger must have for a Stream.
const StreamPartitions = 6

const (
	streamProducers = 3
	roundsInFlight  = 20 // of one producer; a round is one record to each partition
)

// Stream is a faster and stricter load on Ledger alone. Its producers share the partitions and have many requests in
// flight. No write may fail, not even for an unknown topic, and the group must read every offset.
type Stream struct {
	w           *Workload
	stopWriting context.CancelFunc
	writers     sync.WaitGroup
	rounds      atomic.Int64                           // of all producers
	acks        [streamProducers][StreamPartitions]int // under w.mu
}

// StartStream starts clients that give each request so long, and run until Close. Ledger must exist and be empty.
func StartStream(addrs []string, timeout time.Duration) (*Stream, error) {
	w := newWorkload(nil, Config{})
	w.begin(addrs)
	writing, stop := context.WithCancel(w.alive)
	s := &Stream{w: w, stopWriting: stop}
	connect := func(opts ...kgo.Opt) (*kgo.Client, error) {
		client, err := w.newClient(w.alive, append(opts, kgo.MetadataMinAge(backoff/2),
			kgo.RetryBackoffFn(func(int) time.Duration { return backoff / 2 }))...)
		if err != nil {
			s.Close()
		}
		return client, err
	}
	for id := range streamProducers {
		client, err := connect(kgo.ProducerLinger(0), kgo.MaxBufferedRecords(roundsInFlight*StreamPartitions),
			kgo.ProduceRequestTimeout(timeout), kgo.RequestTimeoutOverhead(time.Second), kgo.UnknownTopicRetries(0),
			kgo.StopProducerOnDataLossDetected(), kgo.ProducerBatchCompression(kgo.SnappyCompression()))
		if err != nil {
			return nil, err
		}
		s.writers.Go(func() {
			for n := 0; writing.Err() == nil; n++ {
				s.writeRound(client, id, n)
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
	client, err := connect(kgo.ConsumerGroup(ReaderGroup), kgo.ConsumeTopics(Ledger), kgo.DisableAutoCommit(),
		kgo.HeartbeatInterval(2*backoff), kgo.FetchMaxWait(2*backoff), kgo.SessionTimeout(6*time.Second),
		kgo.RebalanceTimeout(6*time.Second), kgo.RequestTimeoutOverhead(timeout))
	if err != nil {
		return nil, err
	}
	w.admin = kadm.NewClient(client)
	m := &member{Workload: w, client: client, last: map[partition]*kgo.Record{}, gapless: true}
	w.loop("the group's member", func(n int) error {
		// After the last record no further poll would make up for a failed commit.
		for err := m.poll(n); err != nil && w.alive.Err() == nil; err = m.commit() {
			time.Sleep(backoff / 2)
		}
		return nil
	})
	return s, nil
}

func (s *Stream) writeRound(client *kgo.Client, producer, n int) {
	s.rounds.Add(1)
	for p := range int32(StreamPartitions) {
		r := newRecord(partition{Ledger, p}, n, 0, smallValue)
		r.Key = fmt.Append(r.Key, producerMark, producer)
		s.w.history.send([]*kgo.Record{r})
		client.Produce(s.w.alive, r, func(r *kgo.Record, err error) {
			s.w.noteResult(s.w.alive, r, err)
			s.w.mu.Lock()
			defer s.w.mu.Unlock()
			s.acks[producer][p]++
		})
	}
}

// End is the offset at which each partition ends once all that was sent is stored.
func (s *Stream) End() int64 { return s.rounds.Load() }

// Progress returns a condition for Cluster.Await: in every partition, records sent after this call are acknowledged
// to every producer, and the group has committed one.
func (s *Stream) Progress() func() error {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	end, before := s.End(), s.acks
	return func() error {
		s.w.mu.Lock()
		defer s.w.mu.Unlock()
		for id, acks := range s.acks {
			for p, n := range acks {
				if n <= before[id][p]+roundsInFlight {
					return fmt.Errorf("producer %d is stuck in partition %d", id, p)
				}
			}
		}
		return s.committed(end + 1)
	}
}

// Drain stops the producers, and returns the condition that all records are acknowledged, read and committed.
func (s *Stream) Drain() func() error {
	s.stopWriting()
	s.writers.Wait()
	return func() error {
		if acked, sent := int64(s.w.Acknowledged()), s.End()*StreamPartitions; acked != sent {
			return fmt.Errorf("%d records are sent, and %d acknowledged", sent, acked)
		}
		return s.committed(s.End())
	}
}

func (s *Stream) committed(offset int64) error {
	h := s.w.history
	h.mu.Lock()
	defer h.mu.Unlock()
	for p := range int32(StreamPartitions) {
		if at := h.committed[position{ReaderGroup, partition{Ledger, p}}]; at < offset {
			return fmt.Errorf("the group is at offset %d of partition %d, want %d", at, p, offset)
		}
	}
	return nil
}

// Verify ends the clients, and compares the whole log of a partition with what they were told.
func (s *Stream) Verify(p int32, log []*kgo.Record) error {
	s.Close()
	s.w.history.judge(map[partition][]*kgo.Record{{Ledger, p}: log}, nil)
	return s.Err()
}

// Err returns the violations that have been seen so far.
func (s *Stream) Err() error { return s.w.Err() }

// Close ends the clients wherever they are. It may be repeated.
func (s *Stream) Close() {
	s.w.Close()
	s.writers.Wait()
}
