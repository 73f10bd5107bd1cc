package etcdmeta

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.uber.org/zap"

	"sekali/internal/cluster/metacheck"
)

const (
	// comparePath takes a question on etcd's port.
	comparePath = "/sekali/compare"
	// compareTimeout bounds one question, and quorumWait the wait for a quorum within it.
	compareTimeout, quorumWait = 5 * time.Second, 2 * time.Second
	questionBytesMax           = 4 << 20
)

var (
	// ErrForked is the failure of a member whose files pass every test, and whose history is not the majority's.
	ErrForked = errors.New("this node's metadata has another history than the cluster's")
	// ErrDisputed says that two members differ and no majority has decided between them.
	ErrDisputed = errors.New("the metadata differs between nodes")
)

// question asks a member whether a claim is part of its history.
type question struct {
	Cluster uint64 `json:"cluster"`
	Member  uint64 `json:"member"`
	Node    int32  `json:"node"`
	metacheck.Claim
	// Rejected says that the sender has rejected this member's database.
	Rejected bool `json:"rejected,omitempty"`
	// A handshake names the member that it is meant for and the sender's address, since members move and are copied.
	To   uint64 `json:"to,omitempty"`
	Addr string `json:"addr,omitempty"`
}

func (s *Store) question(c metacheck.Claim) question {
	return question{Cluster: uint64(s.srv.Cluster().ID()), Member: uint64(s.srv.MemberID()), Node: s.cfg.NodeID, Claim: c}
}

// verdict is empty if nothing could be compared.
type verdict string

const (
	agrees  verdict = "agrees"
	differs verdict = "differs"
)

// response is given only with a quorum, except in a handshake.
type response struct {
	Verdict verdict `json:"verdict"`
	Rev     int64   `json:"revision"`
	// Acknowledged is the last raft entry that the asking member has acknowledged. Only the leader knows it.
	Acknowledged uint64 `json:"acknowledged,omitempty"`
	// Claim is that of the responding member, in a handshake in which it is behind.
	Claim *metacheck.Claim `json:"claim,omitempty"`
}

func ask(ctx context.Context, client *http.Client, addr, path string, q question) (r response, err error) {
	text, _ := json.Marshal(q) // numbers
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, urlOf(addr)+path, bytes.NewReader(text))
	if err != nil {
		return r, err
	}
	got, err := client.Do(request)
	if err != nil {
		return r, err
	}
	defer func() { _ = got.Body.Close() }() // only read

	if got.StatusCode != http.StatusOK {
		return r, errors.New(got.Status)
	}
	err = json.NewDecoder(io.LimitReader(got.Body, questionBytesMax)).Decode(&r)
	return r, err
}

func newClient(info transport.TLSInfo) (*http.Client, error) {
	tr, err := transport.NewTransport(info, time.Second)
	if err != nil {
		return nil, err
	}
	tr.DisableKeepAlives = true
	return &http.Client{Transport: tr, Timeout: compareTimeout}, nil
}

// poll counts the verdicts on one member.
type poll struct {
	voters              []int32
	agreeing, differing []int32
}

func (p *poll) count(node int32, v verdict) {
	switch v {
	case agrees:
		p.agreeing = append(p.agreeing, node)
	case differs:
		p.differing = append(p.differing, node)
		slices.Sort(p.differing)
	}
}

// majority reports whether the nodes include more than half of the voters. Learners among them do not count.
func (p *poll) majority(nodes []int32) bool {
	others := slices.DeleteFunc(slices.Clone(p.voters), func(id int32) bool { return slices.Contains(nodes, id) })
	return 2*len(others) < len(p.voters)
}

func (p *poll) disputed() error {
	return fmt.Errorf("%w: this one and %v; start the remaining nodes, which decide", ErrDisputed, p.differing)
}

// Consult holds the files of a member that has not started against those that are Running. It returns a
// *metacheck.Damage if the leader knows that they have lost entries, ErrForked, or ErrDisputed if those that respond
// all differ. Raft would panic at the first, and mix two histories in the others.
func Consult(ctx context.Context, cfg Config) error {
	info, err := cfg.writeTLS(zap.NewNop())
	if err != nil {
		return fmt.Errorf("etcd's directory: %w", err)
	}
	client, err := newClient(info)
	if err != nil {
		return err
	}

	f := cfg.Files
	q := question{Cluster: f.Cluster, Member: f.Member, Node: cfg.NodeID, Claim: f.Claim}
	p := poll{voters: VotersOf(f)}
	var acknowledged uint64

	var mu sync.Mutex
	var calls sync.WaitGroup
	for node, addr := range cfg.Running {
		calls.Go(func() {
			r, _ := ask(ctx, client, addr, comparePath, q) // else no verdict
			mu.Lock()
			defer mu.Unlock()
			p.count(node, r.Verdict)
			acknowledged = max(acknowledged, r.Acknowledged)
		})
	}
	calls.Wait()

	switch {
	case p.majority(p.differing):
		return cfg.forked(p.differing, f.Sealed > 0)
	case len(p.differing) > 0 && len(p.agreeing) == 0:
		return p.disputed()
	case acknowledged > f.Last.Index:
		return metacheck.MarkOutdated(cfg.Dir)
	}
	return nil
}

