package plog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"sekali/batch"
	"sekali/index"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
	"sekali/pidmap"
)

// history is a log as a plain list of batches from offset 0.
type history []batch.View

func (h history) end() int64 {
	if len(h) == 0 {
		return 0
	}
	return h[len(h)-1].LastOffset() + 1
}

// below is the batches that lie wholly below an offset.
func (h history) below(offset int64) history {
	n := 0
	for n < len(h) && h[n].LastOffset() < offset {
		n++
	}
	return h[:n:n]
}

// bytes is the batches from the one that holds an offset on.
func (h history) bytes(from int64) (b []byte) {
	for _, v := range h[len(h.below(from)):] {
		b = append(b, v...)
	}
	return b
}

// transactions returns the first offset of the oldest open transaction (or the end), and the aborted ones.
func (h history) transactions() (stable int64, aborted []index.AbortedTxn) {
	open := map[int64]int64{}
	for _, v := range h {
		pid, _ := v.Producer()
		first, isOpen := open[pid]
		if mk, err := batch.ParseMarker(v); err == nil {
			if delete(open, pid); isOpen && !mk.Commit {
				aborted = append(aborted, index.AbortedTxn{PID: pid, First: first, Last: v.BaseOffset()})
			}
		} else if v.Attrs().Transactional() && !isOpen {
			open[pid] = v.BaseOffset()
		}
	}
	stable = h.end()
	for _, first := range open {
		stable = min(stable, first)
	}
	sortAborted(aborted)
	return stable, aborted
}

// member is one replica beside its list, and what its leader knows of it.
type member struct {
	*rig
	list            history
	inSync, matched bool
	acked           int64
	high            int64 // as last seen; a start may lower it
}

// replicaSet is three logs that are driven as a cluster drives them, in any order.
type replicaSet struct {
	members   []*member
	leader    *member
	epoch     int32
	committed history
	wrong     error // found by a waiter
	seen      map[string]int
}

func (s *replicaSet) any(t *rapid.T) *member {
	return s.members[rapid.IntRange(0, 2).Draw(t, "replica")]
}

func (s *replicaSet) elect(t *rapid.T) {
	m := s.any(t)
	if !m.inSync {
		m = s.members[slices.IndexFunc(s.members, func(m *member) bool { return m.inSync })]
	}
	s.lead(t, m)
}

func (s *replicaSet) lead(t *rapid.T, leader *member) {
	s.epoch++
	s.leader = leader
	for _, m := range s.members {
		m.matched, m.acked = false, 0
		if m != leader {
			succeeds(t, m.log.Follow(s.epoch))
		} else if start, err := m.log.Lead(s.epoch); err != nil || start != m.list.end() {
			t.Fatalf("the epoch starts at %d, want %d: %v", start, m.list.end(), err)
		}
	}
}

// produce appends a plain, idempotent or transactional batch, or a marker.
func (s *replicaSet) produce(t *rapid.T) {
	l, pid := s.leader.log, rapid.Int64Range(-1, 3).Draw(t, "pid")
	ms := testWall + rapid.Int64Range(0, 50).Draw(t, "time")
	if pid >= 2 && rapid.Bool().Draw(t, "marker") {
		mk := batch.Marker{PID: pid, CoordEpoch: 1, Commit: rapid.Bool().Draw(t, "commit"), Time: ms}
		out, err := l.AppendMarker(s.epoch, mk, false)
		succeeds(t, err)
		s.appended(batch.AppendMarker(nil, out.Base, s.epoch, mk), out)
		return
	}
	seq, attrs := int32(0), batch.Attrs(0)
	if p, ok := l.pids.Get(pid); ok && p.N > 0 {
		seq = p.Stamps[p.N-1].LastSeq + 1
	}
	if pid >= 2 {
		attrs = batch.AttrTransactional
	}
	b := batch.Builder{BaseTime: ms}
	for range rapid.IntRange(1, 3).Draw(t, "records") {
		b.Add(batch.Record{Value: fmt.Appendf(nil, "%d/%d", s.epoch, s.leader.list.end())})
	}
	v := b.Done(attrs, pid, 0, seq)
	out, err := appendVerified(l, s.epoch, v)
	succeeds(t, err)
	s.appended(v, out)
}

