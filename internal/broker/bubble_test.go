package broker

import (
	"context"
	"net"
	"sync"
	"testing"

	"sekali/internal/clock"
	"sekali/internal/testkit/bubble"
	"sekali/internal/testkit/memnet"
)

// In a bubble, the nodes of these tests listen in memory.
var inBubble, runInBubble = bubble.Run, bubble.Subtest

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
