package plog

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"sekali/batch"
	"sekali/index"
	"sekali/segment"
)

// A record's value names its fate.
const (
	committedFate  = "committed"  // under a key of its own, so compaction keeps it
	supersededFate = "superseded" // committed, under a key that is written again
	abortedFate    = "aborted"
	openFate       = "open"
)

// eachRecord calls fn for the records of some batches, and says which of them a read_committed consumer drops. It
// returns the offset behind the last batch.
func eachRecord(raw []byte, aborted []index.AbortedTxn, fn func(offset int64, value string, dropped bool)) (
	next int64, err error,
) {
	dropping := map[int64]bool{}
	for len(raw) > 0 {
		var v batch.View
		if v, raw, err = batch.Next(raw); err != nil {
			return next, err
		}

		next = v.LastOffset() + 1
		for ; len(aborted) > 0 && aborted[0].First < next; aborted = aborted[1:] {
			dropping[aborted[0].PID] = true
		}

		pid, _ := v.Producer()
		if v.Attrs().Control() {
			if m, err := batch.ParseMarker(v); err == nil && !m.Commit {
				delete(dropping, pid)
			}
			continue
		}

		err = v.Records(func(r batch.Record) error {
			fn(v.BaseOffset()+int64(r.OffsetDelta), string(r.Value), dropping[pid])
			return nil
		})
		if err != nil {
			return next, err
		}
	}
	return next, nil
}

// circumstances are what a race between a read and a remover may differ in.
type circumstances struct {
	replica bool
	cold    bool // the log has just started, so no sealed segment is open or verified
	pinned  bool // another reader holds every segment, so pins succeed on those that have left the log
	inRound bool // the remover runs inside a flush round, which outlasts the read
}

// race is a log of transactions in which something happens at one chosen step of a read.
type race struct {
	*rig
	circumstances
	name  string
	mark  TierMark
	seq   producers
	fates map[int64]string // by offset

	steps    int // that a read may still take
	overtake func()
	endRound func()
}

// The producers of a race.
const (
	shortPID = 50 + iota
	longPID  // its transactions span others, and so span segments
	rarePID  // it writes so seldom that compaction keeps its batches, empty
)

func newRace(t *testing.T, c circumstances) *race {
	r := &race{circumstances: c, seq: producers{}, fates: map[int64]string{}}
	r.rig = newRig(t, func(o *Options) {
		o.Replicated, o.interrupt = c.replica, r.step
		o.Config.SegmentBytes, o.Config.IndexInterval = 700, 200
		o.Config.DeleteHorizonMs = horizon.Milliseconds()
		o.Tier = func() TierMark { return r.mark }
	})
	if c.replica {
		r.lead(1)
	}

	r.writeSegments()
	r.ticks(2)
	if c.cold {
		r.restart()
	}
	if c.cold && c.replica {
		r.lead(2)
	}
	return r
}

func (r *race) step() {
	r.steps--
	if r.steps == -1 && r.overtake != nil {
		r.overtake()
	}
}

func (r *race) failf(format string, args ...any) {
	r.t.Helper()
	r.t.Fatalf("%s: %s", r.name, fmt.Sprintf(format, args...))
}

func (r *race) must(err error) {
	r.t.Helper()
	if err != nil {
		r.failf("%v", err)
	}
}

// write appends a record whose timestamp is testWall plus its offset.
func (r *race) write(pid int64, fate string) {
	offset := r.log.Offsets().End
	key := fmt.Sprint(offset)
	if fate == supersededFate {
		key = "shared"
	}

	b := batch.Builder{BaseTime: testWall + offset}
	b.Add(batch.Record{Key: []byte(key), Value: []byte(fate)})
	r.put(b.Done(batch.AttrTransactional, pid, 0, r.seq[pid]))
	r.seq[pid]++
	r.fates[offset] = fate
}

func (r *race) decide(pid int64, commit bool) {
	marker := batch.Marker{PID: pid, CoordEpoch: 1, Commit: commit, Time: testWall}
	_, err := r.log.AppendMarker(r.log.Epoch(), marker, false)
	r.must(err)
}

func (r *race) transact(pid int64, fate string) {
	r.write(pid, fate)
	r.decide(pid, fate != abortedFate)
}

// writeSegments adds about three segments of decided transactions.
func (r *race) writeSegments() {
	for range 2 {
		r.transact(shortPID, abortedFate)
		r.transact(rarePID, supersededFate)
		r.transact(shortPID, committedFate)

		r.write(longPID, abortedFate)
		r.transact(shortPID, abortedFate)
		r.transact(shortPID, committedFate)
		r.decide(longPID, false)
	}
	r.commitAll()
}

// pinAll takes the part of the other reader.
func (r *race) pinAll() (unpin func()) {
	var segs []*segment.Segment
	if r.pinned {
		segs = r.log.segs
	}
	for _, s := range segs {
		pinned(s)
	}

	return func() {
		for _, s := range segs {
			s.Unpin()
		}
	}
}

// remove lets the log grow past the limit that a read has taken, and runs a remover to its end. It leaves an open
// transaction, and what a later read has remembered.
func (r *race) remove(remover func(*race)) {
	first := r.log.segs[0]
	r.writeSegments()
	r.ticks(2)

	if r.inRound {
		r.endRound = r.rollInRound()
	}
	remover(r)
	if r.log.segs[0] == first {
		r.failf("nothing was removed")
	}

	r.write(shortPID, openFate)
	r.fetch(ReadIn{Committed: true, SkipEmpty: true})
}

// keepHouse lets the log act on its settings.
func (r *race) keepHouse(change func(*Config)) {
	cfg := r.log.config()
	change(&cfg)
	r.log.Configure(cfg)

	for range 4 {
		r.log.Tick(r.clk.Wall())
		r.clk.Advance(time.Second)
		if r.endRound == nil {
			r.must(r.sync())
		}
	}
}

func (r *race) compact(segmentBytes int64) {
	r.keepHouse(func(c *Config) { c.Compact, c.SegmentBytes = true, segmentBytes })
	_, err := r.log.Clean(CleanIn{Now: r.clk.Wall(), Keys: 100})
	r.must(err)
}

// judge requires that a consumer of these batches gets every committed record of [from, to), and nothing that is not
// committed. If to is negative, the batches may end anywhere.
func (r *race) judge(raw []byte, aborted []index.AbortedTxn, from, to int64) {
	r.t.Helper()
	shown := map[int64]bool{}
	next, err := eachRecord(raw, aborted, func(offset int64, value string, dropped bool) {
		if !dropped && (value == abortedFate || value == openFate) {
			r.failf("the %s record at offset %d is shown", value, offset)
		}
		shown[offset] = !dropped
	})
	r.must(err)

	if to >= 0 && next > to {
		r.failf("the batches reach offset %d, past their limit %d", next, to)
	}
	for _, offset := range slices.Sorted(maps.Keys(r.fates)) {
		if r.fates[offset] == committedFate && from <= offset && offset < max(to, next) && !shown[offset] {
			r.failf("the committed record at offset %d is hidden", offset)
		}
	}
}
