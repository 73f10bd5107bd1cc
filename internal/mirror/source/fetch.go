package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/mirror/cut"
)

const (
	responseMax = 1 << 30 // a response holds its first batch whatever the size
	idleMax     = 15 * time.Minute
	readTimeout = 30 * time.Second // for a whole response, beyond its wait
)

const readUncommitted = 0 // an isolation level

// ErrReconnected means that a connection to the broker was closed since the last Fetch. The broker may have come back
// with another history, so the partitions must be verified.
var ErrReconnected = errors.New("the connection to the source was opened again")

// Fetcher reads batches over connections of its own. Calls must not overlap.
type Fetcher struct {
	client *Client
	kafka  *kgo.Client
	closed disconnects
	failed bool // the broker may have a new address

	turn   int64
	served map[cut.Partition]int64 // the turn in which a partition last returned batches
}

// disconnects is the set of brokers to which a connection was closed.
type disconnects struct{ sync.Map }

// OnBrokerDisconnect is a hook of the Kafka client.
func (d *disconnects) OnBrokerDisconnect(b kgo.BrokerMetadata, _ net.Conn) { d.Store(b.NodeID, true) }

// Want is a partition and the next offset to read from it.
type Want struct {
	cut.Partition
	Offset int64
}

// Limits bounds a Fetch. The first batch is returned even if it is larger.
type Limits struct {
	Wait                  time.Duration // if no partition has new batches
	Bytes, PartitionBytes int32
}

// Fetched is what one partition returned. With Err it has no batches.
type Fetched struct {
	cut.Partition
	// Batches are whole, of magic 2, and match their checksums. The first may begin below the wanted offset. They belong
	// to the caller, and share their memory with the rest of the response.
	Batches    []byte
	Last       batch.View // the last of them, or nil
	Next       int64      // the offset to want next
	Start, End int64      // log start and high watermark
	Gaps       bool       // offsets or a marker are missing
	Thinned    bool       // records are missing from a batch
	Converted  int        // how many had magic 0 or 1
	Err        error
}

// NewFetcher returns a Fetcher, which the caller closes.
func (c *Client) NewFetcher() (*Fetcher, error) {
	f := &Fetcher{client: c, served: map[cut.Partition]int64{}}
	var err error
	f.kafka, err = kgo.NewClient(append(slices.Clone(c.opts), kgo.DisableClientMetrics(), kgo.WithHooks(&f.closed),
		kgo.BrokerMaxReadBytes(responseMax), kgo.ConnIdleTimeout(idleMax), kgo.RequestTimeoutOverhead(readTimeout))...)
	if err != nil {
		return nil, err
	}
	return f, nil
}

// Close closes the connections.
func (f *Fetcher) Close() { f.kafka.Close() }

// Broker returns one broker, for requests that only read.
func (f *Fetcher) Broker(node int32) kmsg.Requestor { return reader{f.kafka.Broker(int(node))} }

// Fetch reads uncommitted batches from one leader, and returns a result for each want, in their order. Partitions take
// turns when the limits bind. An offset out of range is an error, and is never reset.
func (f *Fetcher) Fetch(ctx context.Context, m *Metadata, node int32, wants []Want, lim Limits) ([]Fetched, error) {
	got, err := f.fetch(ctx, m, node, wants, lim)
	if _, closed := f.closed.LoadAndDelete(node); closed && err == nil {
		return nil, ErrReconnected
	}
	if err != nil {
		return nil, fmt.Errorf("source broker %d: %w", node, err)
	}
	return got, nil
}

