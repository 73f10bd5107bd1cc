package heal

import (
	"bytes"
	"errors"

	"sekali/internal/cluster/peer"
	"sekali/internal/storage/patch"
	"sekali/internal/storage/store"
)

// pieceBytes is the size from which a response takes no further batch. Replication shares the link.
const pieceBytes = 1 << 20

// call is a request that waits for its response.
type call struct {
	to       int32
	response chan peer.RangeResponse // of one place
}

// Up reports that the link to a node is established. It does not block, nor do Broke and Receive.
func (s *Service) Up(node int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.up[node] = true
	s.links++
}

// Broke reports that the link to a node is down; with gone, that its process has ended, which says nothing of a link
// to the next one.
func (s *Service) Broke(node int32, gone bool) {
	if gone {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.up[node] = false
	for session := range s.calls {
		s.finish(node, peer.RangeResponse{Session: session, Failed: true})
	}
}

// finish ends a call to a node; under mu.
func (s *Service) finish(from int32, r peer.RangeResponse) {
	if c, ok := s.calls[r.Session]; ok && c.to == from {
		delete(s.calls, r.Session)
		c.response <- r
	}
}

// Receive takes over a message for which HasRange is true.
func (s *Service) Receive(from int32, m *peer.Replication) {
	defer m.Done()
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, r := range m.RangeResponses {
		r.Data = bytes.Clone(r.Data)
		s.received.Add(int64(len(r.Data)))
		s.finish(from, r)
	}

	for _, r := range m.RangeRequests {
		if s.ctx.Err() == nil {
			s.running.Go(func() { s.work(s.serving, func() { s.serve(from, r) }) })
		}
	}
}

// ask returns what a node has of a range; false if it does not say.
func (s *Service) ask(node int32, tp peer.TP, first, next int64) (patch.Piece, bool) {
	r := s.request(node, peer.RangeRequest{TP: tp, First: first, Next: next})
	return patch.Piece{
		Data: r.Data, High: r.High, Dense: r.Dense, Deleted: r.Deleted, Resumes: r.Resumes, Unsure: r.Unsure,
		Ends: r.Ends, Keeps: r.Keeps, Shortened: r.Shortened, NodeEpoch: r.NodeEpoch,
	}, !r.Failed
}

// request returns the response of a node, which may be this one. If none comes, it has Failed.
func (s *Service) request(node int32, r peer.RangeRequest) peer.RangeResponse {
	if node == s.cfg.ID {
		return s.respond(r)
	}

	c := call{node, make(chan peer.RangeResponse, 1)}
	s.mu.Lock()
	s.sessions++
	session, up := s.sessions, s.up[node]
	if up {
		s.calls[session] = c
	}
	s.mu.Unlock()
	if !up {
		return peer.RangeResponse{Failed: true}
	}

	r.Session = session
	s.cfg.Net.Send(node, &peer.Replication{RangeRequests: []peer.RangeRequest{r}})

	ctx, done := s.bounded()
	defer done()
	select {
	case response := <-c.response:
		return response
	case <-ctx.Done():
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.calls, session)
		return peer.RangeResponse{Failed: true}
	}
}

func (s *Service) serve(to int32, r peer.RangeRequest) {
	response := s.respond(r)
	s.sent.Add(int64(len(response.Data)))
	s.cfg.Net.Send(to, &peer.Replication{RangeResponses: []peer.RangeResponse{response}})
}

func (s *Service) respond(r peer.RangeRequest) peer.RangeResponse {
	p, err := s.read(r)
	if err != nil {
		p = patch.Piece{}
	}
	return peer.RangeResponse{
		Session: r.Session, Failed: err != nil, NoSpace: p.Resumes > 0 && s.lacksSpace(r),
		Data: p.Data, High: p.High, Dense: p.Dense, Deleted: p.Deleted, Resumes: p.Resumes, Unsure: p.Unsure,
		Ends: p.Ends, Keeps: p.Keeps, Shortened: p.Shortened, NodeEpoch: s.cfg.Agent.Epoch(),
	}
}

func (s *Service) copyOf(tp peer.TP) (*store.Copy, error) {
	v := s.cfg.View()
	if v.Partition(tp) == nil {
		return nil, store.ErrUnknownPartition
	}
	return s.cfg.Store.Copy(placeOf(v, tp))
}

// read returns what this node's copy has of a range, whether it is open or not, and how far its word can be trusted.
func (s *Service) read(r peer.RangeRequest) (p patch.Piece, err error) {
	c, err := s.copyOf(r.TP)
	if err == nil && c.Foreign() { // not an empty response: the id may be what is damaged
		err = store.ErrIdentity
	}
	if err != nil {
		return p, err
	}

	// A copy that cannot be written still gives what its files have. But it must not say that it lacks a range, which
	// may be in its write-ahead log: the asker would cut that range, or list it as lost.
	unsettled := c.Settle()
	p, err = c.Files.Read(r.First, r.Next, pieceBytes)
	if len(p.Data) == 0 {
		err = errors.Join(err, unsettled)
	}
	if len(p.Data) == 0 && c.Log != nil {
		readable(c.Log, r.First) // this copy may not know of its own damage
		err = errors.Join(err, c.Log.Err())
	}

	if c.Log == nil && !c.Files.Undecided && len(p.Data) == 0 && p.Resumes == 0 {
		p.Unsure = true // no recovery has reached its end
	}
	if !p.Ends && c.Log == nil {
		p.Ends = s.discards(r.TP, r.First)
	}
	p.Shortened = p.Shortened || c.Shortened() || s.cfg.Receipts.Misses(r.TP, c.Log)

	if !c.Current() {
		err = errors.Join(err, store.ErrReplaced)
	}
	return p, err
}