func (s *replicaSet) appended(v batch.View, out AppendOut) {
	s.leader.list = append(s.leader.list, v)
	s.await(v, out)
}

// await waits as a produce request does: success means that this very batch is committed at that offset.
func (s *replicaSet) await(v batch.View, out AppendOut) {
	m := s.leader
	l := m.log
	l.AfterCommitted(out.Epoch, out.Until, &Waiter{Fn: func(err error) {
		if err != nil {
			return
		}
		s.seen["acknowledged"]++
		for _, o := range s.members {
			i := len(o.list.below(out.Base))
			if o.inSync && (o.log.Durable() <= out.Last || !bytes.Equal(o.list[i], v)) && s.wrong == nil {
				s.wrong = fmt.Errorf("offset %d was acknowledged, but an in-sync replica lacks it", out.Base)
			}
		}
	}})
}

// retry sends a producer's latest batch again.
func (s *replicaSet) retry(t *rapid.T) {
	pid := rapid.Int64Range(0, 1).Draw(t, "pid")
	for _, v := range slices.Backward(s.leader.list) {
		if p, _ := v.Producer(); p == pid {
			again := slices.Clone(v)
			again.Stamp(0, -1)
			out, err := appendVerified(s.leader.log, s.epoch, again)
			if err != nil || !out.Duplicate || out.Base != v.BaseOffset() {
				t.Fatalf("retry of offset %d: %+v, %v", v.BaseOffset(), out, err)
			}
			s.await(v, out)
			return
		}
	}
}

// match runs the prefix test until a follower passes it.
func (s *replicaSet) match(t *rapid.T, m *member) {
	for !m.matched {
		at := m.log.Position()
		p, err := s.leader.log.CheckPrefix(s.epoch, at.End, at.LastEpoch, at.High)
		succeeds(t, err)
		switch {
		case p.Seed:
			s.seed(t, m)
		case p.Diverged:
			cut := m.log.DivergedAt(p.Epoch, p.End)
			succeeds(t, m.log.Truncate(s.epoch, cut))
			if m.list = m.list.below(cut); m.list.end() >= at.End {
				t.Fatalf("%+v cuts nothing of %+v", p, at)
			}
			s.seen["truncated"]++
		default:
			m.matched = true
		}
	}
	if !bytes.HasPrefix(s.leader.list.bytes(0), m.list.bytes(0)) {
		t.Fatal("a log passed the prefix test that is no prefix")
	}
}

func (s *replicaSet) seed(t *rapid.T, m *member) {
	image, err := s.leader.log.Image()
	succeeds(t, err)
	defer image.Release()
	m.log.shut(&down{ErrClosed})
	m.rig = copyImage(t, s.leader.rig, image)
	m.log.shut(&down{ErrClosed})
	m.crash(vfs.CrashPlan{KeepUnsynced: 100}) // all files of the copy are durable before it serves
	m.open(false)
	m.list, m.inSync, m.matched, m.acked, m.high = s.leader.list.below(image.End), false, false, 0, 0
	succeeds(t, m.log.Follow(s.epoch))
	s.seen["seeded"]++
}

// copy is one message from the leader to a follower.
func (s *replicaSet) copy(t *rapid.T) {
	m := s.any(t)
	if m == s.leader {
		return
	}
	s.match(t, m)
	var f Fetch
	defer f.Release()
	next, err := s.leader.log.ReadTail(s.epoch, m.list.end(), rapid.IntRange(1, 2000).Draw(t, "bytes"), &f)
	if errors.Is(err, ErrSparse) {
		s.seed(t, m)
		return
	}
	succeeds(t, err)
	succeeds(t, m.log.Replicate(s.epoch, bytes.Join(f.Parts, nil)))
	m.list = s.leader.list.below(next)
	m.log.Commit(s.epoch, f.High)
	m.log.FollowStart(s.epoch, f.Start)
}

func (s *replicaSet) flush(t *rapid.T) { succeeds(t, s.any(t).sync()) }

