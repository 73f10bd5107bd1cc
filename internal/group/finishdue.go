package group

import "context"

// FinishDue is a Tick that returns when every shard has had it, or when ctx ends. It reports whether an expiry, a
// rewrite or a queue's write is under way that another call would bring forward.
func (m *Manager) FinishDue(ctx context.Context) (more bool) {
	shards := m.all()
	busy, posted := make(chan bool, len(shards)), 0
	for _, s := range shards {
		if s.ready.Load() && s.post(func() { busy <- s.finishDue() }) {
			posted++
		}
	}

	for range posted {
		select {
		case b := <-busy:
			more = more || b
		case <-ctx.Done():
			return false
		}
	}
	return more
}

func (s *shard) finishDue() (more bool) {
	s.fire()
	if !s.closing && s.queues.WriteNow() {
		return true
	}

	begun := s.rewrite.active || len(s.expiry.todo) > 0
	resting := s.inflight == 0 && !s.timers.Due(s.now()) // as a rewrite does while it waits for a transaction
	return begun && !resting && !s.closing
}
