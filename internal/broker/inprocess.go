package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/base/memconn"
	"sekali/internal/broker/api"
	"sekali/internal/front"
)

var errNotServing = errors.New("broker: the node does not serve yet")

// openInProcess lets connections in memory in, once the node is assembled.
func (s *Server) openInProcess() {
	l := &listener{cfg: Listener{Name: api.InProcessName}, inProcess: true, port: api.InProcessPort,
		host: fmt.Sprintf(api.InProcessHost, s.nodeID)}
	s.front = front.New(front.Local{Node: s.nodeID, Addr: fmt.Sprintf("%s:%d", l.host, l.port), Clock: s.clk,
		Dial: s.dialAs, Direct: newDirect(s).topic, QuotaVersion: s.limiter.Version,
		Unfit: func() error { return diskHangs(s) }})

	s.mu.Lock()
	defer s.mu.Unlock()
	s.inProcess = l
}

// Front is the node's own client, which Shutdown closes.
func (s *Server) Front() *front.Client { return s.front }

// askNode is api.AskNode.
func (s *Server) askNode(ctx context.Context, node int32, req kmsg.Request) (kmsg.Response, error) {
	return s.front.As(front.Owner).RequestAt(ctx, node, req)
}

// dialAs connects the node's own client to the node that addr names: to another one through the link between the nodes,
// and to this one in memory.
func (s *Server) dialAs(addr string, as front.Identity) (net.Conn, error) {
	select {
	case <-s.stopped:
		return nil, front.ErrClosed
	default:
	}

	var node int32
	if _, err := fmt.Sscanf(addr, api.InProcessHost, &node); err == nil && node != s.nodeID && s.clustered {
		caller, err := json.Marshal(tunneledCaller{[]byte(as.Principal), as.Host, as.Listener, as.Mechanism,
			as.Owner, as.Reserved})
		if err != nil {
			return nil, err
		}
		return s.core.DialNode(node, string(caller))
	}

	theirs, ours := memconn.Pipe("in-process:0", memconn.Addr(addr))
	if err := s.admitInProcess(ours, as); err != nil {
		return nil, err
	}
	return theirs, nil
}

// tunneledCaller is a front.Identity between nodes. The principal travels as bytes: it need not be UTF-8.
type tunneledCaller struct {
	Principal                 []byte
	Host, Listener, Mechanism string
	Owner, Reserved           bool
}

// tunneled serves a connection that another node makes on a caller's behalf.
func (s *Server) tunneled(nc net.Conn, caller string) {
	var c tunneledCaller
	err := json.Unmarshal([]byte(caller), &c)
	if err == nil {
		err = s.admitInProcess(nc, front.Identity{Principal: string(c.Principal), Host: c.Host, Listener: c.Listener,
			Mechanism: c.Mechanism, Owner: c.Owner, Reserved: c.Reserved})
	}
	if err != nil {
		s.hangUp(nc)
	}
}

// admitInProcess starts a connection that has its identity. It takes no descriptor and counts against no limit of
// connections: whoever makes it has admitted the caller.
func (s *Server) admitInProcess(nc net.Conn, as front.Identity) error {
	who := auth.Principal{Name: cmp.Or(as.Principal, auth.Anonymous), Host: as.Host}
	if as.Owner {
		who = auth.Principal{Name: api.OwnerPrincipal, Host: api.OwnerHost}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.stopping:
		return front.ErrClosed
	case s.inProcess == nil:
		return errNotServing
	}

	c := newConn(s, s.inProcess, nc, who.Host)
	c.remote = net.JoinHostPort(who.Host, "0")
	c.reserved, c.httpListener = as.Reserved, as.Listener
	c.ident.Store(&identity{Principal: who, mechanism: as.Mechanism})
	s.conns[c] = struct{}{}
	s.metrics.ConnOpened()

	s.goroutines.Go(c.read)
	s.goroutines.Go(c.write)
	return nil
}
