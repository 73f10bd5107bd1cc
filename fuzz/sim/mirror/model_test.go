package mirror

import (
	"testing"

	"sekali/internal/testkit/slow"
)

// The model has two partitions with the same log on the source: a record, its commit marker, a record, its commit
// marker. Each of the two transactions writes to both, and advances a group by one. The search tries every order of
// the writes of a mirror and a promotion, each of which may die and be repeated at any point.
const modelEnd = 4

func isMarker(offset int8) bool { return offset%2 == 1 }

type modelCut struct {
	limit  [2]int8
	listed [2]bool
	offset int8
}

// modelCuts are consistent, and rise. In the second and the fourth, a marker lies above the cut.
var modelCuts = []modelCut{
	{},
	{[2]int8{2, 1}, [2]bool{false, true}, 1},
	{[2]int8{3, 2}, [2]bool{}, 1},
	{[2]int8{3, 4}, [2]bool{true, false}, 2},
	{[2]int8{4, 4}, [2]bool{}, 2},
}

const (
	stepFence = iota
	stepFinish
	stepSeal
	stepOffsets
	stepRelease
	stepDone
)

type modelState struct {
	end, stored [2]int8 // of the partitions, and with what the journal holds
	commits     [2]int8 // committed transactions
	sealed      [2]bool
	released    [2]bool
	offset      int8 // of the group on the target
	resumed     bool // the group has run one transaction on the target

	cut           int8 // in the journal
	noted         int8 // the step of the promotion that the journal has
	step          int8 // of the process that promotes
	journalFenced bool
	fenced        [2]bool
}

// flaw names a rule that the model leaves out.
type flaw string

func (s modelState) appendTo(i int) modelState {
	if isMarker(s.end[i]) {
		s.commits[i]++
	}
	s.end[i]++
	s.stored[i] = max(s.stored[i], s.end[i])
	return s
}

func (s modelState) free(i int) bool {
	return s.end[i] < modelEnd && (!isMarker(s.end[i]) || s.end[i] < modelCuts[s.cut].limit[i])
}

func (s modelState) mirrorMoves(f flaw, next func(modelState)) {
	for i := range s.end {
		if (!s.fenced[i] || f == "no fence") && (s.free(i) || f == "markers pass" && s.end[i] < modelEnd) {
			next(s.appendTo(i))
		}
	}
	if s.journalFenced && f != "no fence" {
		return
	}
	for i := range s.end {
		if n := s; n.stored[i] < modelEnd {
			n.stored[i]++
			next(n)
		}
	}
	for n := s; int(n.cut) < len(modelCuts)-1; {
		n.cut++
		if c := modelCuts[n.cut]; f == "early cut" || s.stored[0] >= c.limit[0] && s.stored[1] >= c.limit[1] {
			next(n)
		}
	}
	if c := modelCuts[s.cut]; f == "early offsets" || s.end[0] >= c.limit[0] && s.end[1] >= c.limit[1] {
		s.offset = c.offset
		next(s)
	}
}

func (s modelState) promotionMoves(f flaw, next func(modelState)) {
	restarted := s
	restarted.step = s.noted
	next(restarted)
	c, complete := modelCuts[s.cut], true
	for i := range s.end {
		n := s
		switch {
		case !s.journalFenced:
			n.journalFenced = true
		case s.step == stepFence:
			n.fenced[i] = true
		case s.step == stepFinish && !s.sealed[i] && s.end[i] < s.stored[i] && s.free(i) && f != "unfinished":
			n = s.appendTo(i)
		case s.step == stepSeal && !s.sealed[i]:
			if n.sealed[i] = true; isMarker(s.end[i]) && c.listed[i] && f != "no list" {
				n.commits[i]++
			}
		case s.step == stepRelease, s.step == stepOffsets && f == "early release" && !s.released[i]:
			n.released[i] = true
		case s.step == stepOffsets:
			n.offset = c.offset
		}
		complete = complete && n == s
		next(n)
	}
	if complete && s.step < stepDone {
		if s.step++; f != "no notes" {
			s.noted = s.step
		}
		next(s)
	}
}

// sound says that the group is never ahead of the data, and matches whole transactions once a client can write.
func (s modelState) sound() bool {
	if s.released[0] || s.released[1] {
		return s.commits == [2]int8{s.offset, s.offset} && s.offset >= modelCuts[s.cut].offset
	}
	return 2*s.offset-1 <= min(s.end[0], s.end[1])
}

func searchModel(f flaw) (states, promoted int, bad *modelState) {
	seen, queue := map[modelState]bool{{}: true}, []modelState{{}}
	next := func(n modelState) {
		if !seen[n] {
			seen[n], queue = true, append(queue, n)
		}
	}
	for ; len(queue) > 0; queue = queue[1:] {
		s := queue[0]
		if !s.sound() {
			return len(seen), promoted, &s
		}
		if s.step == stepDone {
			promoted++
		}
		s.mirrorMoves(f, next)
		s.promotionMoves(f, next)
		if s.released[0] && s.released[1] && !s.resumed {
			s.resumed, s.offset, s.commits = true, s.offset+1, [2]int8{s.commits[0] + 1, s.commits[1] + 1}
			next(s)
		}
	}
	return len(seen), promoted, nil
}

func TestModel(t *testing.T) {
	slow.Sweep(t)
	states, promoted, bad := searchModel("")
	if t.Logf("%d states, %d of them promoted", states, promoted); bad != nil || promoted == 0 {
		t.Fatalf("%+v", bad)
	}
	for f, rule := range map[flaw]string{
		"no fence": "M2", "markers pass": "M3", "early cut": "M3", "unfinished": "M3", "no list": "M3",
		"early offsets": "M11", "early release": "M11", "no notes": "M12",
	} {
		if _, _, bad := searchModel(f); bad == nil {
			t.Errorf("%s: the flaw %q goes unnoticed", rule, f)
		}
	}
}
