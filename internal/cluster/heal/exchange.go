package heal

import (
	"bytes"
	"errors"

	"sekali/internal/cluster/peer"
	"sekali/internal/patch"
	"sekali/store"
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
	c := call{node, make(chan peer.RangeResponse, 1)}
	s.mu.Lock()
	s.sessions++
	session, up := s.sessions, s.up[node]
	if up {
		s.calls[session] = c
	}
	s.mu.Unlock()
	if !up {
		return patch.Piece{}, false
	}
	s.cfg.Net.Send(node, &peer.Replication{
		RangeRequests: []peer.RangeRequest{{TP: tp, Session: session, First: first, Next: next}},
	})
	ctx, done := s.bounded()
	defer done()
	select {
	case r := <-c.response:
		return patch.Piece{Data: r.Data, High: r.High, Dense: r.Dense, Deleted: r.Deleted, Resumes: r.Resumes}, !r.Failed
	case <-ctx.Done():
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.calls, session)
		return patch.Piece{}, false
	}
}

func (s *Service) serve(to int32, r peer.RangeRequest) {
	p, err := s.read(r)
	if err != nil {
		p = patch.Piece{}
	}
	s.sent.Add(int64(len(p.Data)))
	s.cfg.Net.Send(to, &peer.Replication{RangeResponses: []peer.RangeResponse{{
		Session: r.Session, Failed: err != nil,
		Data: p.Data, High: p.High, Dense: p.Dense, Deleted: p.Deleted, Resumes: p.Resumes,
	}}})
}

func (s *Service) read(r peer.RangeRequest) (p patch.Piece, err error) {
	v := s.cfg.View()
	if v.Partition(r.TP) == nil {
		return p, store.ErrUnknownPartition
	}
	c, err := s.cfg.Store.Copy(placeOf(v, r.TP))
	if err != nil {
		return p, err
	}
	if p, err = c.Files.Read(r.First, r.Next, pieceBytes); len(p.Data) == 0 && c.Log != nil {
		readable(c.Log, r.First)                 // this copy may not know of its own damage
		if err = c.Log.SyncFiles(); err == nil { // the latest batches may be in memory only
			p, err = c.Files.Read(r.First, r.Next, pieceBytes)
		}
	}
	if !c.Current() {
		err = errors.Join(err, store.ErrReplaced)
	}
	return p, err
}
