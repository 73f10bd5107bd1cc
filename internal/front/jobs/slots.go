package jobs

import (
	"container/list"
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// extraMax is how many records a worker may hold beyond its slots, unless twice its slots is more.
	extraMax = 4096
	// extraBytesMax is the size of the records without a slot from which on a worker takes no extra ones.
	extraBytesMax = 32 << 20

	// aheadFor is the work that a worker takes ahead, so that its slots stay busy while a take waits for its flush.
	aheadFor = 40 * time.Millisecond
	// shortJob is the mean time of a job above which a worker takes nothing ahead, since that would gain little.
	shortJob = 100 * time.Millisecond
	// slotWaitMax is how long a record waits for a slot before it returns to the queue.
	slotWaitMax = 250 * time.Millisecond

	// commitWaitMax is how long a job may wait for its round before no further function is called. That bounds the
	// calls which a crash repeats.
	commitWaitMax = 500 * time.Millisecond
)

// slots limit how many functions run at once, and decide how many records the worker takes. A job is first ready, then
// has a slot, and then waits for its round. A job that is reported alone keeps its slot to its end. So does every job
// of a worker with one slot.
type slots struct {
	all     int
	now     func() time.Duration
	changed chan struct{} // wakes await

	mu         sync.Mutex
	free       int
	ready      []*job    // the oldest first
	finished   list.List // when each job that waits for its round gave up its slot, the oldest first
	unfinished int       // all jobs
	bytes      int       // of the records of the jobs without a slot

	extra int           // how many records the worker may hold beyond its slots
	took  time.Duration // the running mean of how long a job has its slot
}

// slot is a job's share of that state, under the same mutex.
type slot struct {
	held     bool
	since    time.Duration
	finished *list.Element
}

func newSlots(n int, now func() time.Duration) *slots {
	return &slots{all: n, free: n, now: now, changed: make(chan struct{}, 1)}
}

// await returns how many records to take, once that is worth a request. One goroutine alone calls it.
func (s *slots) await(ctx context.Context) (int, error) {
	for {
		if n := s.wanted(); n > 0 {
			return n, nil
		}

		select {
		case <-s.changed:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// wanted returns how many records to take now.
func (s *slots) wanted() int {
	s.mu.Lock()
	defer s.mu.Unlock()

	extra, ahead := s.extra, 0
	if s.bytes >= extraBytesMax {
		extra = 0
	}
	if s.took <= shortJob { // the other half of the extra records is for jobs that wait for their rounds
		ahead = int(min(int64(aheadFor/max(s.took/time.Duration(s.all), 1)), int64(extra/2)))
	}

	if s.stalled() || len(s.ready) > ahead/2 {
		return 0
	}
	return max(min(s.free+ahead-len(s.ready), s.all+extra-s.unfinished), 0)
}

// readyFor estimates how long the ready jobs will keep the slots busy, up to aheadFor.
func (s *slots) readyFor() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return min(s.took/time.Duration(s.all)*time.Duration(len(s.ready)), aheadFor)
}

// stalled reports whether a job has waited too long for its round; under mu.
func (s *slots) stalled() bool {
	oldest := s.finished.Front()
	return oldest != nil && s.now()-oldest.Value.(time.Duration) > commitWaitMax
}

// allowExtra lets the worker hold one more record for each of so many jobs that have committed. A worker whose commits
// all fail thus takes no more records than it has slots.
func (s *slots) allowExtra(jobs int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all > 1 {
		s.extra = min(s.extra+jobs, max(2*s.all, extraMax))
	}
}

// forbidExtra takes back what allowExtra has allowed, after a round has failed or records were taken in vain.
func (s *slots) forbidExtra() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.extra = 0
}

// admit makes jobs ready, and launches as many as it can. It reports whether any has to wait.
func (s *slots) admit(jobs []*job) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, j := range jobs {
		s.bytes += j.Bytes
	}
	s.unfinished += len(jobs)
	s.ready = append(s.ready, jobs...)

	s.launchReady()
	return len(s.ready) > 0
}

// withdraw returns the ready jobs that were taken until then. They never get a slot, and must still leave.
func (s *slots) withdraw(until time.Duration) []*job {
	s.mu.Lock()
	defer s.mu.Unlock()

	n := 0
	for n < len(s.ready) && s.ready[n].taken <= until {
		n++
	}
	late := slices.Clone(s.ready[:n])
	s.ready = slices.Delete(s.ready, 0, n)
	return late
}

// finish passes on the slot of a job that is about to join a round.
func (s *slots) finish(j *job) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.vacate(j)
	j.slot.finished = s.finished.PushBack(s.now())
	s.launchReady()
}

// leave forgets jobs that have ended. It takes those of a round at once, so that one take replaces them all.
func (s *slots) leave(jobs []*job) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, j := range jobs {
		if j.slot.held {
			s.vacate(j)
		}
		if j.slot.finished != nil {
			s.finished.Remove(j.slot.finished)
		}
		s.bytes -= j.Bytes
	}
	s.unfinished -= len(jobs)

	s.launchReady()
}

// vacate frees a job's slot; under mu.
func (s *slots) vacate(j *job) {
	j.slot.held = false
	s.free++
	s.bytes += j.Bytes
	s.took += (s.now() - j.slot.since - s.took) / 8
}

// launchReady gives the free slots to ready jobs, unless the worker stops or is stalled; under mu.
func (s *slots) launchReady() {
	for s.free > 0 && len(s.ready) > 0 && s.ready[0].taking.Err() == nil && !s.stalled() {
		j := s.ready[0]
		s.ready[0], s.ready = nil, s.ready[1:]

		j.slot.held, j.slot.since = true, s.now()
		s.free--
		s.bytes -= j.Bytes
		j.launch()
	}

	select {
	case s.changed <- struct{}{}:
	default:
	}
}

func (s *slots) anyUnfinished() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unfinished > 0
}
