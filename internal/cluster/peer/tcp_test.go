package peer

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const patience = 30 * time.Second

func must[T any](v T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func receive[T any](t testing.TB, ch <-chan T) T {
	t.Helper()
	select {
	case v := <-ch:
		return v
	case <-time.After(patience):
		t.Fatal("nothing came")
		return *new(T)
	}
}

func listen(t testing.TB) net.Listener {
	l := must(net.Listen("tcp", "127.0.0.1:0"))(t)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// node is a TCP and what its Handler was told.
type node struct {
	*TCP
	events chan string
	got    chan *Replication
	beats  chan *Heartbeat
}

func open(t testing.TB, cfg Config) *node {
	n := &node{
		TCP: must(Open(cfg))(t), events: make(chan string, 1000), got: make(chan *Replication, 1000),
		beats: make(chan *Heartbeat, 1000),
	}
	t.Cleanup(func() { _ = n.Close() })
	n.Serve(func(_ context.Context, from int32, request []byte) []byte { return fmt.Append(request, from) })
	return n
}

func (n *node) start() *node {
	n.Listen(Handler{
		Message: func(_ int32, m Message) {
			if r, ok := m.(*Replication); ok {
				n.got <- r
			} else {
				n.beats <- m.(*Heartbeat)
			}
		},
		Up:    func(int32) { n.events <- "up" },
		Broke: func(_ int32, gone bool) { n.events <- map[bool]string{false: "broke", true: "gone"}[gone] },
	})
	return n
}

func (n *node) expect(t testing.TB, events ...string) {
	t.Helper()
	for _, want := range events {
		if got := receive(t, n.events); got != want {
			t.Fatalf("node %d was told %q, want %q", n.cfg.NodeID, got, want)
		}
	}
}

// two returns the configurations of a cluster of two.
func two(t testing.TB) (a, b Config) {
	a = Config{NodeID: 1, Keys: must(Derive([]byte(NewSecret())))(t), Listener: listen(t), Silence: patience}
	b = a
	b.NodeID, b.Listener = 2, listen(t)
	a.Nodes = []string{a.Listener.Addr().String(), b.Listener.Addr().String()}
	b.Nodes = a.Nodes
	return a, b
}

func linked(t testing.TB, ca, cb Config) (a, b *node) {
	a, b = open(t, ca).start(), open(t, cb).start()
	a.expect(t, "up")
	b.expect(t, "up")
	return a, b
}

// relay stands at a node's listed address and forwards to its listener.
type relay struct {
	mu     sync.Mutex
	target string
	conns  []net.Conn
	mute   [2]atomic.Bool // the present connections lose what their dialer, or their listener, sends
	era    atomic.Int64
}

// relayed puts a relay before the second node.
func relayed(t *testing.T, a, b Config) *relay {
	l, r := listen(t), &relay{target: b.Nodes[1]}
	a.Nodes[1] = l.Addr().String()
	t.Cleanup(func() { r.switchTo("", true) })
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			r.mu.Lock()
			if r.target == "" {
				_ = in.Close()
			} else if out, err := net.Dial("tcp", r.target); err == nil {
				r.conns = append(r.conns, in, out)
				go r.forward(out, in, 0, r.era.Load())
				go r.forward(in, out, 1, r.era.Load())
			}
			r.mu.Unlock()
		}
	}()
	return r
}

// forward never passes on the end of a connection, so each node has to notice by itself.
func (r *relay) forward(to, from net.Conn, direction int, era int64) {
	for b := make([]byte, 32<<10); ; {
		n, err := from.Read(b)
		if err != nil {
			return
		}
		if !r.mute[direction].Load() || era == r.era.Load() {
			_, _ = to.Write(b[:n])
		}
	}
}

func (r *relay) lose(direction int) {
	r.era.Add(1)
	r.mute[direction].Store(true)
}

func (r *relay) switchTo(target string, reset bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.target = target
	for _, c := range r.conns {
		if reset {
			_ = c.Close()
		}
	}
}

