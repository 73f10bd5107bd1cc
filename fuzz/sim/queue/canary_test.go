package queue

import (
	"flag"
	"strings"
	"testing"

	"sekali/internal/testkit/plant"
)

var runPlants = flag.Bool("plants", false, "build and run the planted violations")

// A plant changes a file of internal/share, and a test must then report a violation.
var plants = []struct{ rule, name, test, file, right, wrong string }{
	{"Q1", "responses do not wait", "OneNode", "queues/call.go", "r.commit(g, func() {",
		"commit := r.commit; if PLANT { commit = func(_ *group, send func()) { send() } }; commit(g, func() {"},
	{"Q1", "acknowledgements do not wait", "OneNode", "queues/call.go", "c.acknowledge(in), true", "@ && !PLANT"},
	{"Q2", "an abort takes the count back", "OneNode", "claim.go", "if r.state == acquired {",
		"@ if PLANT { r.Count-- }"},
	{"Q3", "a claim of a finished record passes", "OneNode", "claim.go", "if offsets != s.Len()", "@ && !PLANT"},
	{"Q3", "two claims pass", "OneNode", "queues/claims.go", "if ok && staged", "@ && !PLANT"},
	{"Q4", "the timer ends a claim", "OneNode", "partition.go", "case !r.is(acquired) || r.until > now:",
		"case PLANT && r.state == acquired && r.until <= now: p.release(r, CountMax); @"},
	{"Q13", "a trial's abort uses a delivery", "OneNode", "queues/claims.go", "!commit && c.isTrial()", "@ && !PLANT"},
	{"Q13", "a claim passes a trial", "OneNode", "queues/claims.go", "rival = t.rivalOf(in.PID, c)",
		"@; if PLANT && rival != nil && rival.isTrial() { rival = nil }"},
	{"Q5", "a load forgets open claims", "OneNode", "queues/table.go", "g.stage(c)", "if !PLANT { @ }"},
	{"Q5", "a load forgets committed claims", "OneNode", "replay.go", "p.Finish(v.Receipts)", "if !PLANT { @ }"},
	{"Q6", "aborted records are granted", "OneNode", "serve/outline.go", "in.AtLeast1, in.Copy = true, true",
		"@; in.Committed = in.Committed && !PLANT"},
	{"Q6", "lost offsets stay done", "LostTail", "partition.go", "return p.end > end", "@ && !PLANT"},
	{"Q7", "damage passes for a hole", "Damage", "serve/outline.go", "return in.From, 0, err",
		"if PLANT { return in.From + 1, 0, nil }; @"},
	{"Q8", "a reset ignores claims", "Reset", "queues/workers.go", "g.open > 0", "@ && !PLANT"},
	{"Q9", "pages are not written", "OneNode", "queues/group.go", "g.touchPages(p.TP, e.Pages)", "if !PLANT { @ }"},
	{"Q9", "a load forgets times", "OneNode", "state.go", "s.runs = append(s.runs, run{span, st})",
		"if PLANT && st.due < Parked { st.due = 0 }; @"},
	{"Q9", "a release loses its delay", "OneNode", "ack.go", "a.HasDelay", "@ && !PLANT"},
	{"Q10", "a redrive ignores counts", "OneNode", "letters.go", "s.Count == r.Count", "@ || PLANT"},
	{"Q10", "a copy leaves its letter open", "RetentionOnOneNode", "../front/queueadmin/copies.go",
		"tx.AcceptLetters(ctx, receipts...)", "func() error { if PLANT { return nil }; return @ }()"},
	{"Q11", "retention needs no answer", "RetentionOnOneNode", "hold/hold.go", "for _, reader := range byTopic[topic] {",
		"@ if PLANT && !p.readers[reader].current(k.clk.Mono()) { continue }"},
	{"Q12", "a record overtakes its key", "OneNode", "order.go", "l.offsets[0] == offset && l.working == 0",
		"@ || PLANT && l.working == 0"},
	{"Q12", "a backoff frees its key", "ThreeNodes", "order.go", "return !r.scheduled()", "@ && (!PLANT || r.due == 0)"},
	{"Q12", "a letter frees its key", "OneNode", "order.go", "return o.lettersHold", "@ && !PLANT"},
	{"Q12", "a load forgets who holds a key", "OneNode", "order.go", "o.unread.addOffsets(r.Span)",
		"if !PLANT || r.Count == 0 { @ }"},
	{"Ends", "a postponement uses a delivery", "OneNode", "postpone.go", "r.base++", "if !PLANT { @ }"},
	{"Ends", "a pause is ignored", "OneNode", "queues/call.go", "if c.set.Paused", "@ && !PLANT"},
	{"Ends", "a busy worker gets a last delivery", "OneNode", "grant.go", "last && b.Load == Busy", "@ && !PLANT"},
	{"Ends", "a last delivery has company", "OneNode", "grant.go", "last || set.comesAlone(&s)", "(@) && !PLANT"},
	{"Rounds", "an accept goes to the wrong job", "OneNode", "../front/jobs/together.go",
		"_ = w.start(successor, passesUntil)",
		"@; if PLANT { _ = w.Caller.Acknowledge(ctx, front.Accept, successor.Receipts...) }"},
	{"Rounds", "a claim goes to the wrong job", "ThreeNodes", "../front/jobs/together.go", "all[i] = j.Receipt",
		"@; if PLANT { all[i] = jobs[0].Receipt }"},
}

func TestCanaryQueue(t *testing.T) {
	planted := plant.Overlay{}
	for _, p := range plants {
		planted.Add(t, p.name, "../../../internal/share/"+p.file, p.right, p.wrong)
	}
	if !*runPlants {
		t.Skip("-plants builds and runs them")
	}
	binary := planted.Build(t)
	for _, p := range plants {
		t.Run(p.rule+" "+p.name, func(t *testing.T) {
			out, err := binary.Run(t, p.name, "-test.run=^Test"+p.test, "-seeds=1000")
			_, violation, found := strings.Cut(out, "VIOLATION: ")
			if err == nil || !found {
				t.Fatalf("the violation went unnoticed: %v\n%s", err, out)
			}
			t.Log(strings.SplitN(violation, "\n", 2)[0])
		})
	}
}
