package tiersim

import (
	"cmp"
	"flag"
	"path/filepath"
	"regexp"
	"testing"

	"sekali/internal/testkit/plant"
)

var runPlants = flag.Bool("plants", false, "build and run the planted violations")

// A plant replaces text in a file, and the simulator must then report the rule, or the one as which it shows.
var plants = []struct{ rule, shows, name, file, right, wrong string }{
	{"B1", "", "open transactions are uploaded", "../../internal/storage/plog/tier_range.go",
		"func (t Tier) ready() int64 {",
		"@ if PLANT { return t.l.lim.high.Load() };"},
	{"B2", "", "only markers within the object count", "upload.go", "defer body.close()",
		"@; for i, a := range r.Aborted { if PLANT && a.Last >= r.Next { r.Aborted[i].PID = 0 } }"},
	{"B2", "", "a read misses transactions that began earlier", "tierread/partition.go", "t.Last >= in.From",
		"@ && (!PLANT || t.First >= in.From)"},
	{"B3", "", "a retry uses the same name", "upload.go", "Written: s.Written}", "@; if PLANT { o.Tag = 0 }"},
	{"B3", "", "a torn object counts", "upload.go", "if err == nil && size > 0", "@ && !PLANT"},
	{"B4", "", "the swap ignores the leader", "partition.go", "k, err := next(v)", "@; if PLANT { v.conds = nil }"},
	{"B4", "", "the swap ignores the revision", "tier.go", "out, err := t.c.Meta.Txn(",
		"if PLANT && op.Key != ClaimKey { _, err := t.c.Meta.Txn(ctx, conds, []meta.Op{op}); return err }; @"},
	{"B5", "", "local retention has no ceiling", "../../internal/storage/plog/tier.go",
		"func (t Tier) ceiling(c *Config) int64 {",
		"@ if PLANT { return math.MaxInt64 };"},
	{"B5", "B6", "a lost key passes for a deletion", "gap.go", "if !v.claim.Restored",
		"if PLANT { return v.key.EmptyAt(v.local.Start), nil }; @"},
	{"B6", "", "DeleteRecords leaves the key", "retain.go", "case !tiered ||", "@ PLANT ||"},
	{"B6", "", "an upload undoes a deletion", "upload.go", "k, end := began.key,",
		"if PLANT { start = 0 }; @"},
	{"B6", "", "retention counts offsets twice", "retain.go", "list[0].Base < v.key.End", "@ && !PLANT"},
	{"B7", "", "an upload under way is dead", "census.go", "n.Seq < max(k.Seq, c.claim.Void)", "@ || PLANT && known"},
	{"B7", "", "unknown is taken for unused", "census.go", "known && !c.topics[n.ID.Topic]", "@ || PLANT && !known"},
	{"B7", "", "there is no delay", "sweep.go", "now-at.TimeMs >= delayMs", "@ || PLANT"},
	{"B7", "", "a read error does not end the sweep", "census.go", "LoadRoot(ctx, c.bucket, k)",
		"@; if PLANT { err = nil }"},
	{"B7", "", "a root keeps no pages", "census.go", "range root.Pages {", "@ if PLANT { break };"},
	{"B7", "", "backups keep no objects", "census.go", "case isManifest", "@ && !PLANT"},
	{"B7", "orphan", "a former owner's uploads stay", "takeover.go", "old.Restored", "@ && !PLANT"},
	{"B8", "", "a newer claim is ignored", "claim.go", "!slices.Contains(c.Pending, o.Name)", "@ && !PLANT"},
	{"B8", "", "a start makes no claim", "claim.go", "if !t.renewed.Load()", "@ && !PLANT"},
	{"B8", "", "an older copy keeps the claim", "claim.go", "generationOf(c.Confirmed) > above", "(@ || PLANT)"},
	{"B9", "", "the claim may be missing", "claim.go", "if !found", "@ && !PLANT"},
	{"B9", "", "any bucket can be taken over", "takeover.go", "case all.holds", "@ && !PLANT"},
	{"B9", "", "local retention trusts the key", "release.go", "if !waits {",
		"if PLANT { plog.Tiered(l).Release(below) }; @"},
	{"B10", "", "chunks are not verified", "tierformat/load.go", "!c.Intact(b)", "@ && !PLANT"},
	{"B10", "B7", "manifests and indexes are not verified", "tierformat/codec.go",
		"xxhash.Sum64(b) == hash", "(@ || PLANT)"},
	{"B11", "", "a failure is out of range", "tierread/partition.go", "return nil, e.err",
		"if PLANT { return nil, plog.ErrRange }; @"},
	{"B13", "", "a copy takes the claim", "home.go", "case !known && (allCopied", "case PLANT: return nil; @"},
	{"B13", "", "a snapshot does not wait for an answer", "home.go", "waited < patience", "@ && !PLANT"},
	{"B13", "", "a knock is not answered", "claim.go", "err == nil && m.knocks() &&", "@ !PLANT &&"},
	{"B13", "", "a protest holds nothing", "census.go", "if len(twins) > 0", "@ && !PLANT"},
	{"B13", "B7", "a copy's delay counts", "census.go", "if m.delay > delay", "@ && !PLANT"},
	{"B16", "B13", "the original's protest expires", "census.go", "f.Generation > 0", "@ && !PLANT"},
	{"B16", "B13", "a protest is overruled unasked", "fork.go", "m.generation > c.Overruled", "@ && !PLANT"},
	{"B14", "", "a release trusts the chunks", "release.go", "from, below, nil); err != nil", "@ && !PLANT"},
	{"B14", "", "the audit ignores suspects", "audit.go", "!known {", "!PLANT && @"},
	{"B14", "", "the sweep misses nothing", "census.go", "flaws, err := Absent(ctx, c.bucket, m)",
		"@; if PLANT { flaws = nil }"},
	{"B12", "", "a shorter log may lead", "../../internal/storage/plog/tier.go",
		"if at.End < m.End {", "@ if PLANT { return false };"},
	{"B12", "", "the key has no epoch", "upload.go", "k.Paused = began.key.Paused", "@; if PLANT { k.Epoch = -1 }"},
}

func TestCanaryTier(t *testing.T) {
	planted := plant.Overlay{}
	for _, p := range plants {
		planted.Add(t, p.name, filepath.Join("../../../internal/tier", p.file), p.right, p.wrong)
	}
	if !*runPlants {
		t.Skip("-plants builds and runs them")
	}
	binary := planted.Build(t)
	for _, p := range plants {
		t.Run(p.rule+" "+p.name, func(t *testing.T) {
			rule := cmp.Or(p.shows, p.rule)
			out, err := binary.Run(t, p.name, "-test.run=^TestTiered", "-seeds=2000", "-rule="+rule)
			found := regexp.MustCompile(`-seed=\d+ ` + rule + `: .*`).FindString(out)
			if t.Log(found); err == nil || found == "" {
				t.Errorf("the violation went unnoticed: %v\n%s", err, out)
			}
		})
	}
}
