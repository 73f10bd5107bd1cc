package plog

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"sekali/batch"
	"sekali/internal/vfs"
	"sekali/pidmap"
)

// fataler is a *testing.T or a *rapid.T.
type fataler interface {
	Helper()
	Fatalf(format string, args ...any)
}

func succeeds(t fataler, err error) {
	t.Helper()
	failsWith(t, err, nil)
}

func failsWith(t fataler, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("error %v, want %v", err, want)
	}
}

func replicated(o *Options) { o.Replicated = true }

func smallSegments(o *Options) { o.Config.SegmentBytes, o.Config.IndexInterval = 300, 100 }

// newLeader is a replicated log that leads epoch 1.
func newLeader(t testing.TB, change ...func(*Options)) *rig {
	r := newRig(t, append(change, replicated)...)
	r.lead(1)
	return r
}

// newFollower is a replicated log that follows an epoch and holds these batches, flushed.
func newFollower(t testing.TB, epoch int32, h history, change ...func(*Options)) *rig {
	r := newRig(t, append(change, replicated)...)
	succeeds(t, r.log.Follow(epoch))
	succeeds(t, r.log.Replicate(epoch, h.bytes(0)))
	succeeds(t, r.sync())
	return r
}

func (r *rig) lead(epoch int32) {
	r.t.Helper()
	_, err := r.log.Lead(epoch)
	succeeds(r.t, err)
}

// put appends under the present role.
func (r *rig) put(v batch.View) AppendOut {
	r.t.Helper()
	out, err := appendVerified(r.log, r.log.Epoch(), v)
	succeeds(r.t, err)
	return out
}

// commitAll flushes and commits everything.
func (r *rig) commitAll() {
	r.t.Helper()
	succeeds(r.t, r.sync())
	r.log.Commit(r.log.Epoch(), math.MaxInt64)
}

func (r *rig) standsAt(high, durable, end int64) {
	r.t.Helper()
	if p := r.log.Position(); p.High != high || p.Durable != durable || p.End != end {
		r.t.Fatalf("%+v, want high watermark %d, durable end %d, end %d", p, high, durable, end)
	}
}

// appendVerified appends, with the guard of a verification if one is asked for.
func appendVerified(l *Log, epoch int32, v batch.View) (AppendOut, error) {
	ask := in(v)
	ask.Epoch = epoch
	out, err := l.Append(ask)
	if rej, ok := errors.AsType[*RejectError](err); ok && rej.Decision.Verdict == pidmap.TxnUnverified {
		ask.Guard = rej.Decision.Guard
		return l.Append(ask)
	}
	return out, err
}

// readBytes returns all that one read finds. f keeps the aborted transactions.
func readBytes(t fataler, l *Log, in ReadIn, f *Fetch) []byte {
	t.Helper()
	in.BytesMax, in.AtLeast1, in.Copy = 1<<30, true, true // pins on many segments would cut the read short
	succeeds(t, l.Read(in, f))
	b, aborted := bytes.Join(f.Parts, nil), slices.Clone(f.Aborted)
	f.Release()
	f.Aborted = aborted
	return b
}

// add is h with one more batch, stamped.
func (h history) add(epoch int32, v batch.View) history {
	v.Stamp(h.end(), epoch)
	return append(h[:len(h):len(h)], v)
}

// grow is h with n more batches of two records, without a producer.
func (h history) grow(epoch int32, n int) history {
	for range n {
		h = h.add(epoch, numbered(-1, -1, -1, 2))
	}
	return h
}

var errWaiting = errors.New("still waiting")

// outcome is a waiter and what it was fired with.
func outcome() (*Waiter, *error) {
	got := errWaiting
	return &Waiter{Fn: func(err error) { got = err }}, &got
}

func (r *rig) awaits(out AppendOut) *error {
	w, got := outcome()
	r.log.AfterCommitted(out.Epoch, out.Until, w)
	return got
}

