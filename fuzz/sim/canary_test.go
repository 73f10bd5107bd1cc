package sim

import (
	"flag"
	"fmt"
	"regexp"
	"strings"
	"testing"

	planting "sekali/internal/testkit/plant"
)

var plantsFlag = flag.Bool("plants", false, "build and run the planted faults, and do not only place them")

// plant is a fault built into a copy of the product: texts of its source replaced, each of which stands there once.
type plant struct {
	name  string
	edits []edit
	finds string // what the simulator must say of it, as a regular expression
	seeds int    // within which it must be caught
	txns  bool   // by TestTransactions
}

// edit replaces a text of a file. In the new text, @ is the old one, and ON is true while the plant is switched on.
type edit struct{ file, old, new string }

func (e edit) addTo(t *testing.T, overlay planting.Overlay, name string) {
	t.Helper()
	if !strings.Contains(e.new, "ON") {
		t.Errorf("the plant %q would be on in every run: its new text for %s lacks ON", name, e.file)
	}

	overlay.Add(t, name, "../../"+e.file, e.old, strings.ReplaceAll(e.new, "ON", "PLANT"))
}

// lostData is said of a log that ends below what was shown or acknowledged: by the model, or by the product, which
// finds it short of its own durable mark.
const lostData = `the log ends at \d+, but everything below \d+ was on the disk|but offsets below \d+ were acknowledged`

// plants are faults this daemon must not have. The first ones are those it exists to avoid.
var plants = []plant{
	{
		name: "answers before the flush",
		edits: []edit{{
			"internal/storage/plog/wait.go", "if l.down.Load() == nil && l.lim.high.Load() >= end {",
			"if l.down.Load() == nil && (l.lim.high.Load() >= end || ON && l.end.Load() >= end) {",
		}},
		finds: lostData, seeds: 100,
	},
	{
		name: "forgets producers at a restart",
		edits: []edit{
			{"internal/storage/plog/replay.go", "return m.Replay(&b, at), nil", "if ON { return false, nil }\n@"},
			{"internal/storage/plog/producers.go", "err = m.Load(b, ", "m := m\nif ON { m = pidmap.New(r.o.Pids) }\n@"},
		},
		finds: `producer \d+ is forgotten|must be duplicate`, seeds: 100,
	},
	{
		name: "wraps numbers one too early",
		edits: []edit{{
			"pidmap/seq.go", "return int32((uint32(last) + 1) & uint32(q))",
			"if ON { return int32((uint32(last) + 1) % uint32(q)) }\n@",
		}},
		finds: `answered as .*must be append|must be out of order|by the log`, seeds: 400,
	},
	{
		name: "shows an unflushed tail after a process death",
		edits: []edit{
			{"internal/storage/plog/settle.go",
				"if r.o.Clean || len(r.bases) == 0 {", "if r.o.Clean || len(r.bases) == 0 || ON {"},
			{"internal/storage/plog/recover.go", "if r.mark < end {\n", "if r.mark < end && (!ON || r.mark < 0) {\n"},
		},
		finds: lostData, seeds: 300,
	},
	{
		name:  "takes a failed flush for a good one",
		edits: []edit{{"internal/storage/store/syncer.go", "err = p.round.Datasync()", "@\nif ON { err = nil }"}},
		finds: lostData, seeds: 400,
	},
	{
		name: "leaves the rolled segment out of the round",
		edits: []edit{{
			"internal/storage/plog/sync.go", "if err := s.Sync(); err != nil {",
			"if ON { if err := s.StartWrite(0, 0); err != nil { return err }; continue }\n@",
		}},
		finds: lostData, seeds: 300,
	},
	{
		name:  "logs other bytes than it has read back",
		edits: []edit{{"internal/storage/plog/readback.go", "r.staged = s", "if ON { clear(s.b) }\n@"}},
		finds: lostData, seeds: 300,
	},
	{
		name: "shows what is in memory before its flush",
		edits: []edit{{
			"internal/storage/plog/read.go", "\t\tupto = limit.offset\n",
			"if ON && s.Buffered() <= limit.pos { limit.pos, limit.offset = to, upto }\n@",
		}},
		finds: `read up to`, seeds: 100,
	},
	{
		name: "leaves earlier bytes out of the block that a direct write repeats",
		edits: []edit{{
			"segment/writeout.go", "\tvar err error\n",
			"if p := t.loan.Pieces; ON && len(p[0]) > 0 {\n" +
				"b := vfs.Aligned(len(p[0]))\ncopy(b[from-first:], p[0][from-first:])\np[0] = b\n}\n@",
		}},
		finds: `damaged|offline|read|corrupt|CRC-32C mismatch`, seeds: 100,
	},
	{
		name: "sends markers before the decision is durable",
		edits: []edit{{
			"coord/end.go", "s.change(e, st, nothing, ",
			"func(f func(*kerr.Error)) { if ON { s.change(e, st, f, nothing) } else { s.change(e, st, nothing, f) } }(",
		}},
		finds: `I10|I12|is aborted|is committed|hangs|acknowledged and is lost`, seeds: 1500, txns: true,
	},
	{
		name: "shows one offset above the last stable one",
		edits: []edit{{
			"internal/storage/plog/offsets.go", "stable = spot{offset: offset, pos: pos}", "@\nif ON { stable.offset++ }",
		}},
		finds: `I11|stable offset`, seeds: 100, txns: true,
	},
	{
		name: "shows the offsets of a transaction before its marker",
		edits: []edit{{
			"internal/group/txnoffsets.go", "s.applyLogged(base+int64(i), pid,",
			"s.applyLogged(base+int64(i), map[bool]int64{false: pid, true: -1}[ON],",
		}},
		finds: `I12|staged`, seeds: 300, txns: true,
	},
	{
		name: "forgets to ask for the guard",
		edits: []edit{{
			"pidmap/guard.go", "if ok && b.Guard == g.id {", "if ok && b.Guard == g.id || ON && b.Guard != 0 {",
		}},
		finds: `I8|I10|hangs|never asked for it`, seeds: 2000, txns: true,
	},
	{
		name: "aborts with the same epoch at reconciliation",
		edits: []edit{{
			"coord/reconcile.go", "return finding{do: register}", "if ON { return finding{do: mark, epoch: o.Epoch} }\n@",
		}},
		finds: `I8|I10|is aborted`, seeds: 2000, txns: true,
	},
	{
		// The one alone costs its client the transaction: it is told so, and nothing is lost.
		name: "answers for a lost registration and aborts what lies behind a decided transaction",
		edits: []edit{
			{"coord/reconcile.go", "belongs = t.clientTV == 2 && follows(o, t)", "@ && !ON"},
			{"pidmap/guard.go", "e != nil && e.txn != 0 {", "e != nil && e.txn != 0 && !ON {"},
		},
		finds: `I10|is aborted`, seeds: 2000, txns: true,
	},
	{
		name:  "takes an aborted record for the newest of its key",
		edits: []edit{{"internal/storage/clean/clean.go", "k.gone.holds(v) || v.Attrs().Control() {", "!ON && @"}},
		finds: `the newest of k\d, is gone`, seeds: 400, txns: true,
	},
	{
		name: "removes the marker of a transaction before its data",
		edits: []edit{{"internal/storage/clean/filter.go",
			"err != nil || data || last", "err != nil || data && !ON || last"}},
		finds: `marker at \d+ is gone`, seeds: 400, txns: true,
	},
	{
		name: "removes tombstones at once",
		edits: []edit{{"internal/storage/clean/filter.go",
			"expired := v.Attrs().Horizon() && ", "expired := ON || v.Attrs().Horizon() && "}},
		finds: `the newest of k\d, is gone`, seeds: 400, txns: true,
	},
	{
		name: "removes what was compacted before the name of the new segment is durable",
		edits: []edit{{
			"segment/clean.go", "}\n\treturn s.o.FS.SyncDir(s.dir)",
			"}\n\tif ON && to == Swap {\n\t\treturn nil\n\t}\n\treturn s.o.FS.SyncDir(s.dir)",
		}},
		finds: `is gone|start:|offline`, seeds: 2000, txns: true,
	},
}

