package broker

import (
	"errors"
	"time"
)

const (
	// hangLookEvery is how often a cluster node looks whether its disk hangs.
	hangLookEvery = 250 * time.Millisecond

	// stuckAfter is how long a request may take that arrives while the disk hangs. A report of the status takes a second.
	stuckAfter = 2 * time.Second
)

var errDiskHangs = errors.New("the disk of this node hangs; use another node")

// diskHangs returns errDiskHangs while a cluster node sends its clients away for that. A single node never does.
func diskHangs(s *Server) error {
	if s.clustered && s.core.Hung() {
		return errDiskHangs
	}
	return nil
}

// closeStuckConns closes the connections whose clients wait on a disk that hangs, until the server stops.
//
// A request cannot be taken back from the disk, and may still take effect. A closed connection says just that, and
// makes every client ask for the new leader. It also frees the requests that wait behind the stuck one.
//
// This has a goroutine of its own, because the sweeper takes locks that a stuck request may hold.
func closeStuckConns(s *Server) {
	for s.sleep(hangLookEvery) {
		// What is under way at first has mostly waited since the disk stopped.
		for waiting := waitingConns(s); s.core.Hung(); {
			for c, oldest := range waiting {
				// The oldest response that it owed at the last look is still outstanding.
				if c.slots.head.Load() == oldest {
					c.close(errDiskHangs)
					c.leave() // its goroutines end only when the disk returns
				}
			}

			waiting = waitingConns(s)
			if !s.sleep(stuckAfter) {
				return
			}
		}
	}
}

// waitingConns returns, while the disk hangs, the connections that owe a response, each with the number of its oldest.
func waitingConns(s *Server) map[*conn]uint64 {
	if !s.core.Hung() {
		return nil
	}

	waiting := map[*conn]uint64{}
	for _, c := range s.open() {
		if oldest := c.slots.head.Load(); oldest < c.slots.tail.Load() {
			waiting[c] = oldest
		}
	}
	return waiting
}