func TestFlushCommitsNothing(t *testing.T) {
	r := newLeader(t)
	got := r.awaits(r.put(numbered(1, 0, 0, 3)))
	r.log.Commit(1, 3)
	r.standsAt(0, 0, 3)
	succeeds(t, r.sync())
	r.standsAt(0, 3, 3) // a leader has not remembered the early Commit
	r.log.Commit(2, 3)
	r.log.Commit(1, 2) // inside the batch
	r.standsAt(0, 3, 3)
	failsWith(t, *got, errWaiting)
	r.log.Commit(1, 3)
	r.log.Commit(1, 0)
	r.standsAt(3, 3, 3)
	succeeds(t, *got)
}

func TestFollowerHighWatermark(t *testing.T) {
	h := history{}.grow(1, 3)
	r := newFollower(t, 1, h[:1])
	r.standsAt(0, 2, 2)
	succeeds(t, r.log.Replicate(1, h[1]))
	r.log.Commit(1, 100)
	r.standsAt(2, 2, 4)
	succeeds(t, r.log.Replicate(1, h[2]))
	succeeds(t, r.sync())
	r.standsAt(4, 6, 6) // what was written when the leader's word came
}

func TestUncommittedTailSurvivesAsTail(t *testing.T) {
	for name, stop := range map[string]func(*rig){"close": (*rig).close, "kill": (*rig).kill} {
		t.Run(name, func(t *testing.T) {
			h := history{}.grow(1, 12)
			r := newFollower(t, 1, h, smallSegments)
			r.log.Commit(1, 8)
			r.ticks(2)
			stop(r)
			if d, p := r.marks.get(MarkDurable), r.marks.get(MarkRecovery); d > 8 || p > 8 || p == 0 {
				t.Fatalf("durable mark %d, recovery point %d", d, p)
			}
			r.open(name == "close")
			if p := r.log.Position(); p.High > 8 || p.Durable != 24 || r.log.Role() != (Role{Epoch: -1}) {
				t.Fatalf("%+v as %+v", p, r.log.Role())
			}
			h.matches(t, r.log)
			r.lead(2)
			r.commitAll()
			r.standsAt(24, 24, 24)
			h.matches(t, r.log)
		})
	}
}

// A log start that lies inside a batch, above the durable mark, must not put the high watermark there.
func TestLogStartInsideABatch(t *testing.T) {
	r := newLeader(t)
	r.put(numbered(1, 0, 0, 4))
	r.commitAll()
	r.put(numbered(1, 0, 4, 4))
	succeeds(t, r.log.DeleteBefore(2))
	r.kill()
	r.open(false)
	r.standsAt(4, 8, 8)
	succeeds(t, r.log.Follow(2))
	failsWith(t, r.log.Truncate(2, 3), ErrCommitted)
	succeeds(t, r.log.Truncate(2, 6))
	r.standsAt(4, 4, 4)
}

func TestWaitersEndWithTheirEpoch(t *testing.T) {
	r := newLeader(t)
	out := r.put(numbered(1, 0, 0, 2))
	early := r.awaits(out)
	fetch, parked := outcome()
	r.log.AfterReadable(0, false, fetch)
	succeeds(t, r.log.Follow(2))
	failsWith(t, *early, ErrDeposed)
	failsWith(t, *parked, ErrDeposed)
	fetch, parked = outcome()
	r.log.AfterReadable(0, true, fetch)
	failsWith(t, *parked, ErrDeposed)

	succeeds(t, r.log.Truncate(2, 0))
	succeeds(t, r.log.Replicate(2, history{}.grow(2, 1).bytes(0)))
	r.commitAll()
	failsWith(t, *r.awaits(out), ErrDeposed)
	w, durable := outcome()
	r.log.AfterDurable(out.Until, w)
	failsWith(t, *durable, ErrDeposed)
	r.lead(3)
	failsWith(t, *r.awaits(out), ErrDeposed) // its offsets are committed, with other records
	if n := r.log.o.Load.Waiting.Load(); n != 0 {
		t.Fatalf("%d waiters are still counted", n)
	}
}

