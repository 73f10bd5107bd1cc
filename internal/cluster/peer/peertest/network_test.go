package peertest

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/peer"
)

// pair is node 2 sending to node 1, and what node 1 is told.
type pair struct {
	*Network
	t      *testing.T
	sender *Node
	mu     sync.Mutex
	seen   []string
}

func (p *pair) note(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.seen = append(p.seen, fmt.Sprintf(format, args...))
}

func (p *pair) startSender() {
	p.sender = p.Start(2)
	p.sender.Listen(peer.Handler{Message: func(int32, peer.Message) {}, Up: func(int32) {}, Broke: func(int32, bool) {}})
}

func (p *pair) send(text string) {
	b := []byte(text)
	p.sender.Send(1, &peer.Replication{SeedChunks: []peer.SeedChunk{{Data: b}}, Release: func() { clear(b) }})
}

func (p *pair) beat() { p.sender.Send(1, &peer.Heartbeat{}) }

func (p *pair) expect(after time.Duration, want string) {
	p.t.Helper()
	time.Sleep(after)
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	if got := strings.Join(p.seen, " "); got != want {
		p.t.Fatalf("got %q, want %q", got, want)
	}
	p.seen = nil
}

func run(t *testing.T, name string, script func(p *pair)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			p := &pair{Network: New(clock.Real()), t: t}
			defer p.Close()
			p.Start(1).Listen(peer.Handler{
				Message: func(_ int32, m peer.Message) {
					if r, ok := m.(*peer.Replication); ok {
						p.note("%s", r.SeedChunks[0].Data)
						r.Done()
					} else {
						p.note("beat")
					}
				},
				Up:    func(int32) { p.note("up") },
				Broke: func(_ int32, gone bool) { p.note("%s", map[bool]string{false: "broke", true: "gone"}[gone]) },
			})
			p.startSender()
			p.expect(0, "up")
			script(p)
		})
	})
}

func TestCutsAndDelays(t *testing.T) {
	run(t, "delay keeps the order", func(p *pair) {
		p.Filter(func(int32, int32, peer.Message) time.Duration { return time.Second })
		p.send("a")
		p.Filter(nil)
		p.send("b")
		p.beat()
		p.expect(time.Second-1, "beat")
		p.expect(1, "a b")
	})
	run(t, "short cut", func(p *pair) {
		p.Cut(2, 1)
		p.send("a")
		p.beat()
		p.expect(Silence-1, "")
		p.Heal(2, 1)
		p.expect(2*Silence, "a")
	})
	run(t, "long cut the other way", func(p *pair) {
		p.Cut(1, 2)
		p.send("a")
		p.expect(Silence, "a broke")
		p.send("b")
		p.beat()
		p.expect(time.Minute, "beat")
		p.HealAll()
		p.expect(0, "up")
	})
	run(t, "reset", func(p *pair) {
		p.Delay(2, 1, time.Second)
		p.send("a")
		p.Reset(1, 2)
		p.expect(0, "broke")
		p.expect(Redial, "up")
		p.send("b")
		p.expect(time.Second, "b")
	})
}

func TestDeath(t *testing.T) {
	run(t, "kill", func(p *pair) {
		p.Kill(2)
		p.send("a")
		p.expect(0, "broke gone")
		p.startSender()
		p.expect(Redial, "up")
	})
	run(t, "kill behind a cut", func(p *pair) {
		p.Isolate(2)
		p.Kill(2)
		p.expect(time.Minute, "broke")
		p.HealAll()
		p.expect(0, "gone")
	})
	run(t, "power off", func(p *pair) {
		p.PowerOff(2)
		p.expect(Silence-1, "")
		p.expect(time.Minute, "broke")
		p.startSender()
		p.beat()
		p.expect(0, "gone up beat")
	})
	run(t, "quick reboot", func(p *pair) {
		old := p.sender
		p.startSender()
		old.Send(1, &peer.Heartbeat{})
		p.expect(Redial, "broke gone up")
	})
}
