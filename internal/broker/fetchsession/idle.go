package fetchsession

import (
	"cmp"
	"slices"
	"sync"

	"sekali/internal/access/auth"
	"sekali/internal/storage/store"
	"sekali/meta"
)

// A partition of a session is active or idle, and a request reads only the active ones. A partition becomes idle when
// a response has left the client with nothing to learn about it. Reading it again would give the same result until one
// of three things changes, and each makes it active:
//
//   - what the client asks of it, which a request then lists;
//   - its log, which reports that through a plog.Subscription;
//   - the Conditions, which are compared before every read.
//
// A partition with an error, or with records that the client has not moved past, stays active.

// Conditions is all that the result of a read depends on, apart from the Want and the log. The caller takes it before
// it reads. Under the zero value no partition is idle.
type Conditions struct {
	Catalog   *store.Catalog
	Who       auth.Principal
	Rights    meta.Rev // of the ACLs
	Committed bool

	// Of a request that followers may serve.
	Rack string // empty for a debugging consumer
	View meta.Rev
}

// Active appends to dst the partitions that an incremental request has to read now, in order. It returns false if a
// later request has overtaken this one.
func (cx Context) Active(now Conditions, dst []Want) ([]Want, bool) {
	s := cx.Sess
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.epoch != cx.epoch {
		return dst, false
	}

	s.bell.reset() // first, so that a change is either collected or rings
	if now != s.conditions {
		s.conditions = now
		s.activateAll()
	}
	s.collect()

	slices.SortFunc(s.active, func(a, b *sessionPart) int { return cmp.Compare(a.turn, b.turn) })
	dst = slices.Grow(dst, len(s.active))
	for _, p := range s.active {
		dst = append(dst, p.Want)
	}
	return dst, true
}

// Notify calls wake once when a partition that Active left out may have records or an error, or when the request is
// overtaken. That may be at once. wake must not block.
func (cx Context) Notify(wake func()) {
	s := cx.Sess
	s.mu.Lock()
	waits := s.epoch == cx.epoch && s.bell.listen(wake)
	s.mu.Unlock()
	if !waits {
		wake()
	}
}

// rest makes a partition idle if the response has left the client at its end; under mu. The caller takes it off the
// active list.
func (s *Session) rest(p *sessionPart, a *Answered) {
	if a.AtEnd.Log != nil && !s.removed && s.conditions != (Conditions{}) {
		p.idle = s.inbox.Subscribe(a.AtEnd, s.conditions.Committed, p)
	}
}

// collect activates the partitions whose logs have changed; under mu.
func (s *Session) collect() {
	for sub := range s.inbox.Take() {
		s.activate(sub.Owner.(*sessionPart))
	}
}

func (s *Session) activate(p *sessionPart) {
	if p.idle != nil {
		p.idle.Cancel()
		p.idle = nil
		s.active = append(s.active, p)
	}
}

func (s *Session) activateAll() {
	for _, p := range s.parts {
		s.activate(p)
	}
}

// release ends all references between the session and logs, for good if it was removed from the cache. A request that
// is waiting wakes and reads all partitions.
func (s *Session) release(removed bool) {
	s.mu.Lock()
	s.removed = s.removed || removed
	s.conditions = Conditions{}
	s.activateAll()
	s.collect()
	s.mu.Unlock()
	s.bell.ring(nil)
}

// releaseRemoved releases the sessions that have left the cache. The caller holds no lock.
func (t *Cache) releaseRemoved() {
	t.mu.Lock()
	removed := t.removed
	t.removed = nil
	t.mu.Unlock()
	for _, s := range removed {
		s.release(true)
	}
}

// Sweep keeps sessions that their clients have abandoned from holding deleted logs in memory. They stay valid. Call it
// now and then.
func (t *Cache) Sweep() {
	var unused []*Session
	t.mu.Lock()
	now := t.clk.Mono()
	for _, s := range t.byID {
		if now-max(s.used, s.swept) > sessionEvict {
			s.swept = now
			unused = append(unused, s)
		}
	}
	t.mu.Unlock()

	for _, s := range unused {
		s.release(false)
	}
}

// bell wakes the request that waits on a session. It has a lock of its own because commit rounds ring it.
type bell struct {
	mu   sync.Mutex
	rung bool
	wake func()
}

func (b *bell) reset() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rung, b.wake = false, nil
}

// listen sets what the next ring calls; false: it has rung since the reset.
func (b *bell) listen(wake func()) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.rung {
		b.wake = wake
	}
	return !b.rung
}

func (b *bell) ring(error) {
	b.mu.Lock()
	wake := b.wake
	b.rung, b.wake = true, nil
	b.mu.Unlock()
	if wake != nil {
		wake()
	}
}
