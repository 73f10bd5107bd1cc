package origin

import (
	"net"
	"testing"
)

// In containers, every node may have the same loopback address beside its own.
func TestOneRunningNodeRefusesTheStart(t *testing.T) {
	listen := func() string {
		ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = ln.Close() })
		return ln.Addr().String()
	}
	own, running := listen(), listen()

	if _, err := (Nodes{{own, running}, {own}, {own}}).Check(t.Context(), []string{own}); err == nil {
		t.Error("the node may start beside a running one")
	}
	if replaces, err := (Nodes{{own}, {own}, {own}}).Check(t.Context(), []string{own}); !replaces || err != nil {
		t.Errorf("with only its own port open, it replaces a node: %v, %v", replaces, err)
	}
}

func TestAnAddressIsKnownInAnySpelling(t *testing.T) {
	for _, c := range []struct {
		addr, listener string
		want           bool
	}{
		{"kafka1:9092", "KAFKA1:9092", true},
		{"kafka1:9092", "kafka1:9099", false},
		{"kafka1:9092", "", false},
		{"localhost:9092", "127.0.0.1:9092", true},
		{"127.0.0.1:9092", ":9092", true},
		{"127.0.0.1:9092", "0.0.0.0:9092", true},
		{"203.0.113.7:9092", "0.0.0.0:9092", false},
		{"203.0.113.7:9092", "127.0.0.1:9092", false},
	} {
		if got := reaches(t.Context(), c.addr, c.listener); got != c.want {
			t.Errorf("%s reaches %q: %v", c.addr, c.listener, got)
		}
	}
}
