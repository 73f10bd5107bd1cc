// Package source is the mirror's client of the cluster that it follows: Apache Kafka 3 or later, or sekali. It only
// reads. Requests to leaders are sent once, and name the leader epoch of the metadata that the caller passes, so the
// caller sees every change of a leader and decides when to try again.
package source

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/mirror/cut"
)

// requestTimeout bounds the wait for a broker's response to a small request.
const requestTimeout = 10 * time.Second

// Client reads a source. Its methods may be called concurrently.
type Client struct {
	kafka *kgo.Client
	opts  []kgo.Opt
}

// New returns a client with the addresses and credentials of opts. It connects on first use.
func New(opts ...kgo.Opt) (*Client, error) {
	kafka, err := kgo.NewClient(append(slices.Clone(opts), kgo.DisableClientMetrics())...)
	if err != nil {
		return nil, err
	}
	return &Client{kafka: kafka, opts: slices.Clone(opts)}, nil
}

// Close closes the connections, except those of fetchers.
func (c *Client) Close() { c.kafka.Close() }

// Request sends a request to the brokers that serve it. It rejects every request that could change the source.
func (c *Client) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return reader{c.kafka}.Request(ctx, req)
}

type reader struct{ from kmsg.Requestor }

// Request rejects every request that could change the source.
func (r reader) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if !readOnly(req) {
		return nil, fmt.Errorf("%s could change the source, which is only read", kmsg.NameForKey(req.Key()))
	}
	resp, err := r.from.Request(ctx, req)
	if err != nil {
		err = fmt.Errorf("the source: %w", err)
	}
	return resp, err
}

func readOnly(req kmsg.Request) bool {
	switch r := req.(type) {
	case *kmsg.MetadataRequest:
		return !r.AllowAutoTopicCreation
	case *kmsg.ApiVersionsRequest, *kmsg.DescribeClusterRequest, *kmsg.DescribeConfigsRequest,
		*kmsg.DescribeACLsRequest, *kmsg.DescribeProducersRequest, *kmsg.ListOffsetsRequest,
		*kmsg.ListGroupsRequest, *kmsg.ListTransactionsRequest, *kmsg.ListConfigResourcesRequest:
		return true
	}
	return false // that includes requests to a coordinator, since looking one up creates its topic
}

// RightError names a right that the mirror's user lacks on the source.
type RightError struct {
	Operation, Resource string
}

// Error names the right.
func (e *RightError) Error() string {
	return fmt.Sprintf("the mirror's user needs %s on %s of the source", e.Operation, e.Resource)
}

var errOmitted = errors.New("the broker left it out of its response")

func topicError(topic string, code int16) error {
	if code == kerr.TopicAuthorizationFailed.Code {
		return &RightError{Operation: "Read", Resource: "topic " + topic}
	}
	return kerr.ErrorForCode(code)
}

// about adds a partition's name to an error that is not nil.
func about(p cut.Partition, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("source partition %s: %w", p, err)
}
