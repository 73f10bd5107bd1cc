package broker

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// An address with a limit of its own has that one, whatever holds for all others; both change at run time, and not so
// that nobody can come in to change them back.
func TestConnectionLimitsByAddress(t *testing.T) {
	n := startNode(t, func(c *Config) {
		for name, v := range map[string]string{"max.connections.per.ip": "0",
			"max.connections.per.ip.overrides": "::ffff:127.0.0.1:2, 10.0.0.1:0"} {
			if err := c.Set(name, v); err != nil {
				t.Fatal(err)
			}
		}
	})
	refused := func(want float64) {
		t.Helper()
		if _, err := n.dial().try(&kmsg.ApiVersionsRequest{}); err == nil {
			t.Fatal("one connection too many from an address")
		}
		if got := scrape(t, n.metrics)[`sekali_connections_refused_total{limit="max.connections.per.ip"}`]; got != want {
			t.Fatalf("%v refusals are counted, want %v", got, want)
		}
	}
	c := n.dial()
	ask[*kmsg.ApiVersionsResponse](c, &kmsg.ApiVersionsRequest{})
	ask[*kmsg.ApiVersionsResponse](n.dial(), &kmsg.ApiVersionsRequest{})
	refused(1)

	const overrides = "max.connections.per.ip.overrides"
	if code, why := alter(c, false, brokerKind, "", set(overrides, "")); code == 0 ||
		!strings.Contains(why, "lets nobody in") {
		t.Fatalf("nobody may connect any more: code %d, %q", code, why)
	}
	if code, why := alter(c, false, brokerKind, "", set(overrides, "127.0.0.1:3")); code != 0 {
		t.Fatalf("code %d, %s", code, why)
	}
	ask[*kmsg.ApiVersionsResponse](n.dial(), &kmsg.ApiVersionsRequest{})
	refused(2)
}
