package main

import (
	"fmt"
	"math/rand/v2"
	"time"

	"sekali/fuzz/internal/campaign"
	"sekali/internal/localcluster"
)

// plan is what a seed decides. The scheduling is not part of it, so the files differ a little from run to run.
type plan struct {
	seed    uint64
	harm    harm
	target  target
	victim  int // index of the node whose files are harmed
	killAll bool
	large   bool

	before, after time.Duration // of paced load, around the moment of the earlier state
	restart       bool          // the victim is restarted after that moment
	burst         int           // batches that are acknowledged in the burst that the kill interrupts
	starts        []start

	// Whether the victim leads every partition: before the kill, so that it is the first choice of each election; and in
	// the end, so that its indexes, producer state and message ids are the ones in use.
	leadsFirst, leadsLast bool
}

type start struct {
	pause time.Duration
	node  int
}

func newPlan(seed uint64) plan {
	rng := rand.New(rand.NewPCG(seed, 0))
	var weighted []target
	for _, t := range targets {
		for range t.weight {
			weighted = append(weighted, t)
		}
	}
	// The stored high watermarks lag by up to 2 s, so the longer times let them move.
	const short, long = 300 * time.Millisecond, 2500 * time.Millisecond
	p := plan{
		seed: seed, target: campaign.Pick(rng, weighted...),
		harm:   campaign.Pick(rng, bit, bit, truncation, missing, earlier),
		victim: rng.IntN(localcluster.Size), killAll: rng.IntN(4) > 0, large: rng.IntN(2) == 0,
		before: campaign.Pick(rng, short, long), after: campaign.Pick(rng, 0, short, long),
		restart: rng.IntN(5) == 0,
		burst:   3 + rng.IntN(10), leadsFirst: rng.IntN(2) == 0, leadsLast: rng.IntN(3) > 0,
	}
	if p.target.directory {
		p.harm = campaign.Pick(rng, missing, earlier, earlier, earlier)
	}
	if *recent {
		p.target, p.harm, p.killAll = target{name: activeSegment}, bit, true
	}
	p.large = p.large || p.target.name == sealedSegment
	if !p.killAll {
		p.starts = []start{{campaign.Pick(rng, 0, short, long), p.victim}}
		return p
	}
	// In a long pause before the last start, two nodes decide without the third.
	order := rng.Perm(localcluster.Size)
	p.starts = []start{
		{0, order[0]}, {campaign.Pick(rng, 0, short, time.Second), order[1]},
		{campaign.Pick(rng, 0, short, long, long, 2*long), order[2]},
	}
	return p
}

func (p plan) String() string {
	killed, size := "one", "small"
	if p.killAll {
		killed = "all"
	}
	if p.large {
		size = "large"
	}
	text := fmt.Sprintf("%s, %s, node %d; %s batches; kill %s; start", p.target.name, p.harm, p.victim+1, size, killed)
	for _, s := range p.starts {
		if s.pause > 0 {
			text += fmt.Sprintf(" (%v)", s.pause)
		}
		text += fmt.Sprint(" ", s.node+1)
	}
	return text
}