func TestDuplicateWaitsForTheCommit(t *testing.T) {
	var h history
	for seq := range int32(8) {
		h = h.add(1, numbered(1, 0, seq, 1))
	}
	r := newFollower(t, 1, h)
	r.lead(2)
	recent, old := r.put(numbered(1, 0, 6, 1)), r.put(numbered(1, 0, 0, 1))
	if !recent.Duplicate || recent.Base != 6 || !old.Duplicate || old.Base != 0 {
		t.Fatalf("%+v, %+v", recent, old)
	}
	a, b := r.awaits(recent), r.awaits(old)
	r.log.Commit(2, 6)
	failsWith(t, *a, errWaiting)
	r.log.Commit(2, 7)
	succeeds(t, *a)
	r.lead(3)
	failsWith(t, *b, ErrDeposed)
}

func TestWritesNeedTheirRole(t *testing.T) {
	r := newLeader(t)
	r.put(numbered(-1, -1, -1, 1))
	r.commitAll()
	mk := batch.Marker{PID: 7, CoordEpoch: 1}
	rejected := func(epoch int32) {
		t.Helper()
		ask := in(numbered(-1, -1, -1, 1))
		ask.Epoch = epoch
		_, err := r.log.Append(ask)
		failsWith(t, err, ErrNotLeader)
		ask.Origin = Coordinator
		_, err = r.log.Append(ask)
		failsWith(t, err, ErrNotLeader)
		_, err = r.log.AppendMarker(epoch, mk, true)
		failsWith(t, err, ErrNotLeader)
		_, err = r.log.ReadTail(epoch, 0, 1, new(Fetch))
		failsWith(t, err, ErrNotLeader)
		_, err = r.log.CheckPrefix(epoch, 0, -1, 0)
		failsWith(t, err, ErrNotLeader)
		r.standsAt(1, 1, 1)
	}
	rejected(0)
	rejected(2)
	_, err := r.log.AppendMarker(0, mk, false)
	failsWith(t, err, ErrNotLeader)
	for _, err := range []error{
		r.log.Replicate(1, nil), r.log.Truncate(1, 0), r.log.AppendAsFollower(nil),
	} {
		failsWith(t, err, ErrNotFollower)
	}
	r.log.Resign()
	rejected(1)
	succeeds(t, r.log.Follow(2))
	rejected(2)
	failsWith(t, r.log.DeleteBefore(1), ErrNotLeader)
	failsWith(t, r.log.Replicate(1, nil), ErrNotFollower)
	r.lead(5)
	if epoch, end := r.log.EpochEnd(5); epoch != 5 || end != 1 || r.log.Position().LastEpoch != 1 {
		t.Fatalf("epoch %d ends at %d; %+v", epoch, end, r.log.Position())
	}
	out, err := r.log.AppendMarker(5, mk, false)
	if err != nil || out.Epoch != 5 || r.log.EpochAt(1) != 5 {
		t.Fatalf("%+v, %v", out, err)
	}
}

func TestEpochIsNeverResumed(t *testing.T) {
	r := newLeader(t)
	stale := func(epoch int32) {
		t.Helper()
		_, err := r.log.Lead(epoch)
		failsWith(t, err, ErrStaleEpoch)
	}
	r.put(numbered(1, 0, 0, 1))
	if start, err := r.log.Lead(1); start != 0 || err != nil {
		t.Fatalf("repeated: %d, %v", start, err)
	}
	r.log.Resign()
	stale(1)
	r.restart()
	stale(1) // known from the batches
	failsWith(t, r.log.Follow(0), ErrStaleEpoch)

	inj := r.inject()
	r.lead(4)
	got := r.awaits(r.put(numbered(1, 0, 1, 1)))
	inj.Add(vfs.Rule{Op: "datasync", Nth: 1, Err: errIO})
	failsWith(t, r.sync(), errIO)
	failsWith(t, *got, ErrOffline)
	if r.log.Role() != (Role{Epoch: 4}) {
		t.Fatalf("an offline log is %+v", r.log.Role())
	}
	r.o.LeadFrom = r.log.Role().Epoch + 1
	r.crash(crashAll)
	r.open(false)
	r.standsAt(0, 1, 1)
	stale(4)
	r.lead(5)

	r.o.Written = true
	failsWith(t, r.tryOpen(false), errWrittenReplica)
}

