// Package imaging takes an image of a whole cluster, for a backup that is restored as a single node.
//
// The logs of several nodes cannot stand still at one moment. Instead all coordinators hold new decisions back and
// complete the earlier ones. Every image taken then has all records and the marker of each decided transaction, and no
// marker of any other; a restore aborts those. The internal topics come first, so that no committed offset lies beyond
// the image of its partition. Trims wait too. If a leadership has changed or a hold has run out meanwhile, all is taken
// again. The copying comes after the hold.
package imaging

import (
	"bytes"
	"sync"
	"sync/atomic"
	"time"

	"sekali/coord"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/replica"
	"sekali/internal/storage/store"
)

const (
	// holdMax is how long decisions are held back at most, whatever becomes of the backup.
	holdMax = 2 * time.Second
	// commitWait is how long a leader waits for its followers.
	commitWait = 5 * time.Second
	// stepWait and readWait are how long a response may take.
	stepWait = 2 * commitWait
	readWait = 2 * time.Minute
	// retryFor and retryEvery: an image is tried again until a failover is over.
	retryFor   = 6 * time.Second
	retryEvery = 200 * time.Millisecond

	// The images travel in pieces, behind which a batch may have to wait; window of them may be on their way.
	pieceBytes = 128 << 10
	window     = 8
)

// Config is what New needs.
type Config struct {
	ID          int32
	Incarnation string // differs at every start
	Net         peer.Net
	Clock       clock.Clock
	View        func() *cluster.View // the latest published one
	Store       *store.Store
	Replicas    *replica.Manager
	Txns        *coord.Coordinator
	Trims       *TrimGate
}

// Service is one node's part in backups, its own and those of other nodes. Any goroutine may use it.
type Service struct {
	c  Config
	wg sync.WaitGroup

	journalHolds atomic.Int32

	mu      sync.Mutex
	closed  bool
	taking  bool // an Image of this node exists
	lastID  int64
	sources map[int64]*source // by session: the leaders that this node reads from
	served  map[int32]*session
}

// New returns a service, which starts nothing until it is used.
func New(c Config) *Service {
	return &Service{c: c, lastID: peer.FirstID(c.Incarnation), sources: map[int64]*source{}, served: map[int32]*session{}}
}

// Close ends the sessions that the node serves, and waits until their images are released.
func (s *Service) Close() {
	s.mu.Lock()
	s.closed = true
	for node := range s.served {
		s.endSession(node)
	}
	s.mu.Unlock()
	s.wg.Wait()
}

// Broke reports that the link to a node is down, which ends all that the two do together. It does not block.
func (s *Service) Broke(node int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endSession(node)
	for _, src := range s.sources {
		if src.node == node {
			src.deliver(peer.BackupResponse{Failure: "the link to it broke"})
		}
	}
}

// Receive takes a message for which HasBackup holds, and calls its Done. It does not block.
func (s *Service) Receive(from int32, m *peer.Replication) {
	defer m.Done()
	for _, req := range m.BackupRequests {
		if !s.accept(from, req) && req.Step != peer.BackupEnd {
			s.respond(from, peer.BackupResponse{Session: req.Session, Failure: "it has given up its images"})
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, resp := range m.BackupResponses {
		if src := s.sources[resp.Session]; src != nil && src.node == from {
			resp.Data = bytes.Clone(resp.Data)
			src.deliver(resp)
		}
	}
}

// accept passes a request to its session. A node has one at a time.
func (s *Service) accept(from int32, req peer.BackupRequest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if req.Step == peer.BackupBegin && !s.closed {
		s.endSession(from)
		s.served[from] = &session{s: s, to: from, id: req.Session,
			requests: make(chan peer.BackupRequest, 2*window), ended: make(chan struct{})}
		s.wg.Go(s.served[from].run)
	}

	served := s.served[from]
	if served == nil || served.id != req.Session {
		return false
	}

	// The session ends at its last step, and also if its queue overflows, since this must not block.
	if req.Step != peer.BackupEnd {
		select {
		case served.requests <- req:
			return true
		default:
		}
	}
	s.endSession(from)
	return false
}

// endSession is called under mu.
func (s *Service) endSession(node int32) {
	if served := s.served[node]; served != nil {
		close(served.ended)
		delete(s.served, node)
	}
}

func (s *Service) respond(to int32, resp peer.BackupResponse) {
	s.send(to, &peer.Replication{BackupResponses: []peer.BackupResponse{resp}})
}

func (s *Service) send(to int32, m *peer.Replication) {
	if to == s.c.ID {
		s.Receive(to, m)
		return
	}
	s.c.Net.Send(to, m)
}

// after returns a channel that is closed in d, and what stops its timer.
func (s *Service) after(d time.Duration) (<-chan struct{}, clock.Timer) {
	late := make(chan struct{})
	return late, s.c.Clock.AfterFunc(d, func() { close(late) })
}
