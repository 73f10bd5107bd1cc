package plog

import (
	"io"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"sekali/internal/storage/idmap"
)

// leadAll makes every log of the topic the leader of an epoch, with its gate open.
func (x *idTopic) leadAll(epoch int32) {
	for _, r := range x.parts {
		r.lead(epoch)
		r.log.OpenIDGate(epoch)
	}
}

// copyFrom gives a follower what it lacks of a leader's log, and commits it on both if commit says so.
func (r *rig) copyFrom(leader *rig, commit bool) {
	r.t.Helper()
	epoch, from := leader.log.Epoch(), r.log.Offsets().End
	succeeds(r.t, r.log.Follow(epoch))
	var f Fetch
	defer f.Release()
	for end := leader.log.Offsets().End; ; {
		next, err := leader.log.ReadTail(epoch, from, 300, &f)
		succeeds(r.t, err)
		r.log.FollowIDs(epoch, leader.log.IDProgress(from, next))
		for _, part := range f.Parts {
			succeeds(r.t, r.log.Replicate(epoch, part))
		}
		if from = next; next == end {
			break
		}
	}
	if commit {
		leader.commitAll()
		r.commitAll()
	}
}

func TestIDsAcrossPartitionsNeedEveryGateOpen(t *testing.T) {
	x := newIDTopic(t, 2, replicated)
	a, b := x.parts[0], x.parts[1]
	a.lead(1)
	a.log.OpenIDGate(1)
	x.rejects(ErrIDsUnavailable, 0, 1, 0, "a")
	b.lead(1)
	x.rejects(ErrIDsUnavailable, 0, 1, 0, "a")
	b.log.OpenIDGate(1)
	x.send(0, 1, 0, "a")

	x.rejects(ErrIDPending, 1, 2, 0, "a") // flushed, but not committed
	a.log.Commit(1, math.MaxInt64)
	responded(t, x.send(1, 2, 0, "a"), 0, "0:0@0")

	b.log.CloseIDGate()
	x.rejects(ErrIDsUnavailable, 0, 1, 0, "b")
	b.log.OpenIDGate(1)
	b.lead(2)
	x.rejects(ErrIDsUnavailable, 0, 1, 0, "b")
	x.send(0, 1, 0, "-")
}

func TestAFollowerHasItsLeadersTable(t *testing.T) {
	x, y := newIDTopic(t, 1, replicated), newIDTopic(t, 1, replicated)
	leader, follower := x.parts[0], y.parts[0]
	x.leadAll(1)
	rng := rand.New(rand.NewPCG(3, 4))
	for step := range 150 {
		if x.randomStep(rng, step); step%7 == 0 {
			follower.copyFrom(leader, true)
			sameTable(t, "step "+itoa(int64(step)), follower.log, tableOf(leader.log))
		}
	}
}

func TestAFollowerDatesAndForgetsByItsLeader(t *testing.T) {
	x, y := newIDTopic(t, 1, replicated), newIDTopic(t, 1, replicated, atMostIDs(1))
	leader, follower := x.parts[0], y.parts[0]
	pass := func(d time.Duration) {
		x.pass(d)
		y.pass(d)
	}
	x.leadAll(1)
	pass(0)
	x.send(0, 1, 0, "a", "b")
	leader.commitAll()
	pass(testWindow / 2)
	follower.copyFrom(leader, true)
	if s := follower.log.IDStats(); s.IDs != 2 || s.Age != testWindow/2 {
		t.Errorf("after catching up, with a lower limit than the leader's: %+v", s)
	}
	x.send(0, 1, 0, "c")
	follower.copyFrom(leader, true)
	if pass(testWindow / 2); follower.log.IDStats().IDs != 3 {
		t.Errorf("before it has heard of the leader's floor: %+v", follower.log.IDStats())
	}
	follower.copyFrom(leader, true)
	pass(0)
	sameTable(t, "after that", follower.log, tableOf(leader.log))

	y.pass(testWindow)
	y.leadAll(2)
	y.pass(0)
	y.pass(idGraceMax - time.Second)
	responded(t, y.send(0, 2, 0, "c"), 2, "0:0@2")
	if y.pass(time.Second); follower.log.IDStats().IDs != 0 {
		t.Errorf("five minutes after the election: %+v", follower.log.IDStats())
	}
}

func TestATruncationTakesIDsAndCommitMarkersBack(t *testing.T) {
	x := newIDTopic(t, 1, replicated)
	r := x.parts[0]
	x.leadAll(1)
	x.send(0, 1, 0, "kept")
	x.send(0, 2, inTxn, "pending")
	r.commitAll()
	x.pass(time.Minute)
	x.end(0, 2, true)
	x.send(0, 3, 0, "cut")
	x.pass(time.Minute)
	succeeds(t, r.log.Follow(2))
	succeeds(t, r.log.Truncate(2, 2))
	x.leadAll(3)
	x.rejects(ErrIDPending, 0, 4, 0, "pending")
	responded(t, x.send(0, 4, 0, "kept", "cut"), 2, "0:0@0")
	if s := r.log.IDStats(); s.Age != 2*time.Minute || len(r.idFaults()) > 0 {
		t.Errorf("%+v, %q", s, r.idFaults())
	}
}

func TestAnImageHasTheIDFiles(t *testing.T) {
	x := newIDTopic(t, 1, replicated)
	r := x.parts[0]
	x.leadAll(1)
	x.send(0, 1, 0, "a")
	r.commitAll()
	x.pass(time.Minute)
	image, err := r.log.Image()
	succeeds(t, err)
	defer image.Release()
	x.send(0, 1, 0, "b")
	r.commitAll()
	x.pass(time.Minute)
	var names []string
	_, err = image.Files(func(name string, _ int64, _ io.Reader) error {
		if isIDFile(name) {
			names = append(names, name)
		}
		return nil
	})
	if err != nil || len(names) != 1 || names[0] != idmap.Name(1) {
		t.Errorf("%q, %v", names, err)
	}
}
