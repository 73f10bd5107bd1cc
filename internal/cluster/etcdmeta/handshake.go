package etcdmeta

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
)

// Raft takes two entries with the same term and index for the same entry. Between two histories that does not hold: a
// leader would append its writes to the other history, count acknowledgements of entries that their sender lacks, or
// never commit again. So after a start or an absence raft hears a member only once the two have compared their
// databases. That needs no quorum, since the one with the later revision can judge the other. It shows nothing
// until both histories have a write of their own; before that, package bootstrap lets the longer one win the election.

// handshakePath takes a question on etcd's port.
const handshakePath = "/sekali/handshake"

// Handshakes are repeated after so many election timeouts, and a member is shut out after so many with neither a
// handshake nor a connection. The repeats keep a link open on which only one side can dial, and show a difference that
// has arisen since the last one.
const repeatAfter, absentAfter = 4, 10

// gate knows which members raft may exchange messages with. One that is added after the start is let in at once. If it
// was added while this member was absent, its own gate is shut.
type gate struct {
	s         *Store
	transport *rafthttp.Transport

	mu    sync.Mutex
	peers map[uint64]*contact
}

type contact struct {
	shut, asking bool
	differs      bool          // by the last handshake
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

	c := g.peers[member]
	now, election := g.s.cfg.Clock.Mono(), g.s.cfg.Election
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

	askedLately := now-c.asked < repeatAfter*election
	decided := !c.shut || c.differs
	if c.asking || (decided && askedLately) {
		return false
	}
	c.asking = true
	return true
}

// turn shuts or opens the gate for a known member; under mu. It avoids the transport's CutPeer and MendPeer, which
// panic or hang if they are repeated on a member that has joined.
func (g *gate) turn(member uint64, shut bool) {
	g.peers[member].shut = shut
	if peer, ok := g.transport.Get(types.ID(member)).(rafthttp.Pausable); ok && shut {
		peer.Pause()
	} else if ok {
		peer.Resume()
	}
}

// ask tries one handshake.
func (g *gate) ask(m Member) {
	if differ, err := g.exchange(g.s.life, m); err == nil {
		g.conclude(m.ID, m.Node, differ)
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	g.peers[m.ID].asking = false
	g.peers[m.ID].asked = g.s.cfg.Clock.Mono()
}

// exchange has a member judge this one's claim. One that is behind responds with its own. If that is part of this
// member's history, it is sent back, so that the other can open its gate even if it cannot dial.
func (g *gate) exchange(ctx context.Context, m Member) (differ bool, err error) {
	s := g.s
	own, err := s.claim(ctx)
	if err != nil {
		return false, err
	}

	q := s.question(own)
	q.To, q.Addr = m.ID, s.cfg.Peers[s.cfg.NodeID]
	r, err := ask(ctx, s.client, s.dialed(m), handshakePath, q)
	if err != nil || r.Claim == nil {
		return r.Verdict == differs, err
	}

	if s.judge(ctx, *r.Claim, own.Rev) == differs {
		return true, nil
	}
	q.Claim = *r.Claim
	_, err = ask(ctx, s.client, s.dialed(m), handshakePath, q)
	return false, err
}

// respond answers a handshake. If the other member is ahead, this one cannot judge it, and returns its own claim.
func (g *gate) respond(ctx context.Context, q question) (response, error) {
	s := g.s
	addr := s.listed(q.Node)
	elsewhere := addr != "" && addr != q.Addr
	if q.To != uint64(s.srv.MemberID()) || elsewhere {
		return response{}, errors.New("one of the two members is at another address")
	}

	own, err := s.claim(ctx)
	if err != nil || q.Rev > own.Rev {
		return response{Claim: &own}, err
	}
	r := response{Verdict: s.judge(ctx, q.Claim, own.Rev)} // none is the best that a compacted revision can get
	if ctx.Err() == nil {
		g.conclude(q.Member, q.Node, r.Verdict == differs)
	}
	return r, ctx.Err()
}

// conclude ends a handshake. After a difference the audit asks the others, and stops the member that they contradict.
func (g *gate) conclude(member uint64, node int32, differ bool) {
	s := g.s
	g.mu.Lock()
	if c := g.peers[member]; c != nil {
		c.heard, c.differs = s.cfg.Clock.Mono(), differ
		g.turn(member, differ)
	}
	g.mu.Unlock()

	if differ {
		s.note(node, differs)
		s.checkFile() // a leader whose old revisions are damaged would keep a sound member out for good
	}
	if _, known := s.differing.Load(node); known { // it may have ended, or the others may have had no quorum before
		nudge(s.suspect)
	}
}

// admits decides on a message that comes in a request of its own, which a paused peer would still deliver.
func (g *gate) admits(member uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	c := g.peers[member]
	return c == nil || !c.shut
}
