package cut

import (
	"slices"
	"strings"
	"testing"

	"sekali/batch"
	"sekali/coord"
)

var (
	states  = Partition{StateTopic, 0}
	offsets = Partition{OffsetsTopic, 0}
	debits  = Partition{"debits", 0}
	credits = Partition{"credits", 0}
	teller  = producer{7, 0}
	reader  = OffsetKey{"reader", debits}
)

// scene is a small source that a test writes by hand. It begins after a first cut.
type scene struct {
	logs
	t *testing.T
	f *Finder
}

func newScene(t *testing.T) *scene {
	s := &scene{
		logs: logs{states: nil, offsets: nil, debits: nil, credits: nil},
		t:    t, f: New(func(topic string) bool { return topic != "audit" }),
	}
	for p := range s.logs {
		s.f.Track(p, 0)
	}
	s.cut()
	return s
}

func (s *scene) ask() {
	s.f.Begin()
	s.f.Add(s.ends(s.partitions(), s.end))
}

func (s *scene) round() (*Cut, *Obstacle) {
	s.ask()
	return s.outcome()
}

func (s *scene) outcome() (*Cut, *Obstacle) {
	for p := range s.logs {
		s.feed(s.f, p, s.end(p))
	}
	return s.f.Next()
}

func (s *scene) cut() *Cut {
	s.t.Helper()
	c, why := s.round()
	if c == nil {
		s.t.Fatalf("no cut: %v", why)
	}
	return c
}

func (s *scene) blocked(rounds int, kind Kind, names string) {
	s.t.Helper()
	for range rounds {
		if _, why := s.round(); why == nil || why.Kind != kind || !strings.Contains(why.String(), names) {
			s.t.Fatalf("the obstacle is %v, want %s with %s", why, kind, names)
		}
	}
}

func (s *scene) log(state coord.State, parts ...Partition) {
	s.state(states, "teller", teller, 0, state, parts...)
}

func (s *scene) begin(parts ...Partition) {
	s.log(coord.Ongoing, parts...)
	for _, p := range parts {
		s.write(p, teller, nil, nil)
	}
}

func (s *scene) commit(parts ...Partition) {
	s.log(coord.PrepareCommit, parts...)
	for _, p := range parts {
		s.mark(p, teller, true)
	}
	s.log(coord.CompleteCommit)
}

func (s *scene) transfer(parts ...Partition) {
	s.begin(parts...)
	s.commit(parts...)
}

func TestDecisionInFlightIsNamed(t *testing.T) {
	s := newScene(t)
	s.begin(debits, credits)
	if open := s.cut().Open; len(open) != 1 || open[0].ID != "teller" || len(open[0].Partitions) != 2 {
		t.Errorf("open: %v", open)
	}
	s.log(coord.PrepareCommit, debits, credits)
	s.mark(debits, teller, true)
	s.blocked(2*roundsMax, Unpaired, `"teller"`)
	if len(s.f.rounds) > roundsMax {
		t.Errorf("%d rounds wait", len(s.f.rounds))
	}
	s.mark(credits, teller, true)
	s.log(coord.CompleteCommit)
	s.cut()
}

func TestRepeatedMarker(t *testing.T) {
	s := newScene(t)
	s.transfer(debits, credits)
	s.mark(debits, teller, true)
	s.cut()
	s.begin(debits, credits)
	s.mark(debits, teller, true)
	s.blocked(3*patience, Unbalanced, "debits-0")
	s.commit(debits, credits)
	s.cut()
}

func TestMarkerRepeatedBeforeTheFirstRound(t *testing.T) {
	s := newScene(t)
	s.transfer(debits, credits)
	s.begin(debits, credits)
	s.add(debits, batch.AppendMarker(nil, 0, 0, batch.Marker{PID: teller.pid, Commit: true}))
	s.f.Track(debits, 0)
	s.feed(s.f, debits, s.end(debits))
	s.f.trim()
	s.blocked(3*patience, Unbalanced, "debits-0")
	s.commit(debits, credits)
	s.cut()
}

func TestRepeatedMarkerEndsRecordsOfAnEarlierRun(t *testing.T) {
	for name, counted := range map[string]bool{"before the count": false, "by the count": true} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t)
			s.transfer(debits, credits)
			s.begin(debits, credits)
			s.f.Track(debits, s.end(debits))
			repeat := batch.Marker{PID: teller.pid, Commit: true}
			if counted {
				s.cut()
			}
			s.add(debits, batch.AppendMarker(nil, 0, 0, repeat))
			s.blocked(3*patience, Unbalanced, "debits-0")
			s.commit(debits, credits)
			s.cut()
		})
	}
}