func TestMessagesArriveWholeAndInOrder(t *testing.T) {
	ca, cb := two(t)
	a, b := linked(t, ca, cb)
	data := make([]byte, 2*trusted)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	sizes := []int{1, inlineMax, inlineMax + 1, writeSize, len(data), 7, 20_000}
	released := make(chan struct{}, 100)
	for _, way := range [][2]*node{{a, b}, {b, a}} {
		for i, size := range sizes {
			own := bytes.Clone(data[:size])
			way[0].Send(way[1].cfg.NodeID, &Replication{
				Revision: int64(i), Batches: []Batches{{Parts: [][]byte{own[:size/3], own[size/3:]}}},
				SeedChunks: []SeedChunk{{Data: []byte("last")}},
				Release:    func() { clear(own); released <- struct{}{} },
			})
		}
		for i, size := range sizes {
			m := receive(t, way[1].got)
			if m.Revision != int64(i) || !bytes.Equal(m.Batches[0].Parts[0], data[:size]) ||
				string(m.SeedChunks[0].Data) != "last" {
				t.Fatalf("message %d of %d bytes differs", i, size)
			}
			m.Done()
			receive(t, released)
		}
	}
	if s := a.Stats(); len(s) != 1 || !s[0].Up || s[0].Received < int64(len(data)) || len(released) > 0 {
		t.Errorf("stats %+v, %d more releases", s, len(released))
	}
}

func TestBacklogBreaksTheLinkButHoldsNoHeartbeat(t *testing.T) {
	ca, cb := two(t)
	a, b := open(t, ca).start(), open(t, cb)
	stuck, beat := make(chan struct{}), make(chan struct{}, 1<<16)
	defer close(stuck)
	b.Listen(Handler{Up: func(int32) { <-stuck }, Broke: func(int32, bool) {}, Message: func(_ int32, m Message) {
		if _, ok := m.(*Heartbeat); ok {
			beat <- struct{}{}
		}
	}})
	a.expect(t, "up")
	var held atomic.Int64
	mebibyte := make([]byte, 1<<20)
	send := func(mebibytes int) {
		parts := make([][]byte, mebibytes)
		for i := range parts {
			parts[i] = mebibyte
		}
		held.Add(1)
		a.Send(2, &Replication{Batches: []Batches{{Parts: parts}}, Release: func() { held.Add(-1) }})
	}
	send(2048)
	send(200)
	send(100)
	for deadline := time.Now().Add(patience); len(beat) == 0; time.Sleep(time.Millisecond) {
		if a.Send(2, &Heartbeat{}); time.Now().After(deadline) {
			t.Fatal("no heartbeat passed")
		}
	}
	if s := a.Stats()[0]; !s.Up || s.Breaks != 0 || held.Load() != 3 {
		t.Fatalf("the largest batch counted as a backlog: %+v", s)
	}
	send(1)
	a.expect(t, "broke")
	if held.Load() != 0 {
		t.Errorf("%d messages were not released", held.Load())
	}
}

func TestEndedProcessIsReportedOnce(t *testing.T) {
	for ended := range 2 {
		ca, cb := two(t)
		a, b := linked(t, ca, cb)
		stays, goes := a, b
		if ended == 0 {
			stays, goes = b, a
		}
		_ = goes.Close()
		stays.expect(t, "broke", "gone")
		released := false
		if stays.Send(goes.cfg.NodeID, &Replication{Release: func() { released = true }}); !released {
			t.Error("a message for a link that is down was not released")
		}
		_ = stays.Close()
		if len(stays.events)+len(goes.events) > 0 {
			t.Errorf("%d more events", len(stays.events)+len(goes.events))
		}
	}
}

func TestResetAloneIsNoDeath(t *testing.T) {
	ca, cb := two(t)
	r := relayed(t, ca, cb)
	a, b := linked(t, ca, cb)
	r.switchTo(cb.Listener.Addr().String(), true)
	a.expect(t, "broke", "up")
	b.expect(t, "broke", "up")
	r.switchTo("", true)
	_ = b.Close()
	a.expect(t, "broke", "gone")
}

func TestAnotherIncarnationEndsHalfOpenConnections(t *testing.T) {
	ca, cb := two(t)
	r := relayed(t, ca, cb)
	a, b := linked(t, ca, cb)
	cb.Listener = listen(t)
	next := open(t, cb)
	r.switchTo(cb.Listener.Addr().String(), false)
	_ = b.Close()
	next.start()
	a.expect(t, "broke", "gone", "up")
}

