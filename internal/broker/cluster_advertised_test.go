package broker

import (
	"log/slog"
	"strings"
	"testing"
)

func TestSharedAdvertisedAddressIsLogged(t *testing.T) {
	inBubble(t, testSharedAdvertisedAddressIsLogged)
}

func testSharedAdvertisedAddressIsLogged(t *testing.T) {
	c := startTrio(t, func(c *Config) { c.Listeners[0].Advertise = advertised(min(c.Cluster.NodeID, 2)) })
	eventually(t, "the start names the cause", func() bool { return c.log.has("advertises the same address") })
	for id, want := range map[int32]int{1: 0, 2: 1, 3: 1} {
		var said strings.Builder
		var found clashes
		for range 2 {
			found.report(slog.New(slog.NewTextHandler(&said, nil)), c.node(id).core.View(), id)
		}
		if got := strings.Count(said.String(), "address="+advertised(2)); got != want {
			t.Errorf("node %d logged %q, want %d lines", id, &said, want)
		}
	}
}
