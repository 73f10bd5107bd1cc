package broker

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/broker/fetchsession"
	"sekali/internal/storage/plog"
)

// conditions is what resolve and read1 consult besides the partition's log. Whatever else they come to depend on must
// be added here, or a session would miss its changes.
func (f *fetch) conditions() fetchsession.Conditions {
	s := f.c.s
	if s.clustered && s.core.Outdated() { // leadership is in doubt, which no log reports
		return fetchsession.Conditions{}
	}

	now := fetchsession.Conditions{Catalog: s.store.Catalog(), Committed: f.committed}
	if s.authorizer != nil {
		now.Who, now.Rights = f.c.Who(), s.auth.Revision()
	}
	if f.choice.allowsFollowers() {
		now.Rack, now.View = f.choice.rack, s.core.View().Rev()
	}
	return now
}

// selectActive sets the partitions that an incremental request reads. If a later request of the session has overtaken
// it, selectActive sends the error and returns false.
func (f *fetch) selectActive(now fetchsession.Conditions) (ok bool) {
	clear(f.wants)
	f.clearParts()
	f.wants, ok = f.cx.Active(now, f.wants[:0])
	f.grow(len(f.wants))
	if !ok {
		f.send(kerr.InvalidFetchSessionEpoch.Code, 0)
	}
	return ok
}

// limit is the offset below which the client may read.
func (p *fetchPart) limit(committed bool) int64 {
	if committed {
		return p.read.Stable
	}
	return p.read.High
}

// atEnd is fetchsession.Answered.AtEnd for a partition without an error.
func (p *fetchPart) atEnd(w *fetchsession.Want, committed bool) plog.Seen {
	if !p.readable() || p.download != nil || w.Offset < p.limit(committed) {
		return plog.Seen{}
	}
	return plog.Seen{Log: p.log, Epoch: p.epoch, Start: p.read.Start, Stable: p.read.Stable, High: p.read.High}
}

// warnOfFullSessions returns the cache's Full. It logs once, since such a client asks again with every Fetch.
func (s *Server) warnOfFullSessions() func(sessions, partitions int) {
	warned := false
	return func(sessions, partitions int) {
		if !warned {
			warned = true
			s.log.Warn("no room for a fetch session; further consumers name all their partitions in each request",
				"limit", "max.incremental.fetch.session.cache.slots, which is fixed", "sessions", sessions,
				"partitions", partitions)
		}
	}
}
