package store

import (
	"time"

	"sekali/internal/clock"
	"sekali/internal/wal"
)

const (
	// A round is wiped one to two periods after its checkpoint, unless the ring has lapped by then. With walAge, that
	// leaves over three minutes of recycle.Lifetime for the wiping itself.
	wipePeriod = 3 * time.Minute
	// wipePeriodShort is for a node that does not recycle files, whose operator wants deleted bytes gone soon.
	wipePeriodShort = 10 * time.Second

	// wipeRest is how many times as long as a step the pause after it lasts, in which the rounds have the disk.
	wipeRest = 3
)

// wiper overwrites the ring's old copies of records, so that deleted ones leave the disk. It belongs to whoever runs
// the checkpoints.
type wiper struct {
	w         *writeAhead
	ripenedAt time.Duration
}

// due returns the ring if it has something to wipe.
func (p *wiper) due() *wal.Ring {
	c, r := &p.w.s.c, p.w.ring.Load()
	if r == nil {
		return nil
	}

	period := wipePeriod
	if !c.Recycle {
		period = wipePeriodShort
	}
	if now := c.Clock.Mono(); now-p.ripenedAt >= period {
		p.ripenedAt = now
		r.Ripen()
	}

	if !r.WipeDue() {
		return nil
	}
	return r
}

// step wipes a piece; under syncer.turn, since the ring takes one write at a time.
func (p *wiper) step(r *wal.Ring) {
	if err := r.Wipe(); err != nil {
		p.w.failed(err)
	}
}

// run wipes between the rounds until nothing is due, a checkpoint may be, or stop is closed.
func (p *wiper) run(stop <-chan struct{}) {
	clk, turn := p.w.s.c.Clock, &p.w.s.sync.turn
	for r := p.due(); r != nil; r = p.due() {
		turn.Lock()
		began := clk.Mono()
		p.step(r)
		took := clk.Mono() - began
		turn.Unlock()

		if !clock.SleepUnless(clk, wipeRest*took, stop) || len(p.w.wake) > 0 {
			return
		}
	}
}

// finish is run without pauses, for a simulated clock; under syncer.turn.
func (p *wiper) finish() {
	for r := p.due(); r != nil; r = p.due() {
		p.step(r)
	}
}
