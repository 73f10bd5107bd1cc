package broker

import (
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
	"sekali/internal/testkit/rawclient"
)

// TestASlowLinkCarriesALargeBatch passes about 10 KiB a second, which takes longer than the fixed limits allow.
func TestASlowLinkCarriesALargeBatch(t *testing.T) {
	t.Parallel()
	const piece = 32 << 10
	sim, log := clock.NewSim(rawclient.Time), new(transcript)
	n := start(t, func(c *Config) { c.Clock, c.Log = sim, slog.New(slog.NewTextHandler(log, nil)) })
	c := n.dial()
	_, err := c.CreateTopic("t", 1, nil)
	frontWant(t, "create", err, nil)
	peer := n.open()[0]
	// Small buffers keep the two ends in step.
	for _, end := range []net.Conn{c.Conn, peer.raw} {
		frontWant(t, "buffer", end.(*net.TCPConn).SetWriteBuffer(piece), nil)
		frontWant(t, "buffer", end.(*net.TCPConn).SetReadBuffer(2*piece), nil)
	}
	produce := rawclient.Produce(9, "t", 0, rawclient.Batch(0, -1, -1, -1, 1, 1_000_000))
	for b := range slices.Chunk(c.Next(produce), piece) {
		sim.Advance(3 * time.Second)
		frontWant(t, "send", c.SendRaw(b), nil)
	}
	storedAt(t, receive[*kmsg.ProduceResponse](t, c, produce).Topics[0].Partitions[0], 0)

	fetch := func() (size int32) {
		frontWant(t, "send", c.Send(rawclient.Fetch(12, "t", 0, 0)), nil)
		frontWant(t, "size", binary.Read(c.Conn, binary.BigEndian, &size), nil)
		return size
	}
	for b := range slices.Chunk(make([]byte, fetch()), piece) {
		sim.Advance(3 * time.Second)
		_, err := io.ReadFull(c.Conn, b)
		frontWant(t, "read", err, nil)
	}
	fetch()
	eventually(t, "a reader that has stopped is cut off", func() bool {
		sim.Advance(10 * time.Second)
		return log.has("limit=sekali.write.timeout.ms")
	})
}
