package vfs

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

func socketPair(t *testing.T) (near, far *net.TCPConn) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	defer func() { must(t, l.Close()) }()
	near, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	must(t, err)
	far, err = l.AcceptTCP()
	must(t, err)
	t.Cleanup(func() { _, _ = near.Close(), far.Close() })
	return near, far
}

// The send buffer is smaller than most writes, so that they are partial or have to wait.
func TestSmallIOKeepsEveryByte(t *testing.T) {
	near, far := socketPair(t)
	must(t, near.SetWriteBuffer(4<<10))
	want := make([]byte, 1<<20)
	for i := range want {
		want[i] = byte(rand.Uint32())
	}
	sizes := []int{1, 0, 100, smallIOMax - 1, smallIOMax, smallIOMax + 1, 5000}
	written := make(chan error, 1)
	go func() {
		w := SmallIO(near)
		var err error
		for i, rest := 0, want; len(rest) > 0 && err == nil; i++ {
			piece := rest[:min(len(rest), sizes[i%len(sizes)])]
			var n int
			if n, err = w.Write(piece); err == nil && n != len(piece) {
				err = io.ErrShortWrite
			}
			rest = rest[n:]
		}
		written <- errors.Join(err, near.CloseWrite())
	}()
	var got []byte
	r, buf := SmallIO(far), make([]byte, smallIOMax+1)
	for i := 0; ; i++ {
		n, err := r.Read(buf[:sizes[i%len(sizes)]])
		got = append(got, buf[:n]...)
		if errors.Is(err, io.EOF) {
			break
		}
		must(t, err)
	}
	must(t, <-written)
	if !bytes.Equal(got, want) {
		t.Errorf("%d bytes arrived that are not the %d written", len(got), len(want))
	}
}

func TestSmallIOErrorsAreThoseOfTheConnection(t *testing.T) {
	for name, c := range map[string]struct {
		cause       func(near, far *net.TCPConn) error
		read, write error
	}{
		"deadline": {
			func(near, _ *net.TCPConn) error { return near.SetDeadline(time.Unix(1, 0)) },
			os.ErrDeadlineExceeded, os.ErrDeadlineExceeded,
		},
		"close": {func(near, _ *net.TCPConn) error { return near.Close() }, net.ErrClosed, net.ErrClosed},
		"reset": {
			func(_, far *net.TCPConn) error { return errors.Join(far.SetLinger(0), far.Close()) },
			syscall.ECONNRESET, syscall.EPIPE,
		},
	} {
		t.Run(name, func(t *testing.T) {
			near, far := socketPair(t)
			s, caused := SmallIO(near), make(chan error, 1)
			time.AfterFunc(10*time.Millisecond, func() { caused <- c.cause(near, far) })
			if n, err := s.Read(make([]byte, 10)); n != 0 || !errors.Is(err, c.read) {
				t.Errorf("Read: %d, %v; want %v", n, err, c.read)
			}
			must(t, <-caused)
			if n, err := s.Write([]byte("x")); n != 0 || !errors.Is(err, c.write) {
				t.Errorf("Write: %d, %v; want %v", n, err, c.write)
			}
		})
	}
}

func TestSmallIOIsForTCPAlone(t *testing.T) {
	if b := new(bytes.Buffer); SmallIO(b) != io.ReadWriter(b) {
		t.Error("a buffer was wrapped")
	}
}
