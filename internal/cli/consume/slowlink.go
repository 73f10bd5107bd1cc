package consume

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/clock"
)

// patientDialer returns options that connect as cl does, through a patientConn.
func patientDialer(cl *kgo.Client) []kgo.Opt {
	dial := cl.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error)) // with TLS, if cl has it
	return []kgo.Opt{kgo.DialTLSConfig(nil),
		kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			nc, err := dial(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return &patientConn{Conn: nc, clk: clock.Real()}, nil
		})}
}

// patientConn moves its read deadline on whenever bytes arrive. The client sets one deadline for a whole response, and
// would ask for ever for a Fetch that a slow link cannot carry in that time.
type patientConn struct {
	net.Conn
	clk clock.Clock

	mu       sync.Mutex
	deadline time.Time     // as it was set; zero: it does not move
	set      time.Duration // when
}

func (c *patientConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && !c.deadline.IsZero() {
		err = c.Conn.SetReadDeadline(c.deadline.Add(c.clk.Mono() - c.set))
	}
	return n, err
}

func (c *patientConn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline, c.set = t, c.clk.Mono()
	return c.Conn.SetReadDeadline(t)
}

// SetDeadline is how the client interrupts a read, so that deadline stays.
func (c *patientConn) SetDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = time.Time{}
	return c.Conn.SetDeadline(t)
}
