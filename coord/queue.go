package coord

import "sekali/internal/check"

// The run queue of a shard. Who finds it idle and puts something in has the turn, and sees to it that it is run.

func (s *shard) run() {
	for range s.wake {
		if s.drain() {
			return
		}
	}
}

// post puts fn at the end of the run queue, from any goroutine. False: the shard has stopped, fn will not run.
func (s *shard) post(fn func()) bool {
	ok, turn := s.enqueue(fn)
	switch {
	case !turn:
	case s.c.cfg.Inline:
		s.drain()
	default:
		s.wake <- struct{}{}
	}
	return ok
}

// call is post for a caller that holds no lock and will wait for what comes of fn: an idle shard is run by it, for
// callerPasses at most, which saves it to wake the shard's goroutine and to be woken in turn. What others post
// meanwhile is run with it: a write of theirs that stalls holds the caller, like all who come behind it, even if it has
// its answer.
func (s *shard) call(fn func()) bool {
	if s.c.cfg.Inline {
		return s.post(fn)
	}
	ok, turn := s.enqueue(fn)
	if turn && !s.borrow() {
		s.wake <- struct{}{}
	}
	return ok
}

// borrow runs the queue for a while. False: the turn is the goroutine's, which has more to do, or has to end.
func (s *shard) borrow() (done bool) {
	defer func() {
		// A caller may catch a panic and go on. The shard, left in the middle of a step, cannot.
		if v := recover(); v != nil {
			check.Fail("coord: shard %d: %v", s.index, v)
		}
	}()
	for range callerPasses {
		if ran, stopped := s.pass(); !ran {
			return !stopped
		}
	}
	return false
}

// enqueue reports whether fn was taken, and whether the caller has the turn now.
func (s *shard) enqueue(fn func()) (ok, turn bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return false, false
	}
	s.queue = append(s.queue, fn)
	turn, s.running = !s.running, true
	return true, turn
}

// drain runs the queue until it is empty and reports whether the shard has stopped.
func (s *shard) drain() bool {
	for {
		if ran, stopped := s.pass(); !ran {
			return stopped
		}
	}
}

// pass runs what is in the queue now. If there is nothing it gives the turn back, and tells whether the shard has
// stopped. Only who has the turn.
func (s *shard) pass() (ran, stopped bool) {
	s.mu.Lock()
	q := s.queue
	if len(q) == 0 {
		s.running = false
		stopped = s.stopped
		s.mu.Unlock()
		return false, stopped
	}
	s.queue, s.idle = s.idle[:0], nil
	s.mu.Unlock()
	for i, fn := range q {
		q[i] = nil
		fn()
	}
	s.idle = q
	return true, false
}
