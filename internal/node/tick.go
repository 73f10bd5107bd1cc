package node

import (
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

const (
	// TickEvery is how often the store does its housekeeping.
	TickEvery = time.Second

	// engineTickEvery is how often coordinator and groups look at their timers.
	engineTickEvery = 100 * time.Millisecond

	// NoteEvery is how often the store notes how far readers can see, with durability=written: what became visible since
	// is not told as lost after a power cut. The notes take one part in noteShare of the time at the most.
	NoteEvery = 100 * time.Millisecond
	noteShare = 10

	// reloadFirst and reloadMax bound the pause before a journal that could not be read is read again.
	reloadFirst = time.Second
	reloadMax   = time.Minute
)

// housekeep gives the store its turn once a second until Drain.
func (n *Node) housekeep() {
	told := map[store.TopicID]bool{}
	led := map[store.TP]steadyLeader{}
	idsTold := map[idTrouble]time.Duration{}

	for clock.SleepUnless(n.clk, TickEvery, n.draining) {
		if n.lockLost() {
			n.fail(nil)
			return
		}

		n.watchingDisk(func() {
			n.endDeletions(told)
			n.store.Tick()
		})
		n.tellIDs(idsTold)
		n.engine.Groups().Queues().Tend(n.ledLogStart)
		if n.member != nil {
			n.forgetShortened(led)
			n.member.pids.tend(n.engine.PIDs(), n.cfg.Meta)
		}
		if n.cfg.AfterTick != nil {
			n.cfg.AfterTick()
		}
	}
}

// lockLost reports whether the data directory or its lock was removed, moved or replaced.
func (n *Node) lockLost() bool {
	if n.lock == nil {
		return vfs.Lost(n.member.Lock)
	}
	return vfs.Lost(n.lock)
}

// noteHighs has the store note how far readers can see until Drain.
func (n *Node) noteHighs() {
	for wait := NoteEvery; clock.SleepUnless(n.clk, wait, n.draining); {
		began := n.clk.Mono()
		n.store.NoteHighs()
		wait = max(NoteEvery, noteShare*(n.clk.Mono()-began))
	}
}

// tickEngine lets time pass for coordinator and groups until Close: an EndTxn that waits for its markers is answered
// by it, also while the node drains.
func (n *Node) tickEngine() {
	for clock.SleepUnless(n.clk, engineTickEvery, n.closing) {
		n.engine.Tick()
		if n.member != nil {
			n.member.txns.Tick()
		}
	}
}
