package store

import (
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/wal"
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

// ripen makes more rounds due, once in a period.
func (p *wiper) ripen() {
	c := &p.w.s.c
	period := wipePeriod
	if !c.Recycle {
		period = wipePeriodShort
	}

	if r, now := p.w.ring.Load(), c.Clock.Mono(); r != nil && now-p.ripenedAt >= period {
		p.ripenedAt = now
		r.Ripen()
	}
}

// due returns the ring if it has something to wipe.
func (p *wiper) due() *wal.Ring {
	if r := p.w.ring.Load(); r != nil && r.WipeDue() {
		return r
	}
	return nil
}

// step wipes a piece; under syncer.turn, since the ring takes one write at a time.
func (p *wiper) step(r *wal.Ring) {
	if err := r.Wipe(); err != nil {
		p.w.failed(err)
	}
}

// run wipes between the rounds until nothing is due, a checkpoint may be, or stop is closed.
func (p *wiper) run(stop <-chan struct{}) {
	p.ripen()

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

// finish is run without pauses, for a simulated clock; under syncer.turn. What ripens waits for the next call: a
// simulated jump of the clock also brings a checkpoint, and the wipe should meet rounds that count.
func (p *wiper) finish() {
	for r := p.due(); r != nil; r = p.due() {
		p.step(r)
	}
	p.ripen()
}
