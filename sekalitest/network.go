package sekalitest

import (
	"context"
	"net"
	"syscall"

	"sekali/internal/base/memconn"
)

// network has a broker's ports in memory. The nil network is the machine's. Ports are added only during Start.
type network struct{ ports []*inbox }

// The addresses in memory lead nowhere on a real network, so a client that lacks the dialer reaches nobody. That of
// HTTP needs a loopback host, since the broker rejects other names.
const (
	memoryKafkaAddr = "node%d.use-sekalitest-dialcontext.invalid:9092"
	memoryHTTPAddr  = "127.0.0.1:0"
)

// listen opens a port: in memory under that address, and otherwise a free one.
func (n *network) listen(addr string) (net.Listener, error) {
	if n == nil {
		return net.Listen("tcp", "127.0.0.1:0")
	}

	port := newInbox(memconn.Addr(addr))
	n.ports = append(n.ports, port)
	return port, nil
}

func (n *network) dial(ctx context.Context, addr string) (net.Conn, error) {
	for _, port := range n.ports {
		if port.addr.String() != addr {
			continue
		}

		client, server := memconn.Pipe("127.0.0.1:0", memconn.Addr(addr))
		select {
		case port.conns <- server:
			return client, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-port.closed:
		}
	}
	return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: memconn.Addr(addr), Err: syscall.ECONNREFUSED}
}

// DialContext connects to one of [Broker.Addrs], or to the host of [Broker.URL]. Under testing/synctest every client
// needs it, as in kgo.Dialer(b.DialContext) or an http.Transport. Elsewhere it is that of a [net.Dialer].
func (b *Broker) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	if b.memory == nil {
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	return b.memory.dial(ctx, addr)
}