// commit takes the acknowledgements, admits who has caught up, and moves the high watermark.
func (s *replicaSet) commit(t *rapid.T) {
	l := s.leader.log
	high := s.leader.list.end()
	for _, m := range s.members {
		if m.matched {
			m.acked = m.log.Durable()
			m.inSync = m.inSync || m.acked >= max(l.Offsets().High, l.Role().Start)
		}
		if m.inSync && m != s.leader {
			high = min(high, m.acked)
		}
	}
	want := max(l.Offsets().High, min(high, l.Durable()))
	if l.Commit(s.epoch, high); l.Offsets().High != want {
		t.Fatalf("high watermark %d, want %d", l.Offsets().High, want)
	}
	if want > s.committed.end() {
		s.committed = s.leader.list.below(want)
	}
}

// round lets the replicas that are drawn catch up.
func (s *replicaSet) round(t *rapid.T) {
	for range 4 {
		s.copy(t)
	}
	for _, m := range s.members {
		succeeds(t, m.sync())
	}
	s.commit(t)
}

func (s *replicaSet) shrink(t *rapid.T) {
	if m := s.any(t); m != s.leader {
		m.inSync = false
	}
}

// replace gives a replica that is out of sync a new copy.
func (s *replicaSet) replace(t *rapid.T) {
	if m := s.any(t); !m.inSync {
		s.seed(t, m)
	}
}

func (s *replicaSet) tick(t *rapid.T) {
	m := s.any(t)
	m.log.ck.wanted = m.log.ck.wanted || rapid.Bool().Draw(t, "snapshot")
	m.log.Tick(testWall)
}

func (s *replicaSet) deleteRecords(t *rapid.T) {
	succeeds(t, s.leader.log.DeleteBefore(rapid.Int64Range(0, s.leader.log.Offsets().High).Draw(t, "start")))
}

// stop ends a replica in order, by a kill or by a power loss, and starts it again.
func (s *replicaSet) stop(t *rapid.T) {
	m := s.any(t)
	kept, how := m.list.end(), rapid.IntRange(0, 2).Draw(t, "how")
	before := m.ev.faulted()
	switch how {
	case 0:
		m.close()
		m.high = m.log.Offsets().High // its last flush may have raised that of a follower
	case 1:
		m.kill()
	default:
		kept = m.log.Durable()
		m.crash(vfs.CrashPlan{
			Seed: rapid.Uint64().Draw(t, "seed"), KeepUnsynced: rapid.IntRange(0, 100).Draw(t, "keep"),
			Garble: rapid.Bool().Draw(t, "garble"),
		})
	}
	succeeds(t, m.tryOpen(how == 0))
	succeeds(t, m.sync())
	// The files of a dead process cannot be closed, and indexes that it left incomplete or too long are rebuilt.
	m.ev.faults = append(before, slices.DeleteFunc(m.ev.faulted()[len(before):], func(f string) bool {
		return how > 0 && (strings.HasPrefix(f, "close:") || strings.HasPrefix(f, "index:"))
	})...)
	at := m.log.Position()
	if at.End < kept || at.High > m.high || m.log.Role() != (Role{Epoch: -1}) {
		t.Fatalf("opened at %+v as %+v; it had %d, high watermark %d", at, m.log.Role(), kept, m.high)
	}
	m.list, m.matched, m.high = m.list.below(at.End), false, 0
	if m == s.leader {
		s.elect(t)
	} else {
		succeeds(t, m.log.Follow(s.epoch))
	}
}

func (s *replicaSet) check(t *rapid.T) {
	succeeds(t, s.wrong)
	for _, m := range s.members {
		at := m.log.Position()
		visible := m.list.below(at.High)
		if at.End != m.list.end() || at.High != visible.end() || at.High < m.high || at.High > at.Durable ||
			at.Uncommitted != int64(len(m.list.bytes(at.High))) {
			t.Fatalf("%+v; the list ends at %d, the high watermark was %d", at, m.list.end(), m.high)
		}
		m.high = at.High
		if !bytes.HasPrefix(s.committed.bytes(0), visible.bytes(0)) {
			t.Fatal("a replica shows what is not committed")
		}
		if m.inSync && !bytes.HasPrefix(m.list.bytes(0), s.committed.bytes(0)) {
			t.Fatal("an in-sync replica lacks what is committed")
		}
		for _, kind := range []MarkKind{MarkDurable, MarkRecovery, MarkStart} {
			if m.marks.get(kind) > at.High {
				t.Fatalf("R9: mark %d is %d at %+v", kind, m.marks.get(kind), at)
			}
		}
		m.list.matches(t, m.log)
	}
}

