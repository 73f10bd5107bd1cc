package mirror

import (
	"bytes"
	"context"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/mirror"
	"sekali/internal/mirror/source"
	"sekali/internal/testkit"
	"sekali/sekalitest"
)

// hangingConn gives no response to a chosen request. Neither a timeout nor the broker's death ends the wait for it:
// only a deadline that has passed already, which is how the Kafka client cancels a request.
type hangingConn struct {
	net.Conn
	hangs     func(frame []byte) bool
	hung      atomic.Bool
	abandoned chan struct{}
}

func (c *hangingConn) Write(frame []byte) (int, error) {
	if c.hangs(frame) {
		c.hung.Store(true)
	}
	return c.Conn.Write(frame)
}

func (c *hangingConn) Read(b []byte) (int, error) {
	if c.hung.Load() {
		<-c.abandoned
		return 0, os.ErrDeadlineExceeded
	}
	return c.Conn.Read(b)
}

func (c *hangingConn) SetReadDeadline(at time.Time) error {
	if !at.IsZero() && time.Until(at) <= 0 {
		select {
		case c.abandoned <- struct{}{}:
		default:
		}
	}
	return c.Conn.SetReadDeadline(at)
}

func TestHungSourceLeader(t *testing.T) {
	t.Parallel()
	p := &pair{t, newSite(t, sekalitest.Nodes(3), sekalitest.Topic("a", 1)), newSite(t)}
	p.from.transact("1", "a")
	p.copyAll(mirror.Options{})
	md, err := p.from.asSource(t, nil).Metadata(t.Context())
	must(t, err)
	a := md.Topics["a"]
	var hung atomic.Bool
	hangs := func(frame []byte) bool { return bytes.Contains(frame, a.ID[:]) && hung.CompareAndSwap(false, true) }
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, addr)
		return &hangingConn{Conn: c, hangs: hangs, abandoned: make(chan struct{}, 1)}, err
	}
	src, err := source.New(append(p.from.options(nil), kgo.Dialer(dial))...)
	must(t, err)
	t.Cleanup(src.Close)
	p.run(mirror.Options{Source: src})
	testkit.Eventually(t, "a fetch that hangs", hung.Load)
	p.from.transact("2", "a")
	p.from.Kill(int(a.Partitions[0].Node))
	p.catchUp()
	p.promote()
	p.to.wantValues("M8", "a", "1", "2")
}
