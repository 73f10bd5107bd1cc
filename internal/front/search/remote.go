package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
	"sekali/internal/front/fronttag"
)

// Brokers sends requests on behalf of the user who searches, in the highest version that both sides know.
type Brokers interface {
	Request(context.Context, kmsg.Request) (kmsg.Response, error)
	RequestAt(ctx context.Context, node int32, req kmsg.Request) (kmsg.Response, error)
}

// Config is how a search reaches the brokers.
type Config struct {
	Brokers  Brokers
	Clock    clock.Clock
	Patience time.Duration // how long failed requests are repeated before their range counts as unread
	// Throttled returns how long a quota holds back the next Fetch. It is nil if Brokers waits by itself.
	Throttled func() time.Duration
}

const retryPause = 100 * time.Millisecond

var (
	errNoLeader = errors.New("it is offline or has no leader")
	errNoData   = errors.New("its leader returned nothing")
	errNoBucket = errors.New("its leader cannot reach the bucket")
)

// remoteTopic is a topic at its leaders.
type remoteTopic struct {
	Config
	name     string
	id       [16]byte
	leaders  map[int32]int32
	settings fronttag.Topic
	failed   bool            // an attempt has failed
	waited   time.Duration   // in failed attempts; shared, so that many offline partitions cost one wait
	silent   map[int32]error // nodes that did not respond; they are not asked again before a pause
}

func (t *remoteTopic) throttled() time.Duration {
	if t.Throttled == nil {
		return 0
	}
	return t.Throttled()
}

// retry repeats an attempt, with fresh leaders, while waiting may help.
func (t *remoteTopic) retry(ctx context.Context, attempt func() error) error {
	for ctx.Err() == nil {
		began := t.Clock.Mono()
		err := attempt()
		if err == nil {
			t.waited = max(t.waited-(t.Clock.Mono()-began), 0)
			return nil
		}

		t.failed = true
		_, bad := errors.AsType[*batchError](err)
		if bad || fatal(err) || errors.Is(err, kerr.OffsetOutOfRange) || errors.Is(err, kerr.KafkaStorageError) {
			return err
		}

		if gone := t.describe(ctx); fatal(gone) {
			return gone
		}
		t.waited = min(t.waited+t.Clock.Mono()-began+retryPause, t.Patience)
		if t.waited == t.Patience {
			return err
		}
		clock.SleepUnless(t.Clock, retryPause, ctx.Done())
		clear(t.silent)
	}
	return ctx.Err()
}

func codeError(code int16) error {
	if code == kerr.TopicAuthorizationFailed.Code {
		return ErrDenied
	}
	return kerr.ErrorForCode(code)
}

// describe reads the topic's id, leaders and settings. It returns ErrRecreated if the id is not the one that it knew.
func (t *remoteTopic) describe(ctx context.Context) error {
	const nameBytesMax = 249
	if t.name == "" || len(t.name) > nameBytesMax {
		return ErrNoTopic
	}

	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &t.name}}}
	fronttag.Mark(&req.UnknownTags)
	got, err := t.Brokers.Request(ctx, req)
	if err != nil {
		return err
	}

	topics := got.(*kmsg.MetadataResponse).Topics
	if len(topics) != 1 {
		return errNoData
	}
	m := &topics[0]
	switch err := codeError(m.ErrorCode); {
	case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.InvalidTopicException):
		return ErrNoTopic
	case err != nil || len(m.Partitions) == 0:
		return cmp.Or(err, errNoLeader)
	case t.id != [16]byte{} && t.id != m.TopicID:
		return ErrRecreated
	}

	t.id, t.leaders = m.TopicID, map[int32]int32{}
	t.settings, _ = fronttag.TopicOf(&m.UnknownTags)
	t.settings.IDHeader = cmp.Or(t.settings.IDHeader, "message-id")
	for _, p := range m.Partitions {
		t.leaders[p.Partition] = p.Leader
	}
	return nil
}

// ask sends a request to the leader of a partition.
func (t *remoteTopic) ask(ctx context.Context, partition int32, req kmsg.Request) (kmsg.Response, error) {
	node, ok := t.leaders[partition]
	if !ok || node < 0 {
		return nil, errNoLeader
	}
	if err := t.silent[node]; err != nil {
		return nil, err
	}

	resp, err := t.Brokers.RequestAt(ctx, node, req)
	if err != nil {
		t.silent[node] = fmt.Errorf("node %d did not respond: %w", node, err)
	}
	return resp, t.silent[node]
}

// question is what a ListOffsets request asks of each partition.
type question struct {
	time   int64
	stable bool
	id     string // a message id to look up
}

