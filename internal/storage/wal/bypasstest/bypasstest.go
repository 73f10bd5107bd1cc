// Package bypasstest turns the bypass of the write-ahead log on and off for fault tests, through wal.ForceBypass.
package bypasstest

import (
	"math/rand/v2"
	"sync/atomic"
)

// State is what a crash would meet.
type State int32

// The states of a Switch.
const (
	Unused    State = iota // no log has bypassed the ring yet
	Bypassing              // a log has, and the bypass is still on
	Returned               // the logs use the ring again
)

// Switch changes between the ring and the bypass at random. Equal seeds and calls give equal decisions.
type Switch struct {
	dice    *rand.Rand
	longest int

	on    bool
	above int64 // only logs with more bytes bypass the ring
	left  int   // decisions until the next change

	state atomic.Int32
}

// New returns a Switch that makes at most so many decisions between two changes.
func New(seed uint64, longest int) *Switch {
	dice := rand.New(rand.NewPCG(seed, 0))
	return &Switch{dice: dice, longest: longest, on: dice.IntN(2) == 0}
}

// Takes reports whether a log with so many bytes in a round bypasses the ring. Calls must not overlap.
func (s *Switch) Takes(offered int64) bool {
	if s.left == 0 {
		s.change(offered)
	}
	s.left--

	if !s.on {
		s.state.CompareAndSwap(int32(Bypassing), int32(Returned))
		return false
	}

	takes := offered > s.above
	if takes {
		s.state.Store(int32(Bypassing))
	}
	return takes
}

// change lets half of the bypasses leave the smaller logs in the ring, as a real one does. Their rounds use both ways.
func (s *Switch) change(offered int64) {
	s.on = !s.on
	s.left = 1 + s.dice.IntN(s.longest)

	s.above = 0
	if s.dice.IntN(2) == 0 {
		s.above = offered - 1
	}
}

// State may be called from any goroutine.
func (s *Switch) State() State { return State(s.state.Load()) }
