package serve

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
)

const (
	firstEpoch = 0  // opens a session
	finalEpoch = -1 // closes it

	memberBytesMax = 255
	// sessionPartsMax bounds the partitions of all sessions together.
	sessionPartsMax = 1 << 20
)

type sessionKey struct{ group, member string }

// session is what one member fetches from this node, and the receipts that it was handed. Leader.mu guards it.
type session struct {
	sessionKey
	epoch     int32 // of the next request
	parts     map[Key]struct{}
	held      map[Key]*receipts
	conn      <-chan struct{} // identifies the connection that opened it
	unbind    func() bool     // keeps the end of that connection from ending it
	interrupt func()          // ends its latest fetch
}

// fault says why the request is malformed as a whole, or returns "".
func (r *Request) fault() string {
	switch {
	case r.Group == "":
		return "The group id is missing."
	case r.Session && (r.Member == "" || len(r.Member) > memberBytesMax):
		return "The member id must have 1 to 255 bytes."
	case r.Session && r.Fetch && r.Epoch == firstEpoch &&
		slices.ContainsFunc(r.Parts, func(a Asked) bool { return len(a.Acks) > 0 }):
		return "A request that opens a session cannot acknowledge records."
	}
	return ""
}

// advance finds or opens the session of a request, and applies the request's epoch and partitions; under mu.
func (l *Leader) advance(conn context.Context, req *Request) (*session, *kerr.Error) {
	key := sessionKey{req.Group, req.Member}
	s := l.sessions[key]
	switch opens := req.Epoch == firstEpoch; {
	case opens && !req.Fetch:
		return nil, kerr.InvalidShareSessionEpoch
	case l.closing, s == nil && !opens:
		return nil, kerr.ShareSessionNotFound
	case req.Epoch == finalEpoch:
		return s, nil
	case !opens && req.Epoch != s.epoch:
		return nil, kerr.InvalidShareSessionEpoch
	case s == nil && len(l.sessions) >= l.c.SessionsMax,
		req.Fetch && l.sessionParts+s.lacks(req.Parts) > sessionPartsMax:
		return nil, kerr.ShareSessionLimitReached
	case opens:
		s = l.open(conn, key)
	}

	s.epoch = req.Epoch%math.MaxInt32 + 1
	if req.Fetch {
		l.sessionParts -= len(s.parts)
		for _, a := range req.Parts {
			s.parts[a.Key] = struct{}{}
		}
		for _, k := range req.Forget {
			delete(s.parts, k)
		}
		l.sessionParts += len(s.parts)
	}
	return s, nil
}

// lacks counts the partitions that are new to a session, which may be nil.
func (s *session) lacks(parts []Asked) (n int) {
	if s == nil {
		return len(parts)
	}

	for _, a := range parts {
		if _, ok := s.parts[a.Key]; !ok {
			n++
		}
	}
	return n
}

// open returns a session without partitions. It keeps the receipts of one that it replaces.
func (l *Leader) open(conn context.Context, key sessionKey) *session {
	s := l.sessions[key]
	if s == nil {
		s = &session{sessionKey: key, held: map[Key]*receipts{}, interrupt: func() {}}
		l.sessions[key] = s
		l.ending.Add(1)
	} else {
		s.unbind()
	}

	l.sessionParts -= len(s.parts)
	s.parts, s.conn = map[Key]struct{}{}, conn.Done()
	s.unbind = context.AfterFunc(conn, func() { l.end(s, conn.Done()) })
	return s
}

// end closes a session and releases its records. With conn, it does so only if the session still belongs to that.
// If the coordinator is away, the locks expire.
func (l *Leader) end(s *session, conn <-chan struct{}) {
	l.mu.Lock()
	otherConn := conn != nil && conn != s.conn
	if l.sessions[s.sessionKey] != s || otherConn {
		l.mu.Unlock()
		return
	}
	defer l.ending.Done()

	delete(l.sessions, s.sessionKey)
	l.sessionParts -= len(s.parts)
	s.unbind()
	s.interrupt()
	held, stopping := s.held, l.closing
	s.held = nil
	l.mu.Unlock()

	select {
	case <-l.c.Stopped:
		stopping = true
	default:
	}

	call := share.Call{Group: s.group, Session: true}
	for _, k := range slices.SortedFunc(maps.Keys(held), Key.compare) {
		// The end of the connection is a failure of the worker, unless this node stops or has lost the partition. Without
		// conn, the client has closed the session itself.
		r, how := held[k], share.Release
		if _, code := l.c.Lead(k); stopping || code != 0 {
			how = share.Return
		} else if conn == nil {
			how = share.Leave
		}
		addAcks(&call, r.tp, r.epoch, r.all(how))
	}

	if len(call.Parts) > 0 {
		l.call(call)
	}
}
