package jobs

import (
	"context"
	"sync"
)

// undecidedMax is how many rounds may have freed their slots before their transactions are decided. A worker thus has
// at most 1 + undecidedMax times as many records as slots.
const undecidedMax = 2

// slots limit how many jobs run at once. A job has one from its take until it ends, or until its round frees it.
type slots struct {
	freed chan struct{} // wakes await

	mu         sync.Mutex
	free       int
	unfinished int // jobs, with or without a slot
	undecided  int // rounds that have called freeEarly, and have unfinished jobs
}

// slot is a job's share of that state, under the same mutex.
type slot struct {
	freed       bool
	leftInRound *int // after freeEarly, the unfinished jobs of its round
}

func newSlots(n int) *slots { return &slots{free: n, freed: make(chan struct{}, 1)} }

// await returns the number of free slots, once there is one. One goroutine alone calls it and occupy.
func (s *slots) await(ctx context.Context) (int, error) {
	for {
		s.mu.Lock()
		free := s.free
		s.mu.Unlock()
		if free > 0 {
			return free, nil
		}

		select {
		case <-s.freed:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// occupy gives a free slot to a job and its successors. The last of them calls leave.
func (s *slots) occupy() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free--
	s.unfinished++
}

func (s *slots) leave(j *job) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unfinished--
	s.vacate(j)

	if left := j.slot.leftInRound; left != nil {
		*left--
		if *left == 0 {
			s.undecided--
		}
	}
}

// freeAll frees the slots of a round that has committed. It frees them at once, so that one take fills them all.
func (s *slots) freeAll(jobs []*job) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, j := range jobs {
		s.vacate(j)
	}
}

// freeEarly is freeAll for a round that lacks only its decision. It reports false if too many do. A round counts until
// its last job has ended, or a worker whose commits all fail would take records without end.
func (s *slots) freeEarly(jobs []*job) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.undecided == undecidedMax {
		return false
	}

	s.undecided++
	left := new(len(jobs))
	for _, j := range jobs {
		j.slot.leftInRound = left
		s.vacate(j)
	}
	return true
}

// vacate frees a job's slot if it still has one; under mu.
func (s *slots) vacate(j *job) {
	if j.slot.freed {
		return
	}

	j.slot.freed = true
	s.free++
	select {
	case s.freed <- struct{}{}:
	default:
	}
}

func (s *slots) anyUnfinished() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unfinished > 0
}

func (s *slots) anyUndecided() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.undecided > 0
}