// consultAgain covers the committed entries that a crash had kept from the database, and loads them for the
// handshakes. The member still sends nothing.
func (s *Store) consultAgain() (err error) {
	if !s.files.Pending {
		return nil
	}

	for s.srv.AppliedIndex() < s.files.Committed.Index {
		select {
		case <-s.srv.StoppingNotify():
			return nil // it was removed, which watchServer reports
		default:
		}
		if !s.sleep(s.life, time.Millisecond) {
			return context.Cause(s.life)
		}
	}

	if s.srv.KV().Rev() == s.files.Claim.Rev {
		return nil
	}
	if err := s.load(); err != nil {
		return err
	}

	cfg := s.cfg
	cfg.Files = new(*s.files)
	cfg.Files.Claim, err = s.claim(s.life)
	if err != nil {
		return err
	}
	return Consult(s.life, cfg)
}

// VotersOf returns the nodes that vote, by a stopped member's files.
func VotersOf(f *metacheck.Files) []int32 { return Voters(membersOf(f.Members)) }

// Verify returns when the member has caught up and a majority of the voters holds the same content (R17). Nothing may
// act on its content before. If a majority holds another, the member fails with ErrForked.
func (s *Store) Verify(ctx context.Context) error {
	ctx, leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()

	for wait := pause; ; wait = min(2*wait, s.cfg.Election) {
		// A member of another history may never catch up, so it compares in any case.
		_, err := s.boundedBarrier(ctx)
		if s.compare(ctx, true) && err == nil {
			s.verified.Store(true)
			nudge(s.suspect) // the members that it has not waited for
			return nil
		}
		if !s.sleep(ctx, wait) {
			return s.ended(ctx)
		}
	}
}

// Verified reports whether Verify has succeeded.
func (s *Store) Verified() bool { return s.verified.Load() }

// boundedBarrier returns one of etcd's revisions.
func (s *Store) boundedBarrier(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, quorumWait)
	defer cancel()
	rev, err := s.Barrier(ctx)
	return etcdRev(rev), err
}

// compare reports whether a majority agrees with this member, and fails it if one differs. With hurry it waits for no
// more members than it needs. It leaves etcd's alarm alone, which would stop the writes of sound members too.
func (s *Store) compare(ctx context.Context, hurry bool) bool {
	claim, err := s.claim(ctx)
	if err != nil {
		return false // compacted meanwhile, or stopping
	}

	members := s.Members()
	p := poll{voters: Voters(members), agreeing: []int32{s.cfg.NodeID}}
	ctx, enough := context.WithCancel(ctx)
	defer enough()

	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, m := range members {
		calls.Go(func() {
			var v verdict
			if m.Node != s.cfg.NodeID {
				v = s.compareWith(ctx, m, claim)
				s.note(m.Node, v)
			}

			mu.Lock()
			defer mu.Unlock()
			p.count(m.Node, v)
			if hurry && p.majority(p.agreeing) {
				enough()
			}
		})
	}
	calls.Wait()

	if p.majority(p.differing) {
		s.checkDatabase(s.cache.now.Load()) // damage, if it is that, is the better explanation
		s.fail(s.cfg.forked(p.differing, s.sealed.Load() > 0))
	}
	return p.majority(p.agreeing)
}

// compareWith asks one member whether the claim is part of its history. The verdict is empty if that stays open.
func (s *Store) compareWith(ctx context.Context, m Member, claim metacheck.Claim) verdict {
	m.Addr = s.route(m)
	q := s.question(claim)
	q.Rejected = s.rejected.Load() == m.ID
	r, err := ask(ctx, s.client, m.Addr, comparePath, q)

	// A member that shuts the leader out has no quorum to respond with. The leader can still have one, with a member
	// that has not seen the difference, and would then never meet the majority that contradicts it.
	if _, known := s.differing.Load(m.Node); err != nil && known && s.Leader() != noNode {
		if differ, _ := s.gate.exchange(ctx, m); differ { // an error gives no verdict
			return differs
		}
	}

	if r.Verdict == agrees && r.Rev > claim.Rev { // a member that has skipped entries agrees on all that it has
		if own, err := s.boundedBarrier(ctx); err != nil {
			return ""
		} else if own < r.Rev {
			return differs
		}
	}
	return r.Verdict
}

// note remembers which nodes differ from this one. A new difference has this member check itself and ask all others.
func (s *Store) note(node int32, v verdict) {
	switch v {
	case agrees:
		s.differing.Delete(node)
	case differs:
		if _, known := s.differing.Swap(node, true); !known {
			s.cfg.Log.Error("the metadata differs between this node and another; the one that a majority contradicts "+
				"stops, and its log has the next step", "other", node)
			nudge(s.suspect)
		}
	}
}

// Differing returns the nodes whose metadata was not this member's when they were last compared.
func (s *Store) Differing() (nodes []int32) {
	for _, m := range s.Members() {
		if _, ok := s.differing.Load(m.Node); ok {
			nodes = append(nodes, m.Node)
		}
	}
	return nodes
}