// fetch returns a result for each want, in their order. Unlike Fetch, it does not check for a reconnect.
func (f *Fetcher) fetch(ctx context.Context, m *Metadata, node int32, wants []Want, lim Limits) ([]Fetched, error) {
	req, names := f.fetchRequest(m, wants, lim, readUncommitted)
	resp, err := f.sendFetch(ctx, node, req)
	if err != nil {
		return nil, err
	}

	parts := make(map[cut.Partition]*kmsg.FetchResponseTopicPartition, len(wants))
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			parts[cut.Partition{Topic: cmp.Or(t.Topic, names[t.TopicID]), Index: p.Partition}] = p
		}
	}

	f.turn++
	all := make([]Fetched, len(wants))
	for i, w := range wants {
		got := &all[i]
		got.Partition, got.Next = w.Partition, w.Offset
		got.Err = errOmitted
		if p := parts[w.Partition]; p != nil {
			got.Start, got.End = p.LogStartOffset, p.HighWatermark
			if p.ErrorCode == 0 && w.Offset < got.Start { // sekali lets readers of its internal topics skip to the start
				p.ErrorCode = kerr.OffsetOutOfRange.Code
			}
			got.Err = topicError(w.Topic, p.ErrorCode)
			if got.Err == nil {
				got.Err = got.take(p.RecordBatches)
			}
		}

		got.Err = about(w.Partition, got.Err)
		if got.Last != nil || got.Err != nil {
			f.served[w.Partition] = f.turn
		}
		got.End = max(got.End, got.Next)
	}
	return all, nil
}

// sendFetch repeats a Fetch until no quota empties the response.
func (f *Fetcher) sendFetch(ctx context.Context, node int32, req kmsg.Request) (*kmsg.FetchResponse, error) {
	raw, err := f.send(ctx, node, req)
	for err == nil && throttled(raw.(*kmsg.FetchResponse)) {
		raw, err = f.send(ctx, node, req) // the Kafka client waits out the quota first
	}
	if err != nil {
		return nil, err
	}

	resp := raw.(*kmsg.FetchResponse)
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}

// throttled reports whether a quota emptied a response, which must not pass for the end of the partitions.
func throttled(resp *kmsg.FetchResponse) bool {
	return resp.ErrorCode == 0 && resp.ThrottleMillis > 0 && len(resp.Topics) == 0
}

func (f *Fetcher) fetchRequest(
	m *Metadata, wants []Want, lim Limits, isolation int8,
) (kmsg.Request, map[[16]byte]string) {
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis = int32(lim.Wait.Milliseconds())
	req.MinBytes, req.MaxBytes = 1, lim.Bytes
	req.IsolationLevel = isolation

	// The broker fills its response in the order of the request, so those that were served longest ago come first.
	wants = slices.Clone(wants)
	slices.SortFunc(wants, func(a, b Want) int {
		return cmp.Or(cmp.Compare(f.served[a.Partition], f.served[b.Partition]), a.Compare(b.Partition))
	})

	names := map[[16]byte]string{}
	for i, w := range wants {
		if i == 0 || wants[i-1].Topic != w.Topic {
			id := m.Topics[w.Topic].ID
			names[id] = w.Topic
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: w.Topic, TopicID: id})
		}
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset = w.Index, w.Offset
		p.PartitionMaxBytes = lim.PartitionBytes
		p.CurrentLeaderEpoch = m.Leader(w.Partition).Epoch
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}

	if _, unidentified := names[[16]byte{}]; unidentified {
		return fetchByName{req}, names
	}
	return req, names
}

// fetchByName is a Fetch for a cluster whose topics have no ids.
type fetchByName struct{ *kmsg.FetchRequest }

// MaxVersion is the last version with topic names.
func (fetchByName) MaxVersion() int16 { return 12 }

func (f *Fetcher) send(ctx context.Context, node int32, req kmsg.Request) (kmsg.Response, error) {
	if node < 0 {
		return nil, kerr.LeaderNotAvailable
	}

	// After a failure, reading any metadata tells the client the broker's present address.
	if f.failed {
		if _, err := readMetadata(ctx, f.kafka, []string{cut.StateTopic}); err != nil {
			return nil, err
		}
	}

	resp, err := f.kafka.Broker(int(node)).Request(ctx, req)
	f.failed = err != nil
	return resp, err
}