// matches holds a log against its list: reads at both isolation levels, epochs, timestamps and producers.
func (h history) matches(t fataler, l *Log) {
	o := l.Offsets()
	visible := h.below(o.High)
	if got := readBytes(t, l, ReadIn{From: o.Start}, new(Fetch)); !bytes.Equal(got, visible.bytes(o.Start)) {
		t.Fatalf("%d bytes are visible at %+v, want %d", len(got), o, len(visible.bytes(o.Start)))
	}
	stable, aborted := visible.transactions()
	if o.Stable != max(stable, o.Start) {
		t.Fatalf("%+v, want stable offset %d", o, stable)
	}
	if o.Stable > o.Start {
		var f Fetch
		if got := readBytes(t, l, ReadIn{From: o.Start, Committed: true}, &f); !bytes.Equal(got,
			h.below(stable).bytes(o.Start)) {
			t.Fatalf("read_committed gives %d bytes at %+v", len(got), o)
		}
		aborted = slices.DeleteFunc(aborted, func(a index.AbortedTxn) bool { return a.Last < o.Start || a.First >= stable })
		if !slices.EqualFunc(f.Aborted, aborted, func(a, b index.AbortedTxn) bool { a.Stable = 0; return a == b }) {
			t.Fatalf("aborted %v, want %v", f.Aborted, aborted)
		}
	}
	fold, peak := pidmap.New(l.o.Pids), int64(-1)
	for _, v := range h {
		_, err := takeIn(fold, nil, 0, v, 0)
		succeeds(t, err)
		if v.LastOffset() < o.Start {
			continue
		}
		if got := l.EpochAt(v.LastOffset()); got != v.LeaderEpoch() {
			t.Fatalf("offset %d has epoch %d, want %d", v.LastOffset(), got, v.LeaderEpoch())
		}
		if v.LastOffset() < o.High {
			peak = max(peak, v.MaxTime())
		}
	}
	if offset, ms, err := l.OffsetOfMaxTime(); err != nil || ms != peak || offset >= o.High {
		t.Fatalf("largest timestamp %d at %d, want %d below %d: %v", ms, offset, peak, o.High, err)
	}
	want := listProducers(func(fn func(pidmap.Producer) bool) { fold.Each(0, func(p pidmap.Producer) { fn(p) }) })
	if got := listProducers(l.Producers); !slices.Equal(got, want) {
		t.Fatalf("producers\n%v\nreplayed\n%v", got, want)
	}
}

// TestReplicasAgainstLists drives three replicas through elections, copying, commits, truncations, seeding and crashes,
// and compares each with a plain list after every step.
func TestReplicasAgainstLists(t *testing.T) {
	slow.Test(t)
	seen := map[string]int{}
	rapid.Check(t, func(rt *rapid.T) {
		s := &replicaSet{seen: seen}
		for range 3 {
			size := rapid.SampledFrom([]int64{250, 700, 1 << 16}).Draw(rt, "segment.bytes")
			s.members = append(s.members, &member{inSync: true, rig: newRig(t, replicated, func(o *Options) {
				o.Config.SegmentBytes, o.Config.IndexInterval, o.Ahead = size, 150, size > 700
			})})
		}
		s.elect(rt)
		burst := func(t *rapid.T) {
			for range 4 {
				s.produce(t)
			}
		}
		rt.Repeat(map[string]func(*rapid.T){
			"": s.check, "burst": burst, "burst 2": burst, "produce": s.produce, "retry": s.retry, "copy": s.copy,
			"flush": s.flush, "commit": s.commit, "round": s.round, "round 2": s.round, "elect": s.elect,
			"shrink": s.shrink, "tick": s.tick, "tick 2": s.tick, "delete": s.deleteRecords, "stop": s.stop,
			"replace": s.replace,
		})
		for _, m := range s.members {
			if faults := m.ev.faulted(); len(faults) > 0 {
				rt.Fatalf("faults: %v", faults)
			}
			m.close()
		}
	})
	t.Log(seen)
}
