package tunnel

import (
	"bytes"
	"io"
	"net"
	"testing"
	"testing/synctest"

	"sekali/internal/clock"
	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/peer/peertest"
)

// between runs a test with a function that connects node 1 to node 2 and returns both ends.
func between(t *testing.T, test func(t *testing.T, w *peertest.Network, dial func() (net.Conn, net.Conn))) {
	synctest.Test(t, func(t *testing.T) {
		w, accepted := peertest.New(clock.Real()), make(chan net.Conn, 1)
		defer w.Close()
		var hubs [3]*Hub
		for id := int32(1); id <= 2; id++ {
			n := w.Start(id)
			h := New(n, func(nc net.Conn, caller string) {
				if accepted <- nc; caller != "alice" {
					t.Errorf("caller %q", caller)
				}
			})
			defer h.Close()
			hubs[id] = h
			n.Listen(peer.Handler{Up: h.Up, Broke: func(node int32, _ bool) { h.Broke(node) },
				Message: func(from int32, m peer.Message) { h.Receive(from, m.(*peer.Replication)) }})
		}
		test(t, w, func() (net.Conn, net.Conn) {
			synctest.Wait()
			nc, err := hubs[1].Dial(2, "alice")
			if err != nil {
				t.Fatal(err)
			}
			return nc, <-accepted
		})
	})
}

func TestSlowReaderHoldsBackOnlyItsWriter(t *testing.T) {
	between(t, func(t *testing.T, _ *peertest.Network, dial func() (net.Conn, net.Conn)) {
		want, written := bytes.Repeat([]byte("0123456"), window*chunkBytes), make(chan error, 1)
		ours, theirs := dial()
		go func() {
			_, err := theirs.Write(want)
			written <- err
			_ = theirs.Close()
		}()
		a, b := dial()
		if len(written) > 0 {
			t.Error("all bytes were taken with nobody reading")
		}
		_, _ = a.Write([]byte("x"))
		_ = a.Close()
		if got, err := io.ReadAll(b); string(got) != "x" || err != nil {
			t.Errorf("the other stream: %q, %v", got, err)
		}
		if got, err := io.ReadAll(ours); !bytes.Equal(got, want) || err != nil {
			t.Errorf("%d of %d bytes, %v", len(got), len(want), err)
		}
	})
}

func TestStreamEndsWithItsLink(t *testing.T) {
	between(t, func(t *testing.T, w *peertest.Network, dial func() (net.Conn, net.Conn)) {
		a, b := dial()
		w.Reset(1, 2)
		for _, end := range []net.Conn{a, b} {
			if n, err := end.Read(make([]byte, 1)); err == nil {
				t.Errorf("read %d bytes", n)
			}
		}
	})
}
