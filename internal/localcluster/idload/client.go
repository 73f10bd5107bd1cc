package idload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/testkit/rawclient"
)

const (
	// version is that of Metadata, Produce and Fetch: the last in which the latter two name a topic.
	version = 12

	retryAfter = 20 * time.Millisecond
)

// Topic is one with the scope topic, or on a single node, so that one node leads all its partitions.
type Topic struct {
	Addrs      []string // of the nodes
	Name       string
	Partitions int32
}

// Client follows the leader of a topic, with one request at a time. It belongs to one goroutine.
type Client struct {
	Topic
	conn *rawclient.Client // nil until a leader is found
}

// Close drops the connection. The next request opens another.
func (c *Client) Close() {
	if c.conn != nil {
		_ = c.conn.Close() // every request has had its response, or has failed
		c.conn = nil
	}
}

// Call sends a request to the leader once.
func (c *Client) Call(req kmsg.Request) (kmsg.Response, error) {
	if c.conn == nil {
		addr, err := c.leader()
		if err != nil {
			return nil, err
		}
		c.conn, err = rawclient.Dial(addr)
		if err != nil {
			return nil, err
		}
	}
	return c.conn.Call(req)
}

// leader asks a random node, so that a caller who tries again gets past one that is down.
func (c *Client) leader() (addr string, err error) {
	conn, err := rawclient.Dial(c.Addrs[rand.IntN(len(c.Addrs))])
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()

	resp, err := conn.Call(&kmsg.MetadataRequest{Version: version, Topics: []kmsg.MetadataRequestTopic{{Topic: &c.Name}}})
	if err != nil {
		return "", err
	}

	m := resp.(*kmsg.MetadataResponse)
	partitions := m.Topics[0].Partitions
	for _, b := range m.Brokers {
		if len(partitions) > 0 && b.NodeID == partitions[0].Leader {
			return net.JoinHostPort(b.Host, fmt.Sprint(b.Port)), nil
		}
	}
	return "", kerr.LeaderNotAvailable
}

// Produce sends a Produce request of one partition once. A rejection wraps its kerr.Error.
func (c *Client) Produce(req *kmsg.ProduceRequest) error {
	resp, err := c.Call(req)
	if err != nil {
		return err
	}

	p := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	err = kerr.ErrorForCode(p.ErrorCode)
	if err != nil && p.ErrorMessage != nil {
		return fmt.Errorf("%s: %w", *p.ErrorMessage, err)
	}
	return err
}

// Try sends the ids once.
func (c *Client) Try(partition int32, s Span) error {
	return c.Produce(rawclient.Produce(version, c.Name, partition, s.Build(0, -1, -1, -1)))
}

// Write sends the ids until they are acknowledged.
func (c *Client) Write(ctx context.Context, partition int32, s Span) error {
	if err := c.Retry(ctx, func() error { return c.Try(partition, s) }); err != nil {
		return fmt.Errorf("write %+v to %s-%d: %w", s, c.Name, partition, err)
	}
	return nil
}

// Retry repeats try, each time on a new connection, until it succeeds, ctx ends, or the daemon rejects it for good.
func (c *Client) Retry(ctx context.Context, try func() error) error {
	for {
		err := try()
		rejection, rejected := errors.AsType[*kerr.Error](err)
		if err == nil || rejected && !rejection.Retriable {
			return err
		}

		c.Close()
		select {
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), err)
		case <-time.After(retryAfter):
		}
	}
}
