//go:build linux

package main

import (
	"bytes"
	"fmt"
	"strconv"
)

// place names a partition.
type place struct {
	topic     string
	partition int32
}

func (p place) String() string { return fmt.Sprintf("%s-%d", p.topic, p.partition) }

// stream is what one producer writes to one partition: records numbered from 0, each sent again until it is
// acknowledged. It belongs to its producer, and to the judge while no producer runs.
type stream struct {
	id     int
	at     place
	keys   int     // the partition is compacted, and record n has the key n modulo this; 0: it is not
	torn   bool    // a power cut may take any part of what was acknowledged: transactions with durability=written
	acked  []int64 // offset of each record, or one of the constants below
	stored int     // how many were acknowledged as stored
	past   int     // numbers below it are settled: retention has taken them
}

const (
	nowhere = -1 // must not be seen: lost and counted, or of an aborted transaction
	unknown = -2 // acknowledged as a duplicate, without an offset
)

// value is the payload of record n, with padding.
func (s *stream) value(n, size int) []byte {
	v := fmt.Appendf(make([]byte, 0, size+32), "%d:%d:", s.id, n)
	for len(v) < size {
		v = append(v, 'a'+byte(n%26))
	}
	return v
}

// key is that of record n, nil where the partition is not compacted.
func (s *stream) key(n int) []byte {
	if s.keys == 0 {
		return nil
	}
	return fmt.Appendf(nil, "%d/%d", s.id, n%s.keys)
}

// cut is told where the partition ends after a power cut, and returns how many acknowledged records lay behind it.
func (s *stream) cut(end int64) (lost int) {
	for n := len(s.acked) - 1; n >= s.past; n-- {
		switch at := s.acked[n]; {
		case at >= end:
			s.acked[n] = nowhere
			lost++
		case at >= 0:
			return lost // offsets rise with the numbers
		}
	}
	return lost
}

// record is one that is there.
type record struct {
	offset int64
	value  []byte
}

// content is what a reader of committed records finds in a partition.
type content struct {
	start, end int64
	records    []record
}

// findings add up what the judge has seen.
type findings struct {
	lost, doubled int
	gone          int      // records that a consumer saw
	faults        []string // whatever breaks a promise, lost and doubled records included
}

const faultsMax = 20

func (f *findings) add(format string, args ...any) {
	if len(f.faults) < faultsMax {
		f.faults = append(f.faults, fmt.Sprintf(format, args...))
	}
}

// judge holds a partition against the streams that write to it, by their ids. All that was sent is acknowledged.
func (f *findings) judge(p place, c content, streams map[int]*stream) {
	seen := map[int][]bool{}
	last := map[int]int{}
	for _, r := range c.records {
		id, n, err := parseValue(r.value)
		s := streams[id]
		if err != nil || s == nil || s.at != p || n >= len(s.acked) {
			f.add("%v, offset %d: %.40q was never sent there", p, r.offset, r.value)
			continue
		}
		if seen[id] == nil {
			seen[id], last[id] = make([]bool, len(s.acked)), -1
		}
		switch at := s.acked[n]; {
		case seen[id][n]:
			f.doubled++
			f.add("%v, offset %d: record %d of producer %d is there twice", p, r.offset, n, id)
		case n < last[id]:
			f.add("%v, offset %d: record %d of producer %d behind record %d", p, r.offset, n, id, last[id])
		case s.torn:
		case at == nowhere:
			f.add("%v, offset %d: record %d of producer %d was lost or aborted, and is there", p, r.offset, n, id)
		case at >= 0 && at != r.offset:
			f.add("%v, offset %d: record %d of producer %d was acknowledged at %d", p, r.offset, n, id, at)
		}
		seen[id][n] = true
		last[id] = max(last[id], n)
	}
	for id, s := range streams {
		if s.at == p {
			f.missing(s, c.start, seen[id])
		}
	}
}

// missing counts the records of a stream that should be there and are not. Retention may take what lies below the log
// start, compaction all but the newest record of a key.
func (f *findings) missing(s *stream, start int64, seen []bool) {
	newer := map[int]bool{}
	first := len(s.acked) // the first record that is there
	for n := len(s.acked) - 1; n >= s.past; n-- {
		at := s.acked[n]
		switch {
		case seen != nil && seen[n]:
			first = n
			if s.keys > 0 {
				newer[n%s.keys] = true
			}
		case at < start || s.keys > 0 && newer[n%s.keys]: // the constants lie below every start
		default:
			f.lost++
			s.acked[n] = nowhere
			if !s.torn {
				f.add("%v: record %d of producer %d, acknowledged at %d, is not there", s.at, n, s.id, at)
			}
		}
	}
	for s.keys == 0 && s.past < first && s.acked[s.past] < start {
		s.past++
	}
}

func parseValue(v []byte) (id, n int, err error) {
	f := bytes.SplitN(v, []byte(":"), 3)
	if len(f) != 3 {
		return 0, 0, fmt.Errorf("%d fields", len(f))
	}
	if id, err = strconv.Atoi(string(f[0])); err != nil {
		return 0, 0, err
	}
	n, err = strconv.Atoi(string(f[1]))
	return id, n, err
}
