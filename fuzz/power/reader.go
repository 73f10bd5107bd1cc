//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"sekali/batch"
	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	fetchVersion = 12
	codeRange    = 1
)

// offsetAt asks for the end (-1) or the start (-2) of a partition.
func offsetAt(c *rawclient.Client, p place, what int64) (int64, error) {
	r := kmsg.NewPtrListOffsetsRequest()
	r.Version, r.ReplicaID = 6, -1
	q := kmsg.NewListOffsetsRequestTopicPartition()
	q.Partition, q.Timestamp, q.CurrentLeaderEpoch = p.partition, what, -1
	r.Topics = []kmsg.ListOffsetsRequestTopic{{
		Topic: p.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{q},
	}}
	resp, err := c.Call(r)
	if err != nil {
		return 0, err
	}
	a := resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
	return a.Offset, judged(a.ErrorCode, "ListOffsets of %v", p)
}

// watcher asks for the ends of partitions and remembers how far readers could see.
type watcher struct {
	seen map[place]int64
}

func (w *watcher) run(c *rawclient.Client, more func() bool) error {
	for more() {
		for p, seen := range w.seen {
			end, err := offsetAt(c, p, -1)
			if err != nil {
				return err
			}
			w.seen[p] = max(seen, end)
		}
		time.Sleep(time.Millisecond)
	}
	return nil
}

// read takes everything committed in a partition. No client runs, so what is still undecided when drainWithin is over
// hangs.
func read(c *rawclient.Client, p place) (content, error) {
	for begin := time.Now(); ; {
		start, err := offsetAt(c, p, -2)
		if err != nil {
			return content{}, err
		}
		got := content{start: start}
		for at := start; ; {
			r := rawclient.Fetch(fetchVersion, p.topic, p.partition, at)
			r.IsolationLevel = 1
			resp, err := c.Call(r)
			if err != nil {
				return content{}, err
			}
			a := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
			if a.ErrorCode == codeRange {
				break // retention has passed the reader
			}
			if err := judged(a.ErrorCode, "Fetch of %v at %d", p, at); err != nil {
				return content{}, err
			}
			if at, err = got.take(at, a); err != nil {
				return content{}, fmt.Errorf("%v at %d: %w", p, at, err)
			}
			got.start, got.end = a.LogStartOffset, a.HighWatermark
			if at >= got.end {
				return got, nil
			}
			if time.Since(begin) > drainWithin {
				return content{}, fmt.Errorf("%v: a transaction hangs: stable up to %d, the end is %d", p,
					a.LastStableOffset, got.end)
			}
		}
	}
}

// take adds what one answer holds above an offset, less aborted transactions, and returns where to go on.
func (t *content) take(at int64, a kmsg.FetchResponseTopicPartition) (int64, error) {
	void := map[int64]bool{} // producers inside an aborted transaction
	begun := a.AbortedTransactions
	for rest := a.RecordBatches; len(rest) > 0; {
		v, r, err := batch.Next(rest)
		if errors.Is(err, batch.ErrShort) {
			break
		}
		if err == nil {
			_, err = v.Validate(batch.Limits{Deep: true, Stored: true})
		}
		if err != nil {
			return at, err
		}
		rest = r
		for len(begun) > 0 && begun[0].FirstOffset <= v.LastOffset() {
			void[begun[0].ProducerID] = true
			begun = begun[1:]
		}
		pid, _ := v.Producer()
		if v.Attrs().Control() {
			delete(void, pid)
		} else if !v.Attrs().Transactional() || !void[pid] {
			err = v.Records(func(r batch.Record) error {
				if o := v.BaseOffset() + int64(r.OffsetDelta); o >= at {
					t.records = append(t.records, record{o, bytes.Clone(r.Value)})
				}
				return nil
			})
			if err != nil {
				return at, err
			}
		}
		at = max(at, v.LastOffset()+1)
	}
	return at, nil
}

// topics names all topics but the internal ones.
func topics(c *rawclient.Client) (map[string]int, error) {
	r := kmsg.NewPtrMetadataRequest()
	r.Version, r.Topics = 9, nil
	resp, err := c.Call(r)
	if err != nil {
		return nil, err
	}
	all := map[string]int{}
	for _, t := range resp.(*kmsg.MetadataResponse).Topics {
		if err := judged(t.ErrorCode, "Metadata of %s", *t.Topic); err != nil {
			return nil, err
		}
		if !t.IsInternal {
			all[*t.Topic] = len(t.Partitions)
		}
	}
	return all, nil
}
