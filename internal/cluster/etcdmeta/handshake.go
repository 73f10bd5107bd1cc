package etcdmeta

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"

	"sekali/internal/cluster/metacheck"
)

// Raft takes two entries with the same term and index for the same entry. Between two histories that does not hold: a
// leader would append its writes to the other history, count acknowledgements of entries that their sender lacks, or
// never commit again. So after a start or an absence raft hears a member only once the two have compared their
// databases. That needs no quorum, since the one with the later revision can judge the other.

const (
	// handshakePath takes a question on etcd's port.
	handshakePath = "/sekali/handshake"
	// absence is the number of election timeouts without a connection after which a member needs a new handshake.
	absence = 10
)

// gate knows which members raft may exchange messages with. One that it has not seen yet has no history of its own.
type gate struct {
	s         *Store
	transport *rafthttp.Transport

	mu    sync.Mutex
	peers map[uint64]*contact
}

type contact struct {
	shut, asking bool
	heard        time.Duration // when it was last connected
}

// shutAll is called before a member starts on existing files, while its transport is paused.
func (g *gate) shutAll() {
	for _, m := range g.s.Members() {
		g.peers[m.ID] = &contact{shut: true}
	}
}

func (g *gate) run() {
	for ok := true; ok; ok = g.s.sleep(g.s.life, g.s.cfg.Election/2) {
		for _, m := range g.s.Members() {
			if m.Node != g.s.cfg.NodeID && g.due(m.ID) {
				g.s.srv.GoAttach(func() { g.ask(m) })
			}
		}
	}
}

// due shuts out a member that has been absent, and reports whether the caller is to ask it for a handshake.
func (g *gate) due(member uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	c, now := g.peers[member], g.s.cfg.Clock.Mono()
	if c == nil {
		c = &contact{heard: now}
		g.peers[member] = c
	}
	c.shut = c.shut || now-c.heard > absence*g.s.cfg.Election // also if this process was the one that stood still
	if !g.transport.ActiveSince(types.ID(member)).IsZero() {
		c.heard = now
	}
	if !c.shut {
		return false
	}
	g.transport.CutPeer(types.ID(member)) // each time, since etcd makes its peers anew when it applies a snapshot
	idle := !c.asking
	c.asking = true
	return idle
}

// ask tries one handshake. Releases up to 0.3.0 know none, and are compared only once there is a quorum.
func (g *gate) ask(m Member) {
	s := g.s
	if claim, err := s.claim(s.life); err == nil {
		r, err := ask(s.life, s.client, s.dialed(m), handshakePath, s.question(claim))
		if err == nil && (r.Verdict == differs || r.Claim != nil && s.refutes(s.life, *r.Claim)) {
			g.reject(m.ID, m.Node)
		} else if err == nil || errors.Is(err, errEarlierVersion) {
			g.open(m.ID)
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.peers[m.ID].asking = false
}

// respond lets the asking member in unless this one refutes it. If it is ahead, it judges the response and stays out.
func (g *gate) respond(ctx context.Context, q question) (response, error) {
	if g.s.refutes(ctx, q.Claim) {
		g.reject(q.Member, q.Node)
		return response{Verdict: differs}, nil
	}
	own, err := g.s.claim(ctx)
	if err == nil {
		g.open(q.Member)
	}
	return response{Claim: &own}, err
}

func (g *gate) open(member uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if c := g.peers[member]; c != nil {
		c.shut, c.heard = false, g.s.cfg.Clock.Mono()
		g.transport.MendPeer(types.ID(member))
	}
}

func (g *gate) reject(member uint64, node int32) {
	g.s.note(node, differs)
	g.mu.Lock()
	defer g.mu.Unlock()
	if c := g.peers[member]; c != nil {
		c.shut = true
		g.transport.CutPeer(types.ID(member))
	}
}

// admits decides on a message that comes in a request of its own, which a paused transport would still deliver.
func (g *gate) admits(member uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	c := g.peers[member]
	if c != nil && !c.shut {
		c.heard = g.s.cfg.Clock.Mono() // the transport counts it as absent if only it can dial
	}
	return c == nil || !c.shut
}

// refutes reports whether a claim differs from a revision that this member has applied.
func (s *Store) refutes(ctx context.Context, c metacheck.Claim) bool {
	applied := etcdRev(s.cache.now.Load().rev)
	if c.Rev > applied || s.judge(ctx, c, applied) != differs {
		return false
	}
	s.checkFile() // a leader whose old revisions are damaged would keep a sound member out for good
	return true
}
