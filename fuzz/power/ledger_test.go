//go:build linux

package main

import (
	"strings"
	"testing"
)

var here = place{"t", 0}

// log is a partition that holds records of producer 1 by their numbers, from an offset on, one behind the other.
func log(start int64, numbers ...int) content {
	c := content{start: start, end: start + int64(len(numbers))}
	s := stream{id: 1}
	for i, n := range numbers {
		c.records = append(c.records, record{start + int64(i), s.value(n, 20)})
	}
	return c
}

// TestJudge: each kind of broken promise is found, and what retention and compaction may take is not.
func TestJudge(t *testing.T) {
	const fine = ""
	for _, c := range []struct {
		name          string
		acked         []int64
		keys          int
		torn          bool
		there         content
		lost, doubled int
		fault         string
	}{
		{"whole", []int64{0, 1, 2}, 0, false, log(0, 0, 1, 2), 0, 0, fine},
		{"duplicate without an offset", []int64{0, unknown, 2}, 0, false, log(0, 0, 1, 2), 0, 0, fine},
		{"lost in the middle", []int64{0, 1, 2}, 0, false, log(0, 0, 2), 1, 0, "record 1 of producer 1, acknowledged at 1"},
		{"lost at the end", []int64{0, 1, 2}, 0, false, log(0, 0, 1), 1, 0, "record 2 of producer 1, acknowledged at 2"},
		{"all lost", []int64{0, 1}, 0, false, log(0), 2, 0, "is not there"},
		{"twice", []int64{0, 1, 2}, 0, false, log(0, 0, 1, 2, 1), 0, 1, "is there twice"},
		{"out of order", []int64{unknown, unknown}, 0, false, log(0, 1, 0), 0, 0, "record 0 of producer 1 behind record 1"},
		{"at another offset", []int64{0, 1}, 0, false, log(1, 0, 1), 0, 0, "was acknowledged at"},
		{"aborted and shown", []int64{0, nowhere}, 0, false, log(0, 0, 1), 0, 0, "lost or aborted, and is there"},
		{"never sent", []int64{0}, 0, false, log(0, 0, 1), 0, 0, "never sent"},
		{"retained", []int64{0, 1, 2, 3}, 0, false, log(2, 2, 3), 0, 0, fine},
		{"retained too much", []int64{0, 1, 2, 3}, 0, false, log(2, 3), 1, 0, "record 2"},
		{"compacted", []int64{0, 1, 2, 3}, 2, false, content{0, 4, []record{log(2, 2).records[0], log(3, 3).records[0]}},
			0, 0, fine},
		{"newest of a key is gone", []int64{0, 1, 2, 3}, 2, false, log(0, 0, 1, 2), 1, 0, "record 3"},
		{"torn", []int64{0, 1, 2}, 0, true, log(0, 0, 2), 1, 0, fine},
		{"torn and twice", []int64{0, 1, 2}, 0, true, log(0, 0, 2, 2), 1, 1, "is there twice"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &stream{id: 1, at: here, keys: c.keys, torn: c.torn, acked: c.acked}
			var f findings
			f.judge(here, c.there, map[int]*stream{1: s})
			said := strings.Join(f.faults, "\n")
			if f.lost != c.lost || f.doubled != c.doubled {
				t.Errorf("%d lost, %d doubled, want %d and %d", f.lost, f.doubled, c.lost, c.doubled)
			}
			if (said == "") != (c.fault == fine) || !strings.Contains(said, c.fault) {
				t.Errorf("said %q, want %q", said, c.fault)
			}
			f = findings{}
			if f.judge(here, c.there, map[int]*stream{1: s}); f.lost != 0 {
				t.Errorf("%d records are counted as lost a second time", f.lost)
			}
		})
	}
}

// TestCut: what was acknowledged behind the end is lost, is counted once, and its offsets may be given again.
func TestCut(t *testing.T) {
	s := &stream{id: 1, at: here}
	s.ack(0, 4, 10)
	for _, c := range []struct {
		end  int64
		lost int
	}{{14, 0}, {12, 2}, {12, 0}} {
		if lost := s.cut(c.end); lost != c.lost {
			t.Errorf("the log ends at %d: %d lost, want %d", c.end, lost, c.lost)
		}
	}
	s.ack(4, 2, 12)
	if lost := s.cut(13); lost != 1 {
		t.Errorf("%d lost of what came later, want 1", lost)
	}
	var f findings
	if f.judge(here, content{10, 13, log(10, 0, 1, 4).records}, map[int]*stream{1: s}); len(f.faults) > 0 {
		t.Error(f.faults)
	}
}