func TestRoleChangeVoidsGuards(t *testing.T) {
	r := newLeader(t)
	ask := in(values(1, 0, 0, batch.AttrTransactional, "a"))
	for epoch := int32(1); epoch <= 2; epoch++ {
		r.lead(epoch)
		ask.Epoch = epoch
		_, err := r.log.Append(ask)
		rej, ok := errors.AsType[*RejectError](err)
		if !ok || rej.Decision.Verdict != pidmap.TxnUnverified {
			t.Fatalf("epoch %d: %v", epoch, err)
		}
		ask.Guard = rej.Decision.Guard
	}
}

// A first batch that was rejected for the role, or cut, must not be overtaken by the second.
func TestSecondBatchWaitsForTheFirst(t *testing.T) {
	r := newFollower(t, 1, history{}.grow(1, 1).add(1, numbered(2, 0, 0, 1)))
	_, err := appendVerified(r.log, 1, numbered(1, 0, 0, 1))
	failsWith(t, err, ErrNotLeader)
	succeeds(t, r.log.Truncate(1, 2))
	r.lead(2)
	for pid := int64(1); pid <= 2; pid++ {
		_, err = appendVerified(r.log, 2, numbered(pid, 0, 1, 1))
		if rej, ok := errors.AsType[*RejectError](err); !ok || rej.Decision.Verdict != pidmap.OutOfOrder {
			t.Fatalf("producer %d: %v", pid, err)
		}
		if r.put(numbered(pid, 0, 0, 1)).Duplicate || r.put(numbered(pid, 0, 1, 1)).Duplicate {
			t.Fatalf("producer %d: a batch that is not stored is a duplicate", pid)
		}
	}
}

func TestBacklogRejectsNoAckAppends(t *testing.T) {
	r := newLeader(t, func(o *Options) { o.Config.SegmentBytes = 128 << 20 })
	ask := in(values(-1, -1, -1, 0, strings.Repeat("x", backlogBytes/4)))
	ask.Epoch, ask.NoAck = 1, true
	for range 4 {
		_, err := r.log.Append(ask)
		succeeds(t, err)
	}
	_, err := r.log.Append(ask)
	failsWith(t, err, ErrBacklog)
	r.put(numbered(1, 0, 0, 1)) // acks=all is bounded by its wait
	succeeds(t, r.sync())
	r.log.Commit(1, 1)
	_, err = r.log.Append(ask)
	succeeds(t, err)
}

func TestWatcher(t *testing.T) {
	r := newLeader(t)
	var seen Change
	r.log.Watch(func(c Change) { seen |= c })
	want := func(c Change) {
		t.Helper()
		if seen != c {
			t.Fatalf("notified of %05b, want %05b", seen, c)
		}
		seen = 0
	}
	lazy := in(numbered(-1, -1, -1, 1))
	lazy.Epoch, lazy.Lazy = 1, true
	_, err := r.log.Append(lazy)
	succeeds(t, err)
	want(0)
	r.log.Hasten()
	want(Appended)
	r.put(numbered(1, 0, 0, 1))
	want(Appended)
	r.commitAll()
	want(Flushed)
	r.commitAll()
	want(0)
	succeeds(t, r.log.DeleteBefore(1))
	want(Started)
	r.close()
	want(Down)
}
