package cases

import (
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// flood is many connections that each say the same and then neither speak nor listen.
type flood struct {
	what  string
	conns int
	say   []byte
	each  int64 // bytes of memory that one of them may cost
}

// Floods: whatever many clients begin and do not end, memory stays within bounds that follow from their number and the
// settings, and who behaves is served.
func TestFloods(t *testing.T) {
	conns := size(200, 10_000)
	meta := kmsg.NewPtrMetadataRequest()
	meta.Version = 9
	long := rawclient.Frame(1, "flood", rawclient.Produce(9, "flood", 0, make([]byte, 8)))
	binary.BigEndian.PutUint32(long, 100<<20)
	for _, f := range []flood{
		{"silent", conns, nil, 48 << 10},
		{"half a length", conns, []byte{0, 0}, 48 << 10},
		{"the head of 100 MiB", conns, long, 48 << 10},
		{"4 KiB of 100 MiB", conns, append(long, make([]byte, 4<<10)...), 64 << 10},
		{"answers nobody takes", conns / 3, rawclient.Frame(1, "flood", meta), 512 << 10},
	} {
		t.Run(f.what, f.run)
	}
}

// run floods a daemon of its own, since the heap that one flood leaves would hide what the next takes.
func (f flood) run(t *testing.T) {
	n := launch(t, options{realTime: true, settings: map[string]string{"max.connections": "11000"}})
	l := newLedger(n.topic("flood", 1))
	for i := range size(4, 20) {
		n.topic(fmt.Sprintf("%0200d", i), 50)
	}
	w := n.writer(l)
	var all []net.Conn
	peak := n.peak(func() {
		all = n.pour(f)
		for range 20 {
			if acked, codes, err := w.burst(5, 1, 100); acked != 5 || err != nil {
				t.Fatalf("%s: %d acknowledged, codes %v, %v", f.what, acked, codes, err)
			}
		}
	})
	t.Logf("%s: %d connections, %d MiB", f.what, len(all), peak>>20)
	if most := int64(f.conns)*f.each + 32<<20; peak > most {
		t.Errorf("%s: memory rose by %d MiB, at most %d are expected", f.what, peak>>20, most>>20)
	}
	for _, c := range all {
		c.Close()
	}
	n.settled("after the flood", l)
	w.hangUp()
}

// pour opens the connections of a flood.
func (n *node) pour(f flood) (all []net.Conn) {
	n.t.Helper()
	for range f.conns {
		c, err := net.Dial("tcp", n.address())
		n.must(err)
		n.must(c.(*net.TCPConn).SetReadBuffer(4096))
		_, err = c.Write(f.say)
		n.must(err)
		all = append(all, c)
	}
	return all
}

// Large requests in parallel wait for one another: what is held of them is queued.max.request.bytes and one more.
func TestFloodOfLargeRequests(t *testing.T) {
	request, budget, clients := size[int64](4<<20, 100<<20), size[int64](8<<20, 256<<20), size(12, 24)
	n := launch(t, options{realTime: true, settings: map[string]string{
		"socket.request.max.bytes": fmt.Sprint(request), "queued.max.request.bytes": fmt.Sprint(budget)}})
	p := n.topic("flood", 1)
	body := rawclient.Frame(1, "flood", rawclient.Produce(9, p.topic, 0, make([]byte, request-100)))
	peak := n.peak(func() {
		var wg sync.WaitGroup
		for range clients {
			wg.Go(func() {
				c, err := rawclient.Dial(n.address())
				if err != nil {
					t.Error(err)
					return
				}
				defer c.Close()
				if err := c.Conn.SetDeadline(time.Now().Add(5 * time.Minute)); err != nil {
					t.Error(err)
					return
				}
				if _, err := c.Conn.Write(body); err != nil {
					t.Error(err)
					return
				}
				if _, _, err := c.ReceiveFrame(5 * time.Minute); err != nil {
					t.Errorf("no answer to a large request: %v", err)
				}
			})
		}
		wg.Wait()
	})
	t.Logf("%d requests of %d MiB: %d MiB", clients, request>>20, peak>>20)
	// A buffer that grows is there twice, and the collector lets garbage grow to as much again.
	if most := 4*(budget+request) + 32<<20; peak > most {
		t.Errorf("memory rose by %d MiB, at most %d are expected", peak>>20, most>>20)
	}
	n.want("a small one", n.P(p, n.init(), 0, 1), codeNone, 0)
}

// A flood of connections does not take the files that storage needs: those too many are refused with the reason, and
// segments roll meanwhile.
func TestFloodKeepsFiles(t *testing.T) {
	const files = 700
	n := launch(t, options{realTime: true, files: files})
	l := newLedger(n.rolling("flood", 20))
	w := n.writer(l)
	write := func() {
		t.Helper()
		if acked, codes, err := w.burst(5, 3, 5*smallBatch); acked != 5 || err != nil {
			t.Fatalf("%d acknowledged, codes %v, %v", acked, codes, err)
		}
	}
	write()
	n.want("another partition", n.P(tp{"flood", 1}, n.init(), 0, 1), codeNone, 0)
	for _, c := range n.pour(flood{conns: files + 100}) {
		defer c.Close()
	}
	n.logged("connection refused", "open files")
	for range 20 {
		write()
	}
	n.settled("under the flood", l)
	if n.stop(); strings.Contains(n.log(), "too many open files") {
		t.Error("files ran out")
	}
}
