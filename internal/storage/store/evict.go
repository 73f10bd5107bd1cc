package store

import "slices"

// newlyRemoved lists the partitions whose replica has been taken off this node. The watch's goroutine calls it.
func (s *Store) newlyRemoved() (parts []*part) {
	if s.cl.Removed == nil {
		return nil
	}
	for _, t := range s.cat.Load().ByID {
		for _, p := range t.parts {
			if p.hosted && s.cl.Removed(p.tp) {
				parts = append(parts, p)
			}
		}
	}
	slices.SortFunc(parts, comparePlaces)
	return parts
}

// evict hides copies and queues them for their removal. The watch's goroutine calls it. A copy is never shown again
// once it is evicted: if the partition comes back meanwhile, it gets an empty log afterwards.
func (s *Store) evict(parts []*part) {
	if len(parts) == 0 {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range parts {
		p.hosted = false
		if !p.evicted {
			p.evicted = true
			s.cl.evicted = append(s.cl.evicted, p)
			s.cl.weigh(p)
		}
		p.evictions.Add(1)
	}

	s.cl.due = slices.DeleteFunc(s.cl.due, func(p *part) bool { return p.evicted })
	s.refresh(parts)
}

// shownFault is why the catalog shows no log of a partition, or nil; under Store.mu.
func (p *part) shownFault() error {
	switch {
	case !p.evicted:
		return p.fault
	case p.hosted:
		return ErrPending
	}
	return ErrNotHosted
}

// removeEvicted removes the evicted copies, the ledger's entries last. After an error they stay queued; under
// member.disk.
func (s *Store) removeEvicted() error {
	s.mu.Lock()
	parts := slices.Clone(s.cl.evicted)
	s.mu.Unlock()
	if len(parts) == 0 {
		return nil
	}

	held := slices.DeleteFunc(slices.Clone(parts), func(p *part) bool { return p.away.Load() })
	for _, p := range held {
		if l := p.log.Load(); l != nil {
			l.Resign() // its waiters must not hear that the topic is deleted: the next leader may commit their batches
		}
	}
	if err := s.vacate(held, Marks{}); err != nil {
		return err
	}

	for _, p := range held {
		p.away.Store(true)
	}
	if err := s.makingRoom(len(parts), s.fileReplicas); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range parts {
		if !p.evicted { // its topic was deleted meanwhile
			continue
		}

		// shownFault goes by evicted, so it is asked before that is cleared.
		p.fault = p.shownFault()
		p.evicted = false
		if p.hosted {
			s.cl.due = append(s.cl.due, p)
		}
	}
	s.cl.evicted = slices.DeleteFunc(s.cl.evicted, func(p *part) bool { return !p.evicted })
	return nil
}
