package store

import (
	"sync"

	"sekali/internal/clock"
	"sekali/plog"
)

const (
	behindWriters = 2
	behindQueue   = 1024 // more logs than can be due at once in plog's memory
)

// writeBehind writes buffered appends to their segment files while the rounds go on through the ring. No round waits
// for it, and no acknowledgement depends on it: the ring has those bytes until a checkpoint has flushed the file.
type writeBehind struct {
	inline bool // under a simulated clock, so that a run can be repeated
	due    chan *part
}

func newWriteBehind(c clock.Clock) *writeBehind {
	return &writeBehind{inline: clock.Simulated(c), due: make(chan *part, behindQueue)}
}

// start runs the writers until stop is closed.
func (b *writeBehind) start(loops *sync.WaitGroup, stop <-chan struct{}) {
	if b.inline {
		return
	}
	for range behindWriters {
		loops.Go(func() {
			for {
				select {
				case p := <-b.due:
					b.write(p)
				case <-stop:
					return
				}
			}
		})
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