type listed struct {
	offset int64
	copies []int64 // of the id, in ascending order
	err    error
}

// offsets asks each leader once, and returns an entry for the partition of each span.
func (t *remoteTopic) offsets(ctx context.Context, spans []*span, q question) map[int32]listed {
	all, byLeader := map[int32]listed{}, map[int32][]kmsg.ListOffsetsRequestTopicPartition{}
	for _, s := range spans {
		p, node := kmsg.NewListOffsetsRequestTopicPartition(), t.leaders[s.partition]
		p.Partition, p.Timestamp = s.partition, q.time
		byLeader[node] = append(byLeader[node], p)
	}

	for _, parts := range byLeader {
		req := kmsg.NewPtrListOffsetsRequest()
		req.IsolationLevel = int8(bit(q.stable))
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: t.name, Partitions: parts}}
		if q.id != "" {
			fronttag.AttachID(&req.UnknownTags, q.id)
		}

		got, err := t.ask(ctx, parts[0].Partition, req)
		for _, p := range parts {
			all[p.Partition] = listed{err: cmp.Or(err, errNoData)}
		}
		if err != nil {
			continue
		}
		for _, topic := range got.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range topic.Partitions {
				copies, _ := fronttag.CopiesOf(&p.UnknownTags)
				all[p.Partition] = listed{p.Offset, copies, codeError(p.ErrorCode)}
			}
		}
	}
	return all
}

// intactUntil asks the leader how far a partition has no discarded records from an offset on; false: it does not tell.
func (t *remoteTopic) intactUntil(ctx context.Context, partition int32, from int64) (int64, bool) {
	p, req := kmsg.NewListOffsetsRequestTopicPartition(), kmsg.NewPtrListOffsetsRequest()
	p.Partition, p.Timestamp = partition, earliest
	fronttag.AttachIntact(&p.UnknownTags, from)
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: t.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}

	got, err := t.ask(ctx, partition, req)
	if err != nil {
		return 0, false
	}

	topics := got.(*kmsg.ListOffsetsResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return 0, false
	}
	return fronttag.IntactOf(&topics[0].Partitions[0].UnknownTags)
}

// fetch reads batches from the one that holds an offset on. It waits for quotas and downloads, but not for records.
func (t *remoteTopic) fetch(ctx context.Context, partition int32, offset int64, bytes int32,
	committed bool) (*kmsg.FetchResponseTopicPartition, error) {
	p, req := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
	p.Partition, p.FetchOffset = partition, offset
	p.PartitionMaxBytes = bytes
	req.ReplicaID, req.SessionEpoch = -1, -1
	req.MaxBytes = bytes
	req.IsolationLevel = int8(bit(committed))
	req.Topics = []kmsg.FetchRequestTopic{{Topic: t.name, TopicID: t.id, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	fronttag.Mark(&req.UnknownTags)

	for {
		if wait := t.throttled(); wait > 0 && !clock.SleepUnless(t.Clock, wait, ctx.Done()) {
			return nil, ctx.Err()
		}
		got, err := t.ask(ctx, partition, req)
		if err != nil {
			return nil, err
		}

		resp := got.(*kmsg.FetchResponse)
		if len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1 {
			part := &resp.Topics[0].Partitions[0]
			switch part.ErrorCode {
			case fronttag.BucketDown:
				return nil, errNoBucket
			case fronttag.Downloading:
				if !clock.SleepUnless(t.Clock, retryPause, ctx.Done()) {
					return nil, ctx.Err()
				}
				continue
			}
			return part, codeError(part.ErrorCode)
		}

		// A response that a quota has emptied is no error, and the request is sent again.
		if resp.ErrorCode != 0 || resp.ThrottleMillis == 0 {
			return nil, cmp.Or(codeError(resp.ErrorCode), errNoData)
		}
	}
}

// isOpen reports whether the leader confirms that a producer's open transaction includes an offset.
func (t *remoteTopic) isOpen(ctx context.Context, partition int32, pid, offset int64) bool {
	got, err := t.ask(ctx, partition, &kmsg.DescribeProducersRequest{
		Topics: []kmsg.DescribeProducersRequestTopic{{Topic: t.name, Partitions: []int32{partition}}}})
	if err != nil {
		return false
	}
	for _, topic := range got.(*kmsg.DescribeProducersResponse).Topics {
		for _, p := range topic.Partitions {
			for _, a := range p.ActiveProducers {
				if a.ProducerID == pid {
					return a.CurrentTxnStartOffset >= 0 && a.CurrentTxnStartOffset <= offset
				}
			}
		}
	}
	return false
}
