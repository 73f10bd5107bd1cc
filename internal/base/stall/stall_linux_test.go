package stall

import (
	"io"
	"net"
	"testing"
	"time"

	"sekali/internal/clock"
)

func TestOnlyProgressExtendsALimit(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	near, err := net.Dial("tcp", ln.Addr().String())
	must(err)
	far, err := ln.Accept()
	must(err)
	defer func() { _, _, _ = ln.Close(), near.Close(), far.Close() }()
	pass := func(from, to net.Conn, n int) {
		_, err := from.Write(make([]byte, n))
		must(err)
		_, err = io.ReadFull(to, make([]byte, n))
		must(err)
	}
	sim, expired := clock.NewSim(0), false
	timer := NewTimer(sim, near, func() { expired = true })
	// The bytes pass in each of the first 20 seconds. A response carries the acknowledgement of what was sent.
	for _, x := range []struct{ sent, received, want int }{{0, 0, 8}, {400, 400, 8}, {9000, 1, 28}, {0, 9000, 28}} {
		timer.Reset(8 * time.Second)
		seconds := 0
		for expired = false; !expired && seconds < 100; seconds++ {
			if seconds < 20 {
				pass(near, far, x.sent)
				pass(far, near, x.received)
			}
			sim.Advance(time.Second)
		}
		if seconds != x.want {
			t.Errorf("%+v: expired after %d s", x, seconds)
		}
	}
	expired = false
	timer.Reset(time.Second)
	timer.Stop()
	if sim.Advance(time.Minute); expired {
		t.Error("a stopped timer has expired")
	}
}