func TestRepeatedMarkerInAnInterruptedFirstCopy(t *testing.T) {
	s := newScene(t)
	s.transfer(debits, credits)
	s.begin(debits, credits)
	s.mark(debits, teller, true)
	s.f.Track(debits, s.end(debits))
	s.f.SuspectEarlier(debits)
	s.blocked(3*patience, Unbalanced, "debits-0")
	s.commit(debits, credits)
	s.begin(debits, credits)
	s.cut()
}

func TestSplitOutlastsItsCount(t *testing.T) {
	s := newScene(t)
	s.transfer(debits, credits)
	s.begin(debits, credits)
	s.mark(debits, teller, true)
	s.blocked(1, Unbalanced, "teller")
	s.f.Track(states, 0)
	s.blocked(3*patience, Unbalanced, "teller")

	suspects := s.f.Suspects()
	s.f = newScene(t).f
	s.f.Suspect(suspects)
	s.f.Track(debits, s.end(debits))
	s.blocked(3*patience, Unbalanced, "teller")
	s.commit(debits, credits)
	if s.cut(); len(s.f.Suspects()) > 0 {
		t.Error("the producer stays a suspect")
	}
}

func TestTransactionLogStaysBehind(t *testing.T) {
	for name, logged := range map[string]bool{"before the transaction": false, "inside it": true} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t)
			if logged {
				s.log(coord.Ongoing, credits)
			}
			s.write(credits, teller, nil, nil)
			s.write(debits, teller, nil, nil)
			s.mark(debits, teller, true)
			s.blocked(3*patience, Unbalanced, "debits-0")
			s.mark(credits, teller, true)
			s.log(coord.PrepareCommit, debits, credits)
			s.log(coord.CompleteCommit)
			s.cut()
		})
	}
}

func TestMissingMarker(t *testing.T) {
	s := newScene(t)
	s.log(coord.PrepareCommit, debits)
	s.log(coord.CompleteCommit)
	s.blocked(patience, Unbalanced, "debits-0")
	s.cut()

	s.begin(debits)
	s.log(coord.PrepareCommit, debits)
	s.log(coord.CompleteCommit)
	s.blocked(3*patience, Unbalanced, "debits-0")
	s.mark(debits, teller, true)
	s.cut()
}

func TestInputWithoutADecision(t *testing.T) {
	s := newScene(t)
	s.begin(debits)
	s.commitOffset(offsets, producer{8, 0}, reader, 1)
	s.state(states, "reader", producer{8, 1}, 2, coord.PrepareCommit, offsets)
	s.mark(offsets, producer{8, 1}, true)
	s.blocked(patience+1, Overtaken, "debits-0")
	s.cut() // so the consumer does read uncommitted records
}

func TestOutsideOutputOfMirroredInput(t *testing.T) {
	s := newScene(t)
	s.cut()
	s.commitOffset(offsets, producer{8, 0}, reader, 0)
	s.state(states, "reader", producer{8, 1}, 2, coord.PrepareCommit, offsets, Partition{"audit", 0})
	s.mark(offsets, producer{8, 1}, true)
	if got := s.cut().Outside; !slices.Equal(got, []string{"audit"}) {
		t.Errorf("outside: %v", got)
	}
}

func TestTopics(t *testing.T) {
	s := newScene(t)
	s.transfer(debits, Partition{"audit", 0})
	if got := s.cut().Outside; !slices.Equal(got, []string{"audit"}) {
		t.Errorf("outside: %v", got)
	}

	added := Partition{"debits", 1}
	s.transfer(added, credits)
	s.blocked(3, Unknown, "debits-1")
	s.f.Track(added, 0)
	s.cut()

	deleted := Partition{"deleted", 0}
	s.transfer(deleted, credits)
	delete(s.logs, deleted)
	s.blocked(3*patience, Unknown, "deleted-0") // it may be hidden
	s.f.Begin()
	ends := s.ends(s.partitions(), s.end)
	ends.Topics[s.f.Missing()[0]] = 0
	s.f.Add(ends)
	s.cut()

	s.f.Fail("credits")
	if _, ok := s.cut().Ends[credits]; ok {
		t.Error("a failed topic is in the cut")
	}
	s.transfer(debits, credits)
	s.blocked(3*patience, Failed, "credits")
	s.f.Track(credits, 0)
	s.cut()
}

