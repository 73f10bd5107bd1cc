package trio

import (
	"math/rand/v2"
	"slices"
	"time"

	"sekali/fuzz/internal/ledger"
)

const ms = time.Millisecond

// script is what a seed decides.
type script struct {
	seed         uint64
	nodes        int32
	segmentBytes int
	syncFS       bool
	pace         time.Duration // the longest pause of a client between two requests
	txnPace      time.Duration // and between two transactions
	tv           int8          // transaction.version
	hold         time.Duration // how long compaction waits for an absent replica
	resumeAfter  time.Duration // how long two copies wait for the third after a power cut; 0: without an end
	steps        []step
	places       []place
	ids          bool // there is a topic with message ids
	idPlan       ledger.Plan
}

// step is one fault. Its node is chosen when it happens, by the role that it then has for a partition.
type step struct {
	wait      time.Duration // after the step before
	fault     *fault
	partition int
	role      role
	lasts     time.Duration
	dice      uint64 // for the fault's own choices
}

type role int

const (
	leader role = iota
	firstFollower
	secondFollower
)

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

func upTo(r *rand.Rand, d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d) + 1)) }

// newScript draws a few kinds of fault and uses only those, so that rare combinations come up often in some seeds.
// The seeds take turns to begin with each kind.
func newScript(seed uint64, from []fault) script {
	r := rand.New(rand.NewPCG(seed, 1))
	s := script{
		seed: seed, segmentBytes: pick(r, 1024, 2048, 8192), syncFS: r.IntN(5) == 0, pace: pick(r, 500*ms, 900*ms),
		hold: pick(r, 100*ms, 100*ms, time.Hour), txnPace: pick(r, 300*ms, 600*ms), tv: pick[int8](r, 1, 2, 2),
	}
	kinds := make([]*fault, 3+r.IntN(6))
	for i := range kinds {
		kinds[i] = &from[r.IntN(len(from))]
	}
	kinds[0] = &from[seed%uint64(len(from))]
	s.nodes = 3
	if slices.ContainsFunc(moveFaults, func(f fault) bool {
		return slices.ContainsFunc(kinds, func(kind *fault) bool { return kind.name == f.name })
	}) {
		s.nodes = pick[int32](r, 3, 4, 4, 4, 4, 5)
	}
	if slices.ContainsFunc(kinds, func(kind *fault) bool { return kind.name == rebuildFaults[0].name }) {
		s.nodes = pick[int32](r, 4, 5)
	}
	favourite := r.IntN(len(places))
	for range 6 + r.IntN(8) {
		s.steps = append(s.steps, step{
			wait:      upTo(r, pick(r, 5*ms, 100*ms, 600*ms, 1200*ms)),
			fault:     pick(r, kinds...),
			partition: pick(r, favourite, favourite, r.IntN(len(places))),
			role:      pick(r, leader, leader, firstFollower, secondFollower),
			lasts:     upTo(r, pick(r, 50*ms, 600*ms, 1500*ms, 3500*ms)),
			dice:      r.Uint64(),
		})
	}
	s.steps[0].fault = kinds[0]
	if slices.ContainsFunc(lastingFaults, func(f fault) bool { return f.name == kinds[0].name }) {
		s.steps = s.steps[:1]
	}
	// The end of that wait is safe with one bad disk, and not with two.
	if !slices.ContainsFunc(kinds, func(kind *fault) bool { return kind.name == twoBadDisks }) {
		s.resumeAfter = time.Second
	}
	s.drawIDs()
	return s
}