func TestLossInOneDirectionBreaksTheLinkAtBothEnds(t *testing.T) {
	for direction := range 2 {
		t.Run(fmt.Sprint(direction), func(t *testing.T) {
			t.Parallel()
			ca, cb := two(t)
			ca.Silence, cb.Silence = 500*time.Millisecond, 500*time.Millisecond
			r := relayed(t, ca, cb)
			a, b := linked(t, ca, cb)
			time.Sleep(ca.Silence * 3 / 2)
			if len(a.events)+len(b.events) > 0 {
				t.Fatal("an idle link broke")
			}
			r.lose(direction)
			a.expect(t, "broke", "up")
			b.expect(t, "broke", "up")
			b.Send(1, &Replication{Revision: 9})
			if m := receive(t, a.got); m.Revision != 9 {
				t.Errorf("got %+v", m)
			}
		})
	}
}

func TestMismatchesNameTheirCause(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(b *Config)
		want  error
		text  string
	}{
		"secret":    {func(b *Config) { b.Keys = must(Derive([]byte(NewSecret())))(t) }, ErrSecret, "SEKALI_CLUSTER_SECRET"},
		"no secret": {func(b *Config) { b.Keys = must(Derive(nil))(t) }, ErrSecret, "different secrets"},
		"list":      {func(b *Config) { b.Nodes = []string{b.Nodes[0], b.Nodes[1], b.Nodes[1]} }, ErrList, "same --cluster"},
		"id":        {func(b *Config) { b.NodeID = 1 }, ErrNodeID, "id 1 is used twice"},
	} {
		ca, cb := two(t)
		c.spoil(&cb)
		open(t, cb)
		_, err := open(t, ca).Call(t.Context(), 2, nil)
		if !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for lowest, want := range map[int32]error{guestLevelMin: nil, levelMin: ErrNodeID} { // a guest, and node 0
		own := &hello{level: Level, levelMin: levelMin, from: 1, to: 2}
		if err := own.match(&hello{level: Level, levelMin: lowest, to: 1, incarnation: 1}, "a"); !errors.Is(err, want) {
			t.Errorf("the id 0 from level %d: %v, want %v", lowest, err, want)
		}
	}
	mine := &hello{level: 2, levelMin: 2, from: 1, to: 2}
	for theirs, want := range map[hello]error{
		{level: 1, levelMin: 1, from: 2, to: 1, incarnation: 1}: ErrLevel,
		{level: 3, levelMin: 3, from: 2, to: 1, incarnation: 1}: ErrLevel,
		{level: 3, levelMin: 1, from: 2, to: 1, incarnation: 1}: nil,
		{level: 2, levelMin: 1, from: 3, to: 1, incarnation: 1}: ErrNodeID,
		{level: 2, levelMin: 1, from: 2, to: 3, incarnation: 1}: ErrNodeID,
	} {
		if err := mine.match(&theirs, "there"); !errors.Is(err, want) {
			t.Errorf("%+v: %v", theirs, err)
		}
	}
}

func TestDuplicateDoesNotDisplaceTheListedNode(t *testing.T) {
	ca, cb := two(t)
	a, b := linked(t, ca, cb)
	ca.Listener = listen(t)
	twin := open(t, ca).start()
	if _, err := twin.Call(t.Context(), 2, nil); !errors.Is(err, ErrNodeID) {
		t.Errorf("call: %v", err)
	}
	if _, _, err := twin.remote(2).dial(t.Context(), forLink); !errors.Is(err, ErrNodeID) {
		t.Errorf("link: %v", err)
	}
	a.Send(2, &Replication{})
	if receive(t, b.got); len(b.events)+len(twin.events) > 0 {
		t.Error("the link changed")
	}
}