// TestCanary checks that every plant still fits the source. With -plants it builds the simulator once, over a copy of
// the product that holds them all, and wants each to be found within its seeds.
func TestCanary(t *testing.T) {
	overlay := planting.Overlay{}
	for _, p := range plants {
		for _, e := range p.edits {
			e.addTo(t, overlay, p.name)
		}
	}
	if !*plantsFlag {
		return
	}

	// A plant that is always on would be found in the place of the others.
	binary := overlay.Build(t)
	for _, none := range []plant{{seeds: 20}, {seeds: 20, txns: true}} {
		if out, err := none.run(t, binary); err != nil {
			t.Fatalf("the simulator fails with no plant switched on: %v\n%s", err, out)
		}
	}

	for _, p := range plants {
		t.Run(p.name, func(t *testing.T) {
			out, _ := p.run(t, binary)
			m := regexp.MustCompile(`(?m)^\s*campaign_test.go:\d+: seed \d+: .*$`).FindString(out)
			if m == "" {
				t.Fatalf("not caught within %d seeds:\n%s", p.seeds, out)
			}
			if !regexp.MustCompile(p.finds).MatchString(m) {
				t.Fatalf("found something else: %s", m)
			}
			t.Logf("%.200s", strings.TrimSpace(m))
		})
	}
}

// run plays seeds with the plant switched on, and returns what was printed.
func (p *plant) run(t *testing.T, binary planting.Binary) (string, error) {
	test, seeds := "^TestSimulation$", "-seeds"
	if p.txns {
		test, seeds = "^TestTransactions$", "-txnseeds"
	}

	// Seeds go in turn: past the first that finds the plant, a broken product may hang the simulator.
	return binary.Run(t, p.name, "-test.parallel=1", "-test.run="+test, "-quick", fmt.Sprintf("%s=%d", seeds, p.seeds))
}
