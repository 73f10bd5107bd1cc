package clock

import (
	"math"
	"slices"
	"time"
)

// Ages may include downtime. What gives clients time to come back must not, and counts running time instead. This file
// carries that time across starts, so that many brief runs add up to a long one.

// startsShare bounds the starts of a History: thinning them hides at most this part of a running time.
const startsShare = 16

// Start is a moment at which the node began to serve.
type Start struct {
	At  int64 `json:"at"`  // passed time
	Ran int64 `json:"ran"` // the milliseconds for which the node has run since
}

// BeginRun counts the time from now on as running time, for later processes.
func (k *Calm) BeginRun() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.began, k.running = k.passed(), true
}

// ForgetRuns drops the running time so far. It is for a node that runs, but that some clients cannot use.
func (k *Calm) ForgetRuns() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.starts, k.began = nil, k.passed()
}

// allStarts returns the starts as the next process needs them; under mu.
func (k *Calm) allStarts(now int64) []Start {
	if !k.running {
		return slices.Clone(k.starts)
	}

	// Add the present run to each start. A start is left out if its neighbours differ by little: see startsShare.
	all := make([]Start, 0, len(k.starts)+1)
	for _, s := range slices.Concat(k.starts, []Start{{At: k.began}}) {
		s.Ran += now - k.began
		if n := len(all); n >= 2 && all[n-2].Ran-s.Ran <= s.Ran/startsShare {
			all = all[:n-1]
		}
		all = append(all, s)
	}
	return all
}

// RanWithin returns for how long earlier processes have surely run within the last so many milliseconds. It is 0
// unless c is a Calm.
func RanWithin(c Clock, ms int64) time.Duration {
	k, _ := c.(*Calm)
	if k == nil {
		return 0
	}

	k.mu.Lock()
	defer k.mu.Unlock()

	from := k.passed() - min(ms, -Always)
	ran := int64(0)
	for _, s := range k.starts {
		before := max(from-s.At, 0) // the node may have run for all of that
		ran = max(ran, s.Ran-before)
	}
	return Millis(ran)
}

// Ran is RanWithin for all time.
func Ran(c Clock) time.Duration { return RanWithin(c, math.MaxInt64) }

// LastRun returns for how long the process before this one ran, or 0.
func (k *Calm) LastRun() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()

	if len(k.starts) == 0 {
		return 0
	}
	return Millis(k.starts[len(k.starts)-1].Ran)
}

// FirstRunIn divides the passed time into periods of so many milliseconds, and reports whether no earlier process
// started in the same one as this. It picks the runs that do work which is too costly for every run.
func (k *Calm) FirstRunIn(period int64) bool {
	k.mu.Lock()
	defer k.mu.Unlock()

	period = max(period, 1)
	n := len(k.starts)
	return n == 0 || k.starts[n-1].At/period != k.began/period
}