func TestCall(t *testing.T) {
	ca, cb := two(t)
	a, b := open(t, ca), must(Open(cb))(t)
	defer func() { _ = b.Close() }()
	if _, err := a.Call(t.Context(), 2, nil); !errors.Is(err, ErrNotReady) {
		t.Errorf("before Serve: %v", err)
	}
	for range strangersMax + 1 {
		idle := must(net.Dial("tcp", ca.Nodes[0]))(t)
		defer func() { _ = idle.Close() }()
	}
	if got, err := b.Call(t.Context(), 1, []byte("from ")); err != nil || string(got) != "from 2" {
		t.Errorf("got %q, %v", got, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	b.Serve(func(served context.Context, _ int32, _ []byte) []byte { cancel(); <-served.Done(); return nil })
	if _, err := a.Call(ctx, 2, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("canceled: %v", err)
	}
}

func TestClientWithoutTheSecretGetsNoHello(t *testing.T) {
	ca, _ := two(t)
	a := open(t, ca)
	for _, certificates := range [][]tls.Certificate{nil, must(Derive(nil))(t).TLS().Certificates} {
		cfg := ca.Keys.TLS()
		cfg.Certificates = certificates
		c := must(tls.Dial("tcp", ca.Nodes[0], cfg))(t)
		_, _ = c.Write(mustEncode(t, a.hello(2)))
		if got, err := io.ReadAll(c); err == nil || len(got) > 0 {
			t.Errorf("read %q, %v", got, err)
		}
		_ = c.Close()
	}
}

func TestWithoutASecretOnlyLoopback(t *testing.T) {
	ca, _ := two(t)
	ca.Keys = must(Derive(nil))(t)
	ca.Nodes[1] = "192.0.2.1:9192"
	if _, err := Open(ca); err == nil || !strings.Contains(err.Error(), "needs a secret") {
		t.Error(err)
	}
	if _, err := Derive([]byte("fifteen bytes..")); err == nil || !strings.Contains(err.Error(), "at least 16") {
		t.Error(err)
	}
}

// addressed is a listener that claims an address.
type addressed struct {
	net.Listener
	ip string
}

func (l addressed) Addr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(l.ip), Port: 9192} }

func TestSourceIsTheOwnAddress(t *testing.T) {
	for _, c := range [][3]string{
		{"192.0.2.1", "192.0.2.2", "192.0.2.1:0"}, {"127.0.0.2", "127.0.0.3", "127.0.0.2:0"},
		{"127.0.1.1", "192.0.2.2", "<nil>"}, {"::", "2001:db8::1", "<nil>"}, {"192.0.2.1", "2001:db8::1", "<nil>"},
	} {
		n := TCP{cfg: Config{Listener: addressed{ip: c[0]}}}
		if got := fmt.Sprint(n.source(net.ParseIP(c[1]))); got != c[2] {
			t.Errorf("from %s to %s: %s", c[0], c[1], got)
		}
	}
}

func TestKeysAreStableAndAlwaysValid(t *testing.T) {
	for secret, want := range map[string]string{
		"sixteen bytes..!":                     "60cc6e854a0a094e",
		secretPrefix + strings.Repeat("A", 48): "ce0444eed3b2cd80",
	} {
		keys := must(Derive([]byte(secret)))(t)
		if got := fmt.Sprintf("%x", sha256.Sum256(keys.signer.Seed()))[:16]; got != want {
			t.Errorf("%q gives the key %s, want %s", secret, got, want)
		}
		ca, cert, key, err := keys.PEM()
		pair, roots := must(tls.X509KeyPair(cert, key))(t), x509.NewCertPool()
		if err != nil || !roots.AppendCertsFromPEM(ca) {
			t.Fatal(err)
		}
		for _, year := range []int{1970, 2026, 9000} {
			at := time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)
			must(pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: ServerName, CurrentTime: at}))(t)
		}
	}
}

// BenchmarkRound sends batches and waits for their Ack, with a window of 1 and of 16 frames.
func BenchmarkRound(b *testing.B) {
	for _, c := range [][2]int{{200, 1}, {200, 16}, {8 << 10, 16}, {256 << 10, 16}} {
		b.Run(fmt.Sprintf("bytes=%d/window=%d", c[0], c[1]), func(b *testing.B) {
			ca, cb := two(b)
			leader, follower := open(b, ca).start(), open(b, cb)
			ack := &Replication{Acks: []Ack{{Durable: 1}}}
			follower.Listen(Handler{Up: func(int32) {}, Broke: func(int32, bool) {}, Message: func(_ int32, m Message) {
				m.(*Replication).Done()
				follower.Send(1, ack)
			}})
			leader.expect(b, "up")
			m := &Replication{Batches: []Batches{{Parts: [][]byte{make([]byte, c[0])}}}}
			for range c[1] {
				leader.Send(2, m)
			}
			b.SetBytes(int64(c[0]))
			b.ReportAllocs()
			for b.Loop() {
				<-leader.got
				leader.Send(2, m)
			}
		})
	}
}
