package mirror

import (
	"context"
	"encoding/binary"
	"net"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// hook sees each request of a client before it is sent. It may wait, and false breaks the connection instead.
type hook func(key kmsg.Key, frame []byte) bool

func (h hook) dialer() kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil || h == nil {
			return c, err
		}
		return hookedConn{c, h}, nil
	})
}

type hookedConn struct {
	net.Conn
	hook hook
}

// Write gets one whole request from the Kafka client.
func (c hookedConn) Write(frame []byte) (int, error) {
	if !c.hook(kmsg.Key(binary.BigEndian.Uint16(frame[4:])), frame) {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(frame)
}

func isWrite(key kmsg.Key) bool {
	return slices.Contains([]kmsg.Key{
		kmsg.Produce, kmsg.CreateTopics, kmsg.CreatePartitions, kmsg.DeleteRecords, kmsg.OffsetCommit,
		kmsg.IncrementalAlterConfigs, kmsg.AlterShareGroupOffsets, kmsg.EndTxn, kmsg.TxnOffsetCommit,
	}, key)
}

// dieAfter lets a number of writes pass, and calls die in place of all later ones.
func dieAfter(writes int, die func()) hook {
	var mu sync.Mutex
	return func(key kmsg.Key, _ []byte) bool {
		mu.Lock()
		defer mu.Unlock()
		if isWrite(key) {
			writes--
		}
		if writes < 0 {
			die()
		}
		return writes >= 0
	}
}