func TestCompactionDropsTheRound(t *testing.T) {
	for _, deduplicated := range []bool{false, true} {
		s := newScene(t)
		s.f.SetDeduplicated("debits", deduplicated)
		s.write(debits, nobody, nil, nil)
		s.logs[debits][0], _ = s.logs[debits][0].Rewrite(nil, func(batch.Record) bool { return false }, -1)
		if !deduplicated {
			s.blocked(1, Compacted, "debits-0")
		}
		s.cut()
		s.logs[debits] = append(s.logs[debits], nil)
		s.write(debits, nobody, nil, nil)
		s.blocked(1, Compacted, "debits-0")
		s.cut()
	}
}

func TestGroupOffsets(t *testing.T) {
	s := newScene(t)
	want := func(offset int64, exists bool) {
		t.Helper()
		if got, ok := s.cut().Offsets[reader]; got.Offset != offset || ok != exists {
			t.Errorf("offset %d, %v; want %d, %v", got.Offset, ok, offset, exists)
		}
	}
	for range 5 {
		s.write(debits, nobody, nil, nil)
	}
	s.commitOffset(offsets, nobody, reader, 99)
	want(5, true)
	s.commitOffset(offsets, nobody, reader, 1)
	want(1, true)
	for _, later := range []int64{2, -1} { // a later record outlasts the transaction's marker
		s.log(coord.Ongoing, offsets)
		s.commitOffset(offsets, teller, reader, 4)
		s.commitOffset(offsets, nobody, reader, later)
		if len(s.cut().Open) != 1 {
			t.Error("a transaction with only offsets is not listed")
		}
		s.commit(offsets)
		want(max(later, 0), later >= 0)
	}
	s.commitOffset(offsets, nobody, reader, 3)
	want(3, true)
	s.f.Track(offsets, s.end(offsets))
	want(0, false)
}

func TestBrokenLogs(t *testing.T) {
	s := newScene(t)
	s.write(debits, nobody, nil, nil)
	s.cut()
	s.logs[debits] = nil
	s.blocked(3, Stale, "debits-0")

	s = newScene(t)
	s.write(states, nobody, []byte{0, 0, 0, 1, 'x'}, []byte{0, 9})
	if s.f.Feed(states, s.logs[states][0]) == nil {
		t.Error("a record of an unknown version was accepted")
	}
	s.logs[states] = nil
	s.blocked(3, Unreadable, StateTopic)
}

func TestMemoryIsBounded(t *testing.T) {
	for name, firstCopy := range map[string]bool{"first copy": true, "one partition is behind": false} {
		s := newScene(t)
		for range 4 * trimEvery {
			s.transfer(debits, credits)
			s.commitOffset(offsets, nobody, reader, 1)
		}
		if firstCopy {
			s.f.Track(states, 0)
		} else {
			s.f.keptMax = trimEvery
		}
		s.ask()
		for _, p := range []Partition{states, offsets, debits} {
			if s.feed(s.f, p, s.end(p)); s.f.kept+s.f.added > 2*trimEvery {
				t.Errorf("%s: %d events are in memory", name, s.f.kept+s.f.added)
			}
		}
		s.cut()
	}
}

func FuzzFeed(f *testing.F) {
	s := &scene{logs: logs{}}
	s.begin(debits)
	s.commitOffset(offsets, teller, reader, 1)
	s.commit(debits, offsets)
	whole := func(p Partition) []byte { return slices.Concat(s.logs[p]...) }
	f.Add(whole(states), whole(offsets), whole(debits))
	f.Fuzz(func(t *testing.T, a, b, c []byte) {
		s, failed := newScene(t), false
		for p, data := range map[Partition][]byte{states: a, offsets: b, debits: c} {
			failed = s.f.Feed(p, data) != nil || failed
		}
		s.f.Begin()
		s.f.Add(s.ends(s.partitions(), func(p Partition) int64 { return s.f.logs[p].next }))
		if c, why := s.f.Next(); (c == nil) == (why == nil) || failed && c != nil {
			t.Errorf("cut %v, obstacle %v, after an error: %v", c, why, failed)
		}
	})
}
