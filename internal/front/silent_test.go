package front

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
	"sekali/internal/front/fronttag"
)

// frozenPair plays two nodes. Node 1 responds to nothing but a greeting, and is listed until it is fenced.
type frozenPair struct {
	fenced time.Time

	mu   sync.Mutex
	read map[string][]kmsg.Key // by address
}

// connectToFrozenPair returns a client that already has a connection to node 1, and would ask it first.
func connectToFrozenPair(t *testing.T, fencedAfter time.Duration) (Caller, *frozenPair) {
	p := &frozenPair{fenced: time.Now().Add(fencedAfter), read: map[string][]kmsg.Key{}}
	c := newClient(clock.Real(), clientID, []string{"frozen:1", "live:1"})
	t.Cleanup(c.Close)
	c.nodes = map[int32]string{1: "frozen:1", 2: "live:1"}
	c.remote = &Remote{Dial: func(_ context.Context, _, addr string) (net.Conn, error) {
		near, far := net.Pipe()
		go p.serve(addr, far)
		return near, nil
	}}

	k, err := c.As(Identity{}).connect(t.Context(), "frozen:1")
	if err != nil {
		t.Fatal(err)
	}
	c.conns.put(k, c.clk.Mono())
	return c.As(Identity{}), p
}

func (p *frozenPair) serve(addr string, nc net.Conn) {
	for size := make([]byte, 4); ; {
		if _, err := io.ReadFull(nc, size); err != nil {
			return
		}
		req := make([]byte, binary.BigEndian.Uint32(size))
		_, _ = io.ReadFull(nc, req)
		key := kmsg.Key(req[1])
		p.mu.Lock()
		p.read[addr] = append(p.read[addr], key)
		p.mu.Unlock()
		if addr == "frozen:1" && key != kmsg.ApiVersions {
			continue
		}

		out := append(make([]byte, 4), req[4:8]...)
		if key != kmsg.ApiVersions {
			out = append(out, 0)
		}
		out = p.response(key).AppendTo(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		_, _ = nc.Write(out)
	}
}

func (p *frozenPair) response(key kmsg.Key) kmsg.Response {
	switch key {
	case kmsg.ApiVersions:
		resp := &kmsg.ApiVersionsResponse{Version: 3}
		fronttag.Mark(&resp.UnknownTags)
		return resp
	case kmsg.CreateTopics:
		return &kmsg.CreateTopicsResponse{Version: 7, Topics: []kmsg.CreateTopicsResponseTopic{{Topic: "t"}}}
	case kmsg.ListGroups:
		return &kmsg.ListGroupsResponse{Version: 4, Groups: []kmsg.ListGroupsResponseGroup{{Group: "g"}}}
	}

	resp := &kmsg.MetadataResponse{Version: 12, Brokers: []kmsg.MetadataResponseBroker{{NodeID: 2, Host: "live", Port: 1}}}
	if time.Now().Before(p.fenced) {
		resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: 1, Host: "frozen", Port: 1})
	}
	return resp
}

func (p *frozenPair) count(addr string, key kmsg.Key) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(slices.DeleteFunc(slices.Clone(p.read[addr]), func(k kmsg.Key) bool { return k != key }))
}

func TestChangeGoesOnlyToANodeThatResponds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, pair := connectToFrozenPair(t, time.Hour)
		began := time.Now()

		err := c.CreateTopic(t.Context(), NewTopic{Name: "t", Partitions: 1, Replicas: -1})
		if took := time.Since(began); err != nil || took != seedHeadStart {
			t.Errorf("after %v: %v", took, err)
		}
		frozen, live := pair.count("frozen:1", kmsg.CreateTopics), pair.count("live:1", kmsg.CreateTopics)
		if frozen != 0 || live != 1 {
			t.Errorf("the frozen node got the change %d times, and the other %d times", frozen, live)
		}
	})
}

func TestRequestToAFrozenNodeEndsWhenItIsFenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const fencedAfter = 3 * time.Second
		c, _ := connectToFrozenPair(t, fencedAfter)
		began := time.Now()

		groups, err := c.Groups(t.Context())
		took := time.Since(began)
		if err != nil || len(groups) != 1 || took < fencedAfter || took > fencedAfter+time.Second {
			t.Errorf("after %v: %v, %v", took, groups, err)
		}
	})
}

func TestEveryRequestToALeaderWaitsUntilItIsFenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const fencedAfter = 8 * time.Second
		c, pair := connectToFrozenPair(t, fencedAfter)
		began := time.Now()

		var waiting sync.WaitGroup
		for _, key := range slices.Repeat([]kmsg.Key{kmsg.Produce, kmsg.Fetch}, 10) {
			waiting.Go(func() {
				_, err := c.send(t.Context(), "frozen:1", key.Request(), time.Minute)
				if took := time.Since(began); took < fencedAfter || took > fencedAfter+time.Second {
					t.Errorf("%s ended after %v", key.Name(), took)
				}
				if err == nil || !err.sent {
					t.Errorf("%s does not count as sent: %v", key.Name(), err)
				}
			})
		}
		waiting.Wait()

		if n := pair.count("live:1", kmsg.Metadata); n > int(time.Since(began)/listPause) {
			t.Errorf("the requests did not share their %d lookups", n)
		}
	})
}
