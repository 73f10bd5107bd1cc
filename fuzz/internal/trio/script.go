package trio

import (
	"math/rand/v2"
	"time"
)

const ms = time.Millisecond

// script is what a seed decides.
type script struct {
	seed         uint64
	segmentBytes int
	syncFS       bool
	pace         time.Duration // the longest pause of a client between two requests
	hold         time.Duration // how long compaction waits for an absent replica
	steps        []step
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
func newScript(seed uint64, from []fault) script {
	r := rand.New(rand.NewPCG(seed, 1))
	s := script{
		seed: seed, segmentBytes: pick(r, 1024, 2048, 8192), syncFS: r.IntN(5) == 0, pace: pick(r, 300*ms, 500*ms),
		hold: pick(r, 100*ms, 100*ms, time.Hour),
	}
	kinds := make([]*fault, 3+r.IntN(6))
	for i := range kinds {
		kinds[i] = &from[r.IntN(len(from))]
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
	return s
}
