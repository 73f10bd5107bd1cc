package mirror

import (
	"flag"
	"strings"
	"testing"

	"sekali/internal/testkit/plant"
)

var runPlants = flag.Bool("plants", false, "build and run the planted violations")

// A plant replaces text in a file of internal/mirror, and a test must then report the rule.
var plants = []struct{ rule, name, test, file, right, wrong string }{
	{"M2", "the generation stays", "PromotionStops", "journal/write.go", "w.Target = w.c.As(w.Owner)",
		"if PLANT && exists { w.Owner, w.Target = old.Owner, w.c.As(old.Owner); return nil }; @"},
	{"M3", "markers go straight", "OfflineSource", "save.go", "if r.Loose", "@ || PLANT"},
	{"M3", "markers go straight under load", "PromotionAfter", "standby/replay.go", "return err == nil && m.Commit",
		"@ && !PLANT"},
	{"M3", "the list is not recorded", "PromotionAfter", "advance.go", "p != nil && commit", "@ && !PLANT"},
	{"M3", "the list is aborted", "PromotionStops", "takeover/promote.go", "slices.Contains(c.Commit, t.ProducerID)",
		"@ && !PLANT"},
	{"M3", "the cut is not finished", "PromotionStops", "takeover/promote.go", "if !a.State.Consistent() {",
		"if PLANT { return nil }; @"},
	{"M3", "nothing is verified", "BackupAhead", "standby/audit.go", "if span.Found", "@ && !PLANT"},
	{"M3", "plain records are not verified", "PlainRecordsAhead", "standby/audit.go", "else if span.Plain", "@ && !PLANT"},
	{"M3", "an old topic passes for new", "OldTopic", "uncovered.go", "if d.state.Cut == nil", "@ || PLANT"},
	{"M4", "a hidden topic passes for deleted", "TransactionNamesAHidden", "round.go", "unlisted); err != nil",
		"@ && !PLANT"},
	{"M6", "holes stay", "CompactedSource", "feed.go", "if filled == nil", "@ || PLANT"},
	{"M7", "no seal", "PromotionStops", "takeover/promote.go", "a.Batches = target.AppendSeal(a.Batches, offset, now)",
		"if !PLANT { @ }"},
	{"M8", "the tail is not compared", "DivergedSource", "lane.go", "b.Err = f.verify(ctx, l.fetcher, md)",
		"if !PLANT { @ }"},
	{"M8", "a stale copy passes", "DeletedSource", "standby/audit.go", "else if t.Deleted", "@ && !PLANT"},
	{"M9", "the start is newer than the cut", "LogStart", "discover.go", "b := bounds[p.id()]",
		"@; if PLANT { p.Start = b.Start }"},
	{"M9", "the start stays", "LogStart", "settle.go", "p.Start > p.trimmed", "@ && !PLANT"},
	{"M10", "missed tombstones pass", "CompactedSource", "feed.go", "if f.missedTombstones(got, now)", "@ && !PLANT"},
	{"M10", "any replica is the origin", "LeaderChangeDuring", "feed.go", "if f.atOrigin() {",
		"if f.atOrigin() || PLANT {"},
	{"M11", "old positions stay", "FailbackRemoves", "takeover/positions.go", "case wanted[key]", "@ || PLANT"},
	{"M11", "a switch decides alone", "SwitchRemovesOnly", "takeover/positions.go", "if len(all) == 0", "@ || PLANT"},
	{"M11", "offsets beyond the end", "BackupBehind", "standby/groups.go", "end, ok := ends[at]",
		"@; if PLANT { end = NoLimit }"},
	{"M11", "deleted offsets stay", "GroupOffsets", "advance.go", "if !onSource", "@ && !PLANT"},
	{"M11", "members are ignored", "GroupOffsets", "takeover/promote.go", "if len(groups) == 0", "@ || PLANT"},
	{"M12", "a step is not noted", "PromotionStops", "takeover/promote.go", "s.Promotion.Step = step",
		"if !PLANT || step != journal.Committed { @ }"},
	{"M13", "records precede ACLs", "ACLsPrecede", "discover.go", "(aclErr == nil", "@ || PLANT"},
	{"M14", "only the start is carried", "QueueGoesOn", "takeover/queues.go", "q.Start = max(q.Start, 0)",
		"@; if PLANT { q.Done = nil }"},
	{"M15", "S2 passes for a moment", "WritesBetween", "source/ends.go", "e.S3 = step(state, queryEnd)",
		"if !PLANT { @ }"},
	{"M15", "the data is listed once", "WritesBetween", "source/ends.go", "e.D2 = step(mirrored, queryEnd)",
		"if !PLANT { @ }"},
	{"M15", "plain records go straight", "PlainRecordWaits", "plain.go", "return l.logged == covered", "@ || PLANT"},
	{"M15", "a doubt is no risk", "BusySource", "advance.go", "c.Doubt != nil", "@ && !PLANT"},
	{"M17", "an unreadable head drops all", "UnreadableHead", "drain.go", "p.Waiting, p.Err = true, nil",
		"@; if PLANT { p.Stored = p.End }"},
}

func TestCanaryMirror(t *testing.T) {
	planted := plant.Overlay{}
	for _, p := range plants {
		planted.Add(t, p.name, "../../../internal/mirror/"+p.file, p.right, p.wrong)
	}
	if !*runPlants {
		t.Skip("-plants builds and runs them")
	}
	binary := planted.Build(t)
	for _, p := range plants {
		t.Run(p.rule+" "+p.name, func(t *testing.T) {
			out, err := binary.Run(t, p.name, "-test.run=^Test"+p.test, "-stride=3", "-writes=600")
			if err == nil || !strings.Contains(out, " "+p.rule+": ") {
				t.Errorf("the violation went unnoticed: %v\n%s", err, out)
			}
		})
	}
}
