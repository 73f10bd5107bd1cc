package shareroute

import (
	"testing"

	"sekali/internal/cluster/peer"
)

// direct delivers each message at once.
type direct struct {
	peer.Net
	to *Router
}

func (d direct) Send(_ int32, m peer.Message) { d.to.Receive(1, m.(*peer.Replication)) }

func TestTellFullReachesEachNode(t *testing.T) {
	told := 0
	r := New(Config{ID: 1, Net: direct{to: New(Config{Full: func() { told++ }})}})
	r.Up(2)
	r.Up(3)
	if r.TellFull(); told != 2 {
		t.Errorf("%d nodes were told", told)
	}
}
