// Package target is a mirror's client of the cluster that it writes. Any goroutine may call it. A call makes one
// attempt, and its results are in the order of its input; the caller repeats what is Retriable.
package target

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/feature"
	"sekali/internal/front/fronttag"
	"sekali/internal/mirror/owner"
)

const (
	// JournalPrefix begins the name of every journal topic.
	JournalPrefix = owner.JournalPrefix

	// timeoutMs is how long the target waits for its replicas before it returns a retriable error.
	timeoutMs = 10_000
	// frameBytesMax leaves the limit on the size of a batch to the target.
	frameBytesMax = 1 << 30
)

// Owner is one generation of a mirror. The zero value stands for an ordinary topic.
type Owner = owner.Owner

// Partition names a partition.
type Partition = struct {
	Topic     string
	Partition int32
}

// Position is an offset in a partition.
type Position struct {
	Partition
	Offset int64
}

// JournalTopic returns the name of a mirror's journal.
func JournalTopic(name string) string { return JournalPrefix + name }

// CheckName rejects a name that a mirror cannot have.
func CheckName(name string) error {
	if name == owner.OfKept.Name || name == owner.Discarding {
		return fmt.Errorf("the name %s is reserved", name)
	}
	return owner.CheckName(name)
}

// Client reads the target.
type Client struct {
	// Flags name the target in an advised command, each after a space. Set them before the first call.
	Flags string
	// GaveUp is when a reader of a journal last took an entry for lost after a wait. A command has several readers,
	// which should not each wait again.
	GaveUp atomic.Pointer[time.Time]

	kafka *kgo.Client

	refresh sync.Mutex             // one request for routes at a time
	routes  atomic.Pointer[routes] // nil: to be read again
}

// New returns a client that connects on first use.
func New(opts ...kgo.Opt) (*Client, error) {
	kafka, err := kgo.NewClient(append(slices.Clone(opts), kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.BrokerMaxReadBytes(frameBytesMax), kgo.BrokerMaxWriteBytes(frameBytesMax), kgo.DisableClientMetrics())...)
	if err != nil {
		return nil, err
	}
	return &Client{kafka: kafka}, nil
}

// Close closes the connections.
func (c *Client) Close() { c.kafka.Close() }

// Kafka returns the underlying client, for requests that change nothing.
func (c *Client) Kafka() *kgo.Client { return c.kafka }

// Check returns the target's cluster id, or ErrUnsupported if it cannot take a mirror.
func (c *Client) Check(ctx context.Context) (clusterID string, err error) {
	resp, err := c.metadata(ctx, []kmsg.MetadataRequestTopic{})
	if err != nil || resp.ClusterID == nil {
		return "", err
	}
	return *resp.ClusterID, nil
}

// Topic is a topic of the target.
type Topic struct {
	ID         [16]byte
	Partitions int32
	Owner      Owner
}

// Topics returns all topics that the caller may describe, with every change that was made before the call. It
// fails with ErrUnsupported if they show a feature level below feature.Oldest.
func (c *Client) Topics(ctx context.Context) (map[string]Topic, error) {
	resp, err := c.metadata(ctx, nil)
	if err != nil {
		return nil, err
	}

	topics := make(map[string]Topic, len(resp.Topics))
	for i := range resp.Topics {
		t := &resp.Topics[i]
		if t.Topic == nil || len(t.Partitions) == 0 {
			return nil, errors.Join(errIncomplete, kerr.ErrorForCode(t.ErrorCode))
		}
		if _, tagged := fronttag.TopicOf(&t.UnknownTags); tagged && fronttag.LevelOf(&t.UnknownTags) < feature.Oldest {
			return nil, errTooOld
		}

		text, _ := fronttag.OwnerOf(&t.UnknownTags)
		by, _ := owner.Parse(text)
		topics[*t.Topic] = Topic{t.TopicID, int32(len(t.Partitions)), by}
	}

	c.routes.Store(routesOf(resp))
	return topics, nil
}

func (c *Client) metadata(ctx context.Context, topics []kmsg.MetadataRequestTopic) (*kmsg.MetadataResponse, error) {
	req := &kmsg.MetadataRequest{Topics: topics}
	fronttag.Mark(&req.UnknownTags)
	fronttag.AttachOwner(&req.UnknownTags, "")
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}

	a, ok := fronttag.AdmissionOf(&resp.UnknownTags)
	if !ok {
		return nil, errTooOld
	}
	return resp, errorOf(a.Code, &a.Message)
}

// Obstruction returns what would hold up the writes of a mirror's takeover.
func (c *Client) Obstruction(ctx context.Context, mirror string) (fronttag.Obstruction, error) {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	fronttag.AttachOwner(&req.UnknownTags, "")
	fronttag.AttachTakeover(&req.UnknownTags, mirror)

	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return fronttag.Obstruction{}, err
	}
	o, _ := fronttag.ObstructionOf(&resp.UnknownTags)
	return o, nil
}
