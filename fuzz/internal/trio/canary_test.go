package trio

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sekali/internal/testkit/plant"
)

var plantsFlag = flag.Bool("plants", false, "have TestCanary build and run the planted faults, not only place them")

const plantSeeds = 400 // within which each must be caught

// plantedBug is a violation of one rule, built into a copy of the product.
type plantedBug struct {
	name  string
	fault string // that the scripts are made of
	finds string // what the simulator must say, as a regular expression
	edits []edit
}

// edit replaces a text that occurs once in a file. In the new text, ON is true when the plant is switched on.
type edit struct{ file, old, new string }

const (
	replicaDir = "internal/cluster/replica/"
	notHeld    = `ISR member \d (has flushed|has epoch|starts at)`
	changed    = `has changed from|truncate below|` + notHeld
)

var plants = slices.Concat(replicationPlants, txnPlants, movePlants, rebuildPlants, evidencePlants,
	recipePlants, idPlants, rejectionPlants,
	damagePlants, rackPlants, rollbackPlants)

var replicationPlants = []plantedBug{
	{"R1 serves a diverged follower", "unaware leaders", changed, []edit{
		{replicaDir + "lead.go", "case prefix.Diverged:", "case prefix.Diverged && !ON:"},
	}},
	{"R2 leaves out a member whose removal is only proposed", "held shrinks", notHeld, []edit{
		{replicaDir + "leader.go", "func (l *leader) counts(f *progress) bool {", `func (l *leader) counts(f *progress) bool {
			if ON && l.proposed != nil { return slices.Contains(l.proposed, f.node.id) }`},
	}},
	{"R2 leaves out a member whose admission is proposed", "held admissions", notHeld, []edit{
		{replicaDir + "leader.go", "|| slices.Contains(l.proposed, f.node.id)",
			"|| !ON && slices.Contains(l.proposed, f.node.id)"},
	}},
	{"R3 admits at a stale high watermark", "trailing successors", notHeld, []edit{
		{replicaDir + "isr.go", "f.acked >= high && f.acked >= l.start", "f.acked >= high && (ON || f.acked >= l.start)"},
	}},
	{"R4 resumes an epoch with a reopened log", "lost tails", `resumes epoch|` + changed, []edit{
		{replicaDir + "roles.go", "&& p.key.LeaderEpoch > p.led", "&& (ON || p.key.LeaderEpoch > p.led)"},
		{"internal/storage/plog/role.go", "l.o.LeadFrom-1); epoch <= seen {", "l.o.LeadFrom-1); epoch <= seen && !ON {"},
	}},
	{"R5 writes an ISR over a newer key", "held shrinks", `epoch falls|without a new epoch|` + notHeld, []edit{
		{"internal/cluster/partition.go", "len(e.ISR) < len(e.Replicas)\n", `len(e.ISR) < len(e.Replicas)
			if ON { c := e.change(); c.conds[0] = meta.Cond{Key: "absent"}; return c }
			`},
	}},
	{"R6 replaces a lost copy inside the ISR", "wipes at the floor", changed, []edit{
		{"internal/cluster/membership.go", "if !p.InISR(id) {", "if ON || !p.InISR(id) {"},
		{replicaDir + "copies.go", "case c.released:", "case c.released || ON && f == missing:"},
	}},
	{"R7 acknowledges before the flush", "slow disks", `has flushed|on one disk`, []edit{
		{replicaDir + "follow.go", "if f.acknowledge(durable, start) {", `if ON { durable = p.log.Offsets().End }
			if f.acknowledge(durable, start) {`},
	}},
	{"R8 shrinks below the floor", "isolations", `below the floor|on one disk`, []edit{
		{replicaDir + "isr.go", "if removable <= 0 {", "if ON { removable = len(l.key.ISR) - 1 }\nif removable <= 0 {"},
		{"internal/cluster/partition.go", "if len(r.ISR) > r.Floor &&", "if (ON || len(r.ISR) > r.Floor) &&"},
	}},
	{"R9 files a mark above the high watermark", "stranded tails", changed + `|on one disk`, []edit{
		{"internal/storage/store/copies.go", "raise(&p.durable, l.Offsets().High)", `raise(&p.durable, l.Offsets().High)
			if ON { raise(&p.durable, l.Durable()) }`},
	}},
	{"R12 responds from memory without a confirm round", "unaware leaders", `returns the group's offset`, []edit{
		{"internal/engine/term.go", "t.c.Confirm(t.journal.tp, t.epoch, done)", `
			if ON && t.journal.tp.Topic == OffsetsTopic { done(nil); return }
			t.c.Confirm(t.journal.tp, t.epoch, done)`},
	}},
	// The copy has a hole that no compaction of its own explains, so reads take it for damage.
	{"R13 copies across compacted offsets", "long absences", `compacted-0: node \d cannot read from`, []edit{
		{"internal/storage/plog/prefix.go", "func (l *Log) DenseFrom() int64 {", `func (l *Log) DenseFrom() int64 {
			if ON { return l.lim.start.Load() }
			`},
		{"internal/storage/plog/prefix.go", "case end == l.holes.Load():", "case end == l.holes.Load() && !ON:"},
		{"internal/storage/plog/tail.go", "(v.BaseOffset() > next ||", "(v.BaseOffset() > next && !ON ||"},
		{"internal/storage/plog/replicate.go",
			"if v.BaseOffset() != end {", "if v.BaseOffset() < end || v.BaseOffset() > end && !ON {"},
	}},
	{"R14 rejects a follower before it has caught up", "unaware leaders", `rejects a request of revision`, []edit{
		{replicaDir + "lead.go", "case revision > int64(m.view.Rev()) ||", "case revision > int64(m.view.Rev()) && !ON ||"},
	}},
	{"R14 misses changes when it reloads", "compacted watches", `the view of node`, []edit{
		{"internal/storage/store/view.go", "old, _ := s.State()\n\t\t\ts.advance(state,", `old, _ := s.State()
			if ON { old = state }
			s.advance(state,`},
	}},
}

// TestCanary checks that every plant still fits the source. With -plants it builds the simulator once over a copy of
// the product that holds them all, switches on one at a time, and requires that the oracle catches it.
func TestCanary(t *testing.T) {
	overlay := overlayOf(t, plants)
	if !*plantsFlag {
		return
	}
	binary := overlay.Build(t)
	for _, p := range plants {
		t.Run(p.name, func(t *testing.T) {
			// Which symptom shows first depends on the scheduling, so the run goes on until the expected one does.
			out, err := binary.Run(t, p.name, "-test.run=^TestCluster$", "-match="+p.finds, "-fault="+p.fault,
				fmt.Sprint("-seeds=", plantSeeds))
			found := regexp.MustCompile(`seed \d+: .*(` + p.finds + `).*`).FindString(out)
			switch {
			case err == nil:
				t.Fatalf("not caught within %d seeds", plantSeeds)
			case found == "":
				t.Fatalf("found something else:\n%.2000s", out)
			}
			t.Logf("%.200s", found)
		})
	}
}

func overlayOf(t *testing.T, plants []plantedBug) plant.Overlay {
	overlay := plant.Overlay{}
	for _, p := range plants {
		for _, e := range p.edits {
			overlay.Add(t, p.name, "../../../"+e.file, e.old, strings.ReplaceAll(e.new, "ON", "PLANT"))
		}
	}
	return overlay
}
