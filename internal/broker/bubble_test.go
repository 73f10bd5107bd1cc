package broker

import (
	"context"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/clock"
	"sekali/internal/testkit/memnet"
	"sekali/internal/testkit/rawclient"
)

// inBubble runs a test beside others, in a bubble of testing/synctest. Its nodes listen in memory, and time passes only
// while all of its goroutines wait, so the machine's load trips no timer.
//
// The test may call neither t.Run nor t.Parallel. It hangs if it needs time to pass while a goroutine spins, or waits
// for a mutex or a socket.
func inBubble(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		// A bubble begins in 2000, when the records of rawclient would lie in the future.
		time.Sleep(time.Until(time.UnixMilli(rawclient.Time)) + time.Second)

		// Time stops after the last cleanup, and a goroutine that is still in a backoff could then never end.
		t.Cleanup(func() { time.Sleep(time.Minute) })

		test(t)
	})
}

// runInBubble is t.Run for a subtest that needs inBubble.
func runInBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { inBubble(t, test) })
}

// realClockTests has each *testing.T that has called onRealClock.
var realClockTests sync.Map

// onRealClock lets a test start a cluster outside a bubble, with real sockets.
func onRealClock(t *testing.T, why string) {
	t.Helper()
	t.Log("on the real clock: " + why)
	realClockTests.Store(t, true)
}

// requireBubble keeps a cluster test from depending on the machine's load by oversight.
func requireBubble(t *testing.T) {
	t.Helper()
	if _, exempt := realClockTests.Load(t); !exempt && !clock.InBubble() {
		t.Fatal("start a cluster under inBubble or runInBubble, or give onRealClock the reason against that")
	}
}

// listenInBubble puts a node's Kafka and HTTP listeners in memory. Outside a bubble it does nothing.
func listenInBubble(t *testing.T, c *Config) {
	t.Helper()
	if !clock.InBubble() {
		return
	}
	if c.Admin != "" {
		t.Fatal("the admin port is always a socket, which would keep the bubble's clock still")
	}

	for _, listeners := range [][]Listener{c.Listeners, c.HTTP.Listeners} {
		for i := range listeners {
			listeners[i].Ln = memnet.Listen()
		}
	}
}

// dialListener connects to a node: in memory within a bubble, and otherwise over a socket.
func dialListener(ctx context.Context, network, addr string) (net.Conn, error) {
	if clock.InBubble() {
		return memnet.Dial(ctx, network, addr)
	}
	return new(net.Dialer).DialContext(ctx, network, addr)
}
