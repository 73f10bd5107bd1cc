package broker

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestAnswersNobodyTakes: clients that ask for all metadata again and again and do not listen hold as many answers as
// there is room for, others are served meanwhile, and whoever waits for such an answer gets it.
func TestAnswersNobodyTakes(t *testing.T) {
	const room, slow = 128 << 10, 12
	sim := clock.NewSim(rawclient.Time)
	n := start(t, func(c *Config) { c.Clock, c.InFlightBytesMax = sim, room })
	for i := range 10 {
		n.topic(fmt.Sprintf("%d%s", i, strings.Repeat("t", 200)), 100, nil)
	}
	all := kmsg.NewPtrMetadataRequest()
	all.Version = 9
	size := len(call[*kmsg.MetadataResponse](t, n.dial(), all).AppendTo(nil))
	if size > room/4 {
		t.Fatalf("an answer of %d bytes is too large for this test", size)
	}
	var flood []byte
	for i := range int32(500) {
		flood = append(flood, rawclient.Frame(i, "slow", all)...)
	}
	for range slow {
		c := n.dial()
		if err := c.Conn.(*net.TCPConn).SetReadBuffer(4096); err != nil {
			t.Fatal(err)
		}
		if err := c.SendRaw(flood); err != nil {
			t.Fatal(err)
		}
	}
	was := n.stuck()
	if was == 0 || was > room/size {
		t.Fatalf("%d answers of %d bytes are held, there is room for %d", was, size, room/size)
	}
	put(t, n.dial(), "0"+strings.Repeat("t", 200), 1, 100)
	waiting := n.dial()
	if err := waiting.Send(all); err != nil {
		t.Fatal(err)
	}
	began, got, over := sim.Mono(), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(over)
		for {
			select {
			case <-got:
				return
			case <-time.After(10 * time.Millisecond):
				sim.Advance(time.Second)
			}
		}
	}()
	receive[*kmsg.MetadataResponse](t, waiting, all)
	close(got)
	<-over
	waited := sim.Mono() - began
	t.Logf("%d answers of %d bytes held; the next one after %v", was, size, waited)
	if waited > slow*2*overGrace {
		t.Errorf("a client that listens waited for %v", waited)
	}
}

// TestProducerThatDoesNotListen: answers to Produce that nobody takes are held for so many partitions, not for so many
// requests.
func TestProducerThatDoesNotListen(t *testing.T) {
	n := start(t, nil)
	r := rawclient.Produce(9, "unknown", 0, nil)
	r.Topics[0].Partitions = make([]kmsg.ProduceRequestTopicPartition, 600)
	// How much the sockets hold depends on the machine, so requests are sent until the server stops reading them.
	c, sent := n.dial(), make(chan struct{})
	go func() {
		defer close(sent)
		for frame := rawclient.Frame(1, "slow", r); ; {
			if _, err := c.Conn.Write(frame); err != nil {
				return
			}
		}
	}()
	defer func() {
		_ = c.Conn.Close()
		<-sent
	}()
	if k := n.stuck(); k != 1 {
		t.Fatalf("%d connections are stuck: the client was not slow", k)
	}
	at := n.open()[0].slots
	if held := at.tail.Load() - at.head.Load(); held > 2 {
		t.Errorf("%d answers for 600 partitions each are held", held)
	}
}

// stuck waits until no connection gets an answer out any more, and returns how many have one that does not leave.
func (n *node) stuck() (k int) {
	n.t.Helper()
	still, was := 0, uint64(0)
	defer func() {
		for _, c := range n.open() {
			n.t.Logf("%d requests read, %d answered; in a write: %v, in a frame: %v", c.slots.tail.Load(), c.slots.head.Load(),
				c.writeEnds.Load() != 0, c.frameEnds.Load() != 0)
		}
	}()
	eventually(n.t, "nothing moves", func() bool {
		time.Sleep(10 * time.Millisecond)
		left := uint64(0)
		k = 0
		for _, c := range n.open() {
			if left += c.slots.head.Load(); c.writeEnds.Load() != 0 {
				k++
			}
		}
		if still++; left != was || k == 0 {
			still = 0
		}
		was = left
		return still == 30
	})
	return k
}
