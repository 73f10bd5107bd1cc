package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"sekali/fuzz/internal/campaign"
)

const day = 24 * time.Hour

// kind is a family of mistakes.
type kind struct {
	name     string
	nodes    []int    // the sizes of cluster on which it is made
	variants []string // which its rounds take in turn
	absences []string // likewise, if a node or a mirror is away while the mistake is taken back
	make     func(*round, context.Context) error

	aged     bool // the records are older than a mistaken retention before it is made
	shared   bool // on a cluster it can be made on one node or on all
	goesBack bool // the operator returns to an earlier state, and so confirms plans that name a loss
	powerCut bool // a kill counts as a power cut
}

var (
	both    = []int{1, 3}
	offsets = []string{"40d ahead", "400d ahead", "40d behind", "400d behind"}
)

var kinds = []*kind{
	{name: "empty settings file", nodes: both, make: (*round).emptyFile, aged: true, shared: true},
	{name: "one file keeps less", nodes: []int{3}, make: (*round).shorterFile, aged: true, variants: []string{
		"log.retention.ms=3d", "log.retention.ms=1s", "log.retention.bytes=0", "log.cleanup.policy=compact,delete",
		"offsets.retention.minutes=1",
	}},
	{name: "all files keep less", nodes: both, make: (*round).shorterFiles, aged: true},
	{name: "wrong clock at boot", nodes: both, make: (*round).wrongAtBoot, shared: true, variants: offsets},
	{name: "wrong clock later", nodes: both, make: (*round).wrongLater, shared: true, variants: offsets},
	{name: "backfill", nodes: both, make: (*round).backfill, variants: []string{plainTopic, tieredTopic}},
	{name: "test copy", nodes: both, make: (*round).testCopy},
	{name: "older snapshot", nodes: both, make: (*round).olderSnapshot, goesBack: true,
		variants: []string{inPlace, "copied back"}},
	{name: "restore", nodes: both, make: (*round).restore, aged: true, goesBack: true,
		variants: []string{freshBackup, staleBackup}},
	{name: "AlterConfigs", nodes: both, make: (*round).alterConfigs},
	{name: "queue deleted", nodes: both, make: (*round).deleteQueue},
	{name: "lost manifest", nodes: both, make: (*round).loseManifest, variants: []string{removed, flipped}},
	{name: "lost object", nodes: both, make: (*round).loseObject, variants: []string{removed, flipped}},
	{name: "lost disk, late node", nodes: []int{3, 5}, make: (*round).loseDisk, powerCut: true},
	{name: "taken back", nodes: []int{3}, make: (*round).takeBack, variants: slipNames(),
		absences: []string{paused, cutOff, down}},
	{name: "taken back from a mirror", nodes: both, make: (*round).takeBackFromMirror, absences: []string{paused, down}},
	{name: "workers stop", nodes: both, make: (*round).stopWorkers, variants: []string{withHold, "without the hold"}},
	{name: "window changes", nodes: both, make: (*round).changeWindow},
}

// The variants that their kinds tell apart by name.
const (
	plainTopic  = "plain topic"
	tieredTopic = "tiered topic"
	freshBackup = "nothing written since the backup"
	staleBackup = "more written since the backup"
	inPlace     = "rolled back in place"
	withHold    = "with the hold"
	removed     = "removed"
	flipped     = "a bit flipped"
)

// plan is what a seed decides. The scheduling is not part of it.
type plan struct {
	kind    *kind
	nodes   int
	variant string
	absence string
	follows bool // the node that is away leads nothing
	victim  int  // index of the node on which the mistake is made
	onAll   bool // it is made on every node
	kill    bool // nodes end by SIGKILL, not SIGTERM
	restart bool // the nodes restart once more than the mistake needs
	forever bool // the right settings keep records for ever, not for 30 days
	accepts bool // given a refusal, the operator takes its flag, not the way out that it names
}

func newPlan(seed uint64) plan {
	rng := rand.New(rand.NewPCG(seed, 0))
	coin := func() bool { return rng.IntN(2) == 0 }
	// Consecutive seeds take the kinds in turn, so that a short run has as many as it can.
	k := kinds[(seed-1)%uint64(len(kinds))]
	p := plan{kind: k, nodes: campaign.Pick(rng, k.nodes...), kill: coin(), restart: coin()}
	p.victim, p.onAll = rng.IntN(p.nodes), k.shared && p.nodes > 1 && coin()
	p.forever, p.accepts = k.aged && coin(), k.goesBack && coin()
	if k.variants != nil {
		turn := (seed - 1) / uint64(len(kinds)) // how often the kind has come before
		p.variant = k.variants[turn%uint64(len(k.variants))]
	}
	if k.absences != nil {
		p.absence = campaign.Pick(rng, k.absences...)
		p.follows = k.variants != nil && rng.IntN(3) == 0
	}
	return p
}

func row(k *kind, nodes int) string { return fmt.Sprint(k.name, " | ", nodes) }

func (p plan) String() string {
	text := fmt.Sprintf("%s, node %d of %d", p.kind.name, p.victim+1, p.nodes)
	if p.onAll {
		text = fmt.Sprintf("%s, all of %d", p.kind.name, p.nodes)
	}
	when := func(is bool, word string) string { return map[bool]string{true: word}[is] }
	for _, word := range slices.DeleteFunc([]string{p.variant, p.absence, when(p.follows, "follows"),
		when(p.kill, "kills"), when(p.restart, "restart"), when(p.forever, "kept for ever"), when(p.accepts, "accepts"),
	}, func(s string) bool { return s == "" }) {
		text += "; " + word
	}
	return text
}
