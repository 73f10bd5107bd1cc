package store

import (
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/plog"
)

const (
	behindWriters = 2
	behindQueue   = 1024 // more logs than can be due at once in plog's memory

	// behindRest is how long the ring must stay quiet before all buffered appends are written. It exceeds the pauses of
	// a load, whose writes would otherwise shrink.
	behindRest = 200 * time.Millisecond
)

// writeBehind writes buffered appends to their segment files while the rounds go on through the ring. No round waits
// for it, and no acknowledgement depends on it: the ring has those bytes until a checkpoint has flushed the file.
type writeBehind struct {
	inline bool // under a simulated clock, so that a run can be repeated
	due    chan *part
	quiet  chan struct{} // of one place: the rounds have paused
}

func newWriteBehind(c clock.Clock) *writeBehind {
	return &writeBehind{inline: clock.Simulated(c), due: make(chan *part, behindQueue), quiet: make(chan struct{}, 1)}
}

// start runs the writers until the store stops.
func (b *writeBehind) start(s *Store) {
	if b.inline {
		return
	}

	s.loops.Go(func() { b.completeAtRest(s) })
	for range behindWriters {
		s.loops.Go(func() {
			for {
				select {
				case p := <-b.due:
					b.write(p)
				case <-s.stop:
					return
				}
			}
		})
	}
}

// completeAtRest writes what is buffered whenever the node comes to rest. Tools that know nothing of the ring then find
// every record in the segment files.
func (b *writeBehind) completeAtRest(s *Store) {
	for {
		select {
		case <-b.quiet:
		case <-s.stop:
			return
		}

		rounds := s.wal.rounds.Load()
		if !clock.SleepUnless(s.c.Clock, behindRest, s.stop) || s.wal.rounds.Load() != rounds {
			continue
		}

		s.parts(func(p *part) {
			if l := p.log.Load(); l != nil && p.logged.Load() {
				plog.WriteBehind(l)
			}
		})
	}
}

// paused says that the rounds have paused. It does not wait.
func (b *writeBehind) paused() {
	select {
	case b.quiet <- struct{}{}:
	default:
	}
}

// add asks for a write, and does not wait. If the queue is full, the log's next round asks again.
func (b *writeBehind) add(p *part) {
	if p.behind.Swap(true) {
		return
	}
	if b.inline {
		b.write(p)
		return
	}

	select {
	case b.due <- p:
	default:
		p.behind.Store(false)
	}
}

func (*writeBehind) write(p *part) {
	defer p.behind.Store(false)
	if l := p.log.Load(); l != nil {
		plog.WriteBehind(l)
	}
}
