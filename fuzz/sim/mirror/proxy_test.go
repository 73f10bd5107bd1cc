package mirror

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/target"
)

// proxy may change each response of the broker at an address.
type proxy func(addr string, resp kmsg.Response)

func (p proxy) options(s *site) []kgo.Opt {
	return append(s.options(nil), kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return &proxiedConn{Conn: c, addr: addr, proxy: p}, nil
	}))
}

func (p proxy) source(s *site) *source.Client {
	c, err := source.New(p.options(s)...)
	must(s.t, err)
	s.t.Cleanup(c.Close)
	return c
}

func (p proxy) target(s *site) *target.Client {
	c, err := target.New(p.options(s)...)
	must(s.t, err)
	s.t.Cleanup(c.Close)
	return c
}

type proxiedConn struct {
	net.Conn
	addr     string
	proxy    proxy
	expected sync.Map // responses by correlation id
	unread   bytes.Buffer
}

// Write gets one whole request from the Kafka client.
func (c *proxiedConn) Write(frame []byte) (int, error) {
	resp := kmsg.ResponseForKey(int16(binary.BigEndian.Uint16(frame[4:])))
	resp.SetVersion(int16(binary.BigEndian.Uint16(frame[6:])))
	c.expected.Store(string(frame[8:12]), resp)
	return c.Conn.Write(frame)
}

func (c *proxiedConn) Read(b []byte) (int, error) {
	if c.unread.Len() == 0 {
		var size uint32
		if err := binary.Read(c.Conn, binary.BigEndian, &size); err != nil {
			return 0, err
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(c.Conn, frame); err != nil {
			return 0, err
		}
		expected, _ := c.expected.LoadAndDelete(string(frame[:4]))
		if resp := expected.(kmsg.Response); resp.Key() != kmsg.ApiVersions.Int16() {
			header := 4
			if resp.IsFlexible() {
				header++
			}
			if err := resp.ReadFrom(frame[header:]); err != nil {
				return 0, err
			}
			c.proxy(c.addr, resp)
			frame = resp.AppendTo(slices.Clone(frame[:header]))
		}
		c.unread.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
	}
	return c.unread.Read(b)
}

// onFetch returns a proxy that replaces each fetched batch of a topic. An error code ends the partition's batches, and
// is returned if there are none.
func (s *site) onFetch(topic string, replace func(addr string, v batch.View) ([]byte, int16)) proxy {
	topics, err := s.c.Topics(s.t.Context())
	must(s.t, err)
	return func(addr string, resp kmsg.Response) {
		fetched, ok := resp.(*kmsg.FetchResponse)
		for i := 0; ok && i < len(fetched.Topics); i++ {
			if fetched.Topics[i].TopicID != topics[topic].ID {
				continue
			}
			p, all := &fetched.Topics[i].Partitions[0], []byte{}
			for v, rest, err := batch.Next(p.RecordBatches); err == nil; v, rest, err = batch.Next(rest) {
				shown, code := replace(addr, v)
				if code != 0 && len(all) == 0 {
					p.ErrorCode = code
				}
				if all = append(all, shown...); code != 0 {
					break
				}
			}
			p.RecordBatches = all
		}
	}
}
