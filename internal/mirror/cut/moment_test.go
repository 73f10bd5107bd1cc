package cut

import (
	"strings"
	"testing"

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

// The first commit falls just above S2, and the second, which it precedes, just below.
func TestCommitsOnBothSidesOfS2(t *testing.T) {
	for name, c := range map[string]struct {
		holdless  bool
		firstMs   int64
		committed int
		obstacle  string
	}{
		"a hold may help":    {false, 9, 0, "hold them back"},
		"stamped earlier":    {true, 9, 2, ""},
		"stamped at once":    {true, 10, 2, ""},
		"stamped later":      {true, 11, 1, ""},
		"its clock is ahead": {true, 5000, 0, StateTopic + "-1 are over a second ahead"},
		"its clock is late":  {true, -5000, 0, StateTopic + "-2 are over a second ahead"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t)
			first, second := s.clerk("first", 1), s.clerk("second", 2)
			s.f.Begin()
			ends := s.ends(s.partitions(), s.end)
			rest := []func(){first.decide(c.firstMs, debits), second.decide(10, credits)}
			ends.S2[second.state], ends.S3[second.state] = s.end(second.state), s.end(second.state)
			ends.S3[first.state], ends.Holdless = s.end(first.state), c.holdless
			s.f.Add(ends)
			for _, complete := range rest {
				complete()
			}
			cut, why := s.outcome()
			if c.obstacle == "" && (cut == nil || len(cut.Commit) != c.committed) ||
				c.obstacle != "" && (why == nil || !strings.Contains(why.String(), c.obstacle)) {
				t.Errorf("the cut is %+v: %v", cut, why)
			}
			if s.f.NeedsHold() == c.holdless {
				t.Errorf("NeedsHold is %v", s.f.NeedsHold())
			}
			if s.cut(); s.f.NeedsHold() {
				t.Error("a hold is needed after a cut")
			}
		})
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
