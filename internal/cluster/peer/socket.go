package peer

import (
	"bufio"
	"net"
	"sync"
	"sync/atomic"
)

// socket lies below TLS, which reads and writes one record of 16 KiB at a time. It gathers those into few system
// calls, and notes whether bytes arrive.
type socket struct {
	net.Conn
	in      *bufio.Reader // nil: unbuffered
	waiting atomic.Bool   // inside Read
	heard   atomic.Bool   // bytes have arrived since the last call of silent

	mu      sync.Mutex
	corked  bool // writes wait for flush
	out     []byte
	flushed []byte // what out was at the latest flush; it belongs to the caller of flush
}

func (s *socket) Read(p []byte) (n int, err error) {
	s.waiting.Store(true)
	if s.in != nil {
		n, err = s.in.Read(p)
	} else {
		n, err = s.Conn.Read(p)
	}
	s.heard.Store(true)
	s.waiting.Store(false)
	return n, err
}

// silent reports whether a Read has waited in vain since the last call. A reader that is busy proves no silence.
func (s *socket) silent() bool { return !s.heard.Swap(false) && s.waiting.Load() }

func (s *socket) Write(p []byte) (int, error) {
	s.mu.Lock()
	if !s.corked {
		s.mu.Unlock()
		return s.Conn.Write(p)
	}
	s.out = append(s.out, p...)
	s.mu.Unlock()
	return len(p), nil
}

func (s *socket) cork() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.corked = true
}

// flush writes what was gathered. One goroutine calls it.
func (s *socket) flush() error {
	s.mu.Lock()
	s.out, s.flushed = s.flushed[:0], s.out
	s.mu.Unlock()

	if len(s.flushed) == 0 {
		return nil
	}
	_, err := s.Conn.Write(s.flushed)
	return err
}

// abort closes with a reset, so that the system does not go on sending what is left.
func (s *socket) abort() {
	if tcp, ok := s.Conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	_ = s.Close()
}
