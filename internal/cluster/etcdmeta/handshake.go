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

// handshakePath takes a question on etcd's port.
const handshakePath = "/sekali/handshake"

// Handshakes are repeated after so many election timeouts, and a member is shut out after so many with neither a
// handshake nor a connection. The repeats keep a link open on which only one side can dial, and show a difference that
// has arisen since the last one.
const repeatAfter, absentAfter = 4, 10

// gate knows which members raft may exchange messages with. A member that is added later starts out open: it is either
// new, or has shut its own gate to one that was absent.
type gate struct {
	s         *Store
	transport *rafthttp.Transport

	mu    sync.Mutex
	peers map[uint64]*contact
}

type contact struct {
	shut, asking bool
	asked, heard time.Duration // this member's last attempt; the last handshake or connection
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
	c, now, election := g.peers[member], g.s.cfg.Clock.Mono(), g.s.cfg.Election
	if c == nil {
		c = &contact{asked: now, heard: now}
		g.peers[member] = c
	}
	// This also holds if this process stood still. It is repeated, since etcd makes new peers when it applies a snapshot.
	if c.shut || now-c.heard > absentAfter*election {
		g.turn(member, true)
	}
	if !g.transport.ActiveSince(types.ID(member)).IsZero() {
		c.heard = now
	}
	if c.asking || !c.shut && now-c.asked < repeatAfter*election {
		return false
	}
	c.asking = true
	return true
}

// turn needs mu and a known member. It avoids the transport's CutPeer and MendPeer, which panic or hang if they are
// repeated on a member that has joined.
func (g *gate) turn(member uint64, shut bool) {
	g.peers[member].shut = shut
	if peer, ok := g.transport.Get(types.ID(member)).(rafthttp.Pausable); ok && shut {
		peer.Pause()
	} else if ok {
		peer.Resume()
	}
}

// ask tries one handshake. Releases up to 0.3.0 know none, and are compared only once there is a quorum.
func (g *gate) ask(m Member) {
	s := g.s
	if claim, err := s.claim(s.life); err == nil {
		q := s.question(claim)
		q.To = m.ID
		r, err := ask(s.life, s.client, s.dialed(m), handshakePath, q)
		if err == nil || errors.Is(err, errEarlierVersion) {
			g.conclude(m.ID, m.Node, r.Verdict == differs || r.Claim != nil && s.refutes(s.life, *r.Claim))
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.peers[m.ID].asking, g.peers[m.ID].asked = false, s.cfg.Clock.Mono()
}

// respond cannot judge an asker that is ahead. That one judges the response, and shuts its own gate if they differ.
func (g *gate) respond(ctx context.Context, q question) (response, error) {
	if q.To != uint64(g.s.srv.MemberID()) {
		return response{}, errors.New("another member has this address")
	}
	own, err := g.s.claim(ctx) // first, so that one of the two judges even if this member moves on meanwhile
	if err != nil {
		return response{}, err
	}
	refuted := g.s.refutes(ctx, q.Claim)
	if g.conclude(q.Member, q.Node, refuted); refuted {
		return response{Verdict: differs}, nil
	}
	return response{Claim: &own}, nil
}

// conclude ends a handshake. After a difference the audit asks the others, and stops the member that they contradict.
func (g *gate) conclude(member uint64, node int32, differ bool) {
	if differ {
		g.s.note(node, differs)
		nudge(g.s.suspect) // also for a known difference, since the others may have had no quorum before
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if c := g.peers[member]; c != nil {
		c.heard = g.s.cfg.Clock.Mono()
		g.turn(member, differ)
	}
}

// admits decides on a message that comes in a request of its own, which a paused peer would still deliver.
func (g *gate) admits(member uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	c := g.peers[member]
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
