package gate

import (
	"crypto/tls"
	"net"
	"sync"

	"sekali/internal/base/stall"
)

// writePiece is how many bytes a client must take within the timeout where its progress cannot be measured.
const writePiece = 256 << 10

// acceptor applies the connection limits before a byte is read.
type acceptor struct {
	net.Listener
	cfg  *Config
	name string
	tls  *tls.Config
}

func (a acceptor) Accept() (net.Conn, error) {
	for {
		nc, err := a.Listener.Accept()
		if err != nil {
			return nil, err
		}

		leave, ok := a.cfg.Admit(a.name, withoutPort(nc.RemoteAddr().String()))
		if !ok {
			_ = nc.Close() // nothing was written
			continue
		}

		nc = &conn{Conn: nc, cfg: a.cfg, leave: sync.OnceFunc(leave)}
		if a.tls != nil {
			nc = tls.Server(nc, a.tls)
		}
		return nc, nil
	}
}

// conn closes itself when a write stalls. A deadline for the whole response would end long polls and streams.
type conn struct {
	net.Conn
	cfg   *Config
	leave func()
}

func (c *conn) Write(b []byte) (n int, err error) {
	timer := stall.NewTimer(c.cfg.Clock, c.Conn, func() {
		c.cfg.Warn("peer too slow, connection closed", "remote", c.RemoteAddr().String(), "limit", "sekali.http.timeout.ms")
		_ = c.Close()
	})
	defer timer.Stop()

	for n < len(b) && err == nil {
		timer.Reset(c.cfg.Timeout)
		var k int
		k, err = c.Conn.Write(b[n:min(len(b), n+writePiece)])
		n += k
	}
	return n, err
}

func (c *conn) Close() error {
	c.leave()
	return c.Conn.Close()
}

// CloseWrite lets net/http deliver a rejection to a client that is still sending.
func (c *conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

func withoutPort(addr string) string {
	if host, _, err := net.SplitHostPort(addr); err == nil {
		return host
	}
	return addr
}
