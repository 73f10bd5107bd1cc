package trio

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	plantsFlag = flag.Bool("plants", false, "have TestCanary build the planted faults and run them, not only place them")
	builtFlag  = flag.String("built", "", "where TestCanary keeps its build; one that is there already is used")
)

const (
	plantVariable = "SEKALI_PLANT"
	plantSeeds    = 400 // within which each must be caught
)

// plant is a violation of one rule, built into a copy of the product.
type plant struct {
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

var replicationPlants = []plant{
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
		{"plog/role.go", "l.o.LeadFrom-1); epoch <= seen {", "l.o.LeadFrom-1); epoch <= seen && !ON {"},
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
		{replicaDir + "isr.go", "if spare <= 0 {", "if ON { spare = len(l.key.ISR) - 1 }\nif spare <= 0 {"},
		{"internal/cluster/partition.go", "if len(r.ISR) > r.Floor &&", "if (ON || len(r.ISR) > r.Floor) &&"},
	}},
	{"R9 files a mark above the high watermark", "stranded tails", changed + `|on one disk`, []edit{
		{"store/copies.go", "raise(&p.durable, l.Offsets().High)", `raise(&p.durable, l.Offsets().High)
			if ON { raise(&p.durable, l.Durable()) }`},
	}},
	{"R12 responds from memory without a confirm round", "unaware leaders", `returns the group's offset`, []edit{
		{"engine/term.go", "t.c.Confirm(t.journal.tp, t.epoch, done)", `
			if ON && t.journal.tp.Topic == OffsetsTopic { done(nil); return }
			t.c.Confirm(t.journal.tp, t.epoch, done)`},
	}},
	// The copy has a hole that no compaction of its own explains, so reads take it for damage.
	{"R13 copies across compacted offsets", "long absences", `compacted-0: node \d cannot read from`, []edit{
		{"plog/prefix.go", "func (l *Log) DenseFrom() int64 {", `func (l *Log) DenseFrom() int64 {
			if ON { return l.lim.start.Load() }
			`},
		{"plog/prefix.go", "case end == l.holes.Load():", "case end == l.holes.Load() && !ON:"},
		{"plog/tail.go", "(v.BaseOffset() > next ||", "(v.BaseOffset() > next && !ON ||"},
		{"plog/replicate.go", "if v.BaseOffset() != end {", "if v.BaseOffset() < end || v.BaseOffset() > end && !ON {"},
	}},
	{"R14 rejects a follower before it has caught up", "unaware leaders", `rejects a request of revision`, []edit{
		{replicaDir + "lead.go", "case revision > int64(m.view.Rev()) ||", "case revision > int64(m.view.Rev()) && !ON ||"},
	}},
	{"R14 misses changes when it reloads", "compacted watches", `the view of node`, []edit{
		{"store/view.go", "old, _ := s.State()\n\t\t\ts.advance(state,", `old, _ := s.State()
			if ON { old = state }
			s.advance(state,`},
	}},
}

// TestCanary checks that every plant still fits the source. With -plants it builds the simulator once over a copy of
// the product that holds them all, switches on one at a time, and requires that the oracle catches it.
func TestCanary(t *testing.T) {
	overlay := writeOverlay(t, plants)
	if !*plantsFlag {
		return
	}
	bin := *builtFlag
	if bin == "" {
		bin = filepath.Join(t.TempDir(), "planted.test")
	}
	if _, err := os.Stat(bin); err != nil {
		build := exec.Command("go", "test", "-vet=off", "-c", "-overlay", overlay, "-o", bin, ".")
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	for _, p := range plants {
		t.Run(p.name, func(t *testing.T) {
			// Which symptom shows first depends on the scheduling, so the run goes on until the expected one does.
			run := exec.Command(bin, "-test.run=^TestCluster$", "-match="+p.finds, "-fault="+p.fault,
				fmt.Sprint("-seeds=", plantSeeds))
			run.Env = append(os.Environ(), plantVariable+"="+p.name)
			out, err := run.CombinedOutput()
			found := regexp.MustCompile(`seed \d+: .*(` + p.finds + `).*`).Find(out)
			switch {
			case err == nil:
				t.Fatalf("not caught within %d seeds", plantSeeds)
			case found == nil:
				t.Fatalf("found something else:\n%.2000s", out)
			}
			t.Logf("%.200s", found)
		})
	}
}

// writeOverlay returns the path of a build overlay with these plants. The product's own files are not touched.
func writeOverlay(t *testing.T, plants []plant) string {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	root, err := filepath.Abs("../../..")
	must(err)
	sources := map[string]string{}
	for _, p := range plants {
		for _, e := range p.edits {
			name := filepath.Join(root, e.file)
			if sources[name] == "" {
				b, err := os.ReadFile(name)
				must(err)
				sources[name] = string(b)
			}
			if n := strings.Count(sources[name], e.old); n != 1 {
				t.Fatalf("%s: the text to replace occurs %d times in %s: %q", p.name, n, e.file, e.old)
			}
			on := fmt.Sprintf("(planted == %q)", p.name)
			sources[name] = strings.Replace(sources[name], e.old, strings.ReplaceAll(e.new, "ON", on), 1)
			pkg := filepath.Dir(name)
			sources[filepath.Join(pkg, "planted.go")] = fmt.Sprintf(
				"package %s\nimport \"os\"\nvar planted = os.Getenv(%q)\n", filepath.Base(pkg), plantVariable)
		}
	}
	dir, replace := t.TempDir(), map[string]string{}
	for name, source := range sources {
		replace[name] = filepath.Join(dir, fmt.Sprint(len(replace), ".go"))
		must(os.WriteFile(replace[name], []byte(source), 0o644))
	}
	b, err := json.Marshal(map[string]any{"Replace": replace})
	must(err)
	overlay := filepath.Join(dir, "overlay.json")
	must(os.WriteFile(overlay, b, 0o644))
	return overlay
}
