package cut

import (
	"strings"
	"testing"
	"time"

	"sekali/coord"
)

// clerk is a transactional id of version 2, with its own partition of the transaction log.
type clerk struct {
	s     *scene
	id    string
	pid   int64
	state Partition
}

func (s *scene) clerk(id string, index int32) clerk {
	k := clerk{s, id, int64(10 + index), Partition{StateTopic, index}}
	s.logs[k.state] = nil
	s.f.Track(k.state, 0)
	s.cut()
	return k
}

// decide writes a transaction up to its acknowledgement, and returns what writes the rest.
func (k clerk) decide(ms int64, parts ...Partition) (complete func()) {
	k.s.state(k.state, k.id, producer{k.pid, 0}, 2, coord.Ongoing, parts...)
	for _, p := range parts {
		k.s.write(p, producer{k.pid, 0}, nil, nil)
	}
	k.s.stateAt(ms, k.state, k.id, producer{k.pid, 1}, 2, coord.PrepareCommit, parts...)
	return func() {
		for _, p := range parts {
			k.s.mark(p, producer{k.pid, 1}, true)
		}
		k.s.state(k.state, k.id, producer{k.pid, 1}, 2, coord.CompleteCommit)
	}
}

func TestOffsetCommittedBeforeTheMarkers(t *testing.T) {
	s := newScene(t)
	s.write(debits, nobody, nil, nil)
	complete := s.clerk("first", 1).decide(0, credits)
	s.commitOffset(offsets, nobody, reader, 1)
	s.blocked(1, Unpaired, `"first"`)
	complete()
	c, why := s.outcome()
	if c == nil || c.Offsets[reader].Offset != 1 || len(c.Commit) != 1 || len(c.Open) > 0 {
		t.Fatalf("the cut is %+v: %v", c, why)
	}
}

// straddle makes a round in which the first commit falls just above S2, and the second, which it precedes, just below.
// The clock of the first is a little ahead.
func (s *scene) straddle(first, second clerk, at time.Duration, holdless bool) (*Cut, *Obstacle) {
	s.f.Begin()
	ends := s.ends(s.partitions(), s.end)
	rest := []func(){first.decide(11, debits), second.decide(10, credits)}
	later := s.ends(s.partitions(), s.end)
	ends.S2[second.state], ends.D2, ends.S3 = s.end(second.state), later.D, later.S2
	ends.Time, ends.Holdless = time.Unix(1, 0).Add(at), holdless
	s.f.Add(ends)
	for _, complete := range rest {
		complete()
	}
	return s.outcome()
}

func TestCommitsOnBothSidesOfS2(t *testing.T) {
	s := newScene(t)
	first, second := s.clerk("first", 1), s.clerk("second", 2)
	for i, round := range []struct {
		at              time.Duration
		holdless, doubt bool
	}{
		{0, false, false}, {2 * doubtPatience, false, false}, {2 * doubtPatience, true, false},
		{3*doubtPatience - 1, true, false}, {3 * doubtPatience, true, true}, {3*doubtPatience + 1, true, true},
	} {
		first.pid, second.pid = first.pid+10, second.pid+10 // a clerk has only one epoch
		c, why := s.straddle(first, second, round.at, round.holdless)
		if !s.f.NeedsHold() || (c != nil) != round.doubt || c == nil && why.Kind != Unordered {
			t.Fatalf("round %d gives %+v: %v", i, c, why)
		}
		if c != nil && !strings.HasSuffix(c.Doubt.String(), `"first" in [debits-0], with the records behind their `+
			`markers, though these may depend on them: the commits of "second" in [credits-0]`) {
			t.Errorf("the doubt is: %s", c.Doubt)
		}
	}
	if c := s.cut(); c.Doubt != nil || s.f.NeedsHold() {
		t.Errorf("a quiet round leaves the doubt %v", c.Doubt)
	}
	if c, _ := s.straddle(first, second, 9*doubtPatience, true); c != nil {
		t.Errorf("a cut with a doubt replaces a proven one at once: %v", c.Doubt)
	}
}

// One coordinator decides on both sides of S2, and a receipt for the second commit lies below D2.
func TestPlainRecordAfterACommitAboveS2(t *testing.T) {
	s := newScene(t)
	k := s.clerk("first", 1)
	s.f.doubtPatience = 0
	s.f.Begin()
	ends := s.ends(s.partitions(), s.end)
	k.decide(0, debits)()
	ends.S2 = s.ends(s.partitions(), s.end).S2
	clerk{s, "second", 20, k.state}.decide(0, debits)()
	s.write(credits, nobody, nil, nil)
	later := s.ends(s.partitions(), s.end)
	ends.D2, ends.S3, ends.Holdless = later.D, later.S2, true
	s.f.Add(ends)
	c, why := s.outcome()
	if c == nil || c.Doubt == nil || !strings.HasSuffix(c.Doubt.String(), `"second" in [debits-0], with the records `+
		"behind their markers, though these may depend on them: the plain records in credits-0, offsets 0 to 0") {
		t.Errorf("the cut is %+v: %v", c, why)
	}
}

func TestMarkerRepeatedAboveD(t *testing.T) {
	s := newScene(t)
	k := s.clerk("first", 1)
	complete := k.decide(0, debits, credits)
	s.ask()
	s.mark(debits, producer{k.pid, 0}, true)
	complete()
	s.ask() // its count pairs the marker that ends no records
	if c, _ := s.outcome(); c != nil {
		t.Errorf("the cut commits only a part: %+v", c)
	}
}

// The plain record is written after D, behind a commit marker, and before the one decision of the round.
func TestPlainRecordBehindARepeatedMarker(t *testing.T) {
	for _, omit := range []rule{0, ruleRepeat} {
		s := newScene(t)
		k := s.clerk("first", 1)
		s.transfer(debits)
		s.cut()
		s.f.omit = omit
		s.f.Begin()
		ends := s.ends(s.partitions(), s.end)
		s.mark(debits, teller, true)
		s.write(debits, nobody, nil, nil)
		k.decide(0, credits)()
		later := s.ends(s.partitions(), s.end)
		ends.S2, ends.S3, ends.D2 = later.S2, later.S3, later.D
		s.f.Add(ends)
		if c, why := s.outcome(); (c == nil) != (omit == 0) {
			t.Errorf("without rule %d, the cut is %+v: %v", omit, c, why)
		}
		if c := s.cut(); c.Ends[debits] != s.end(debits) {
			t.Errorf("the next cut is %+v", c)
		}
	}
}
