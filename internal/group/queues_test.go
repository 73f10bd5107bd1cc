package group

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
	"sekali/internal/share/queues"
)

func TestQueueRespondsAfterCommit(t *testing.T) {
	w := newQueueWorld(t)
	w.take(2, "0-1:1")
	w.j.held = true
	first, repeated := w.ack(share.Accept, "0:1"), w.ack(share.Accept, "0:1")
	w.take(1, "waits")
	first.want(t, "before the commit")
	w.holding = true
	w.j.flush()
	first.want(t, "after the commit", nil)
	repeated.want(t, "before the confirm round")
	w.finishRounds(ErrStorage)
	repeated.want(t, "deposed", kerr.NotCoordinator)
}

func TestQueueFailingJournalUsesNoDeliveries(t *testing.T) {
	w := newQueueWorld(t)
	w.take(1, "0:1")
	w.j.fail = errors.New("the disk is full")
	w.claim(1, "0:1").want(t, "claim", kerr.CoordinatorNotAvailable)
	w.ack(share.Release, "0:1").want(t, "release", kerr.CoordinatorNotAvailable)
	w.reset(7).want(t, "reset", kerr.CoordinatorNotAvailable)
	w.deleteGroup().want(t, "deletion", kerr.CoordinatorNotAvailable)
	for range 6 {
		w.take(2, kerr.CoordinatorNotAvailable.Message)
		w.advance(time.Minute)
	}
	w.j.fail, w.j.held = nil, true
	for range 6 {
		w.take(2, "waits")
		w.advance(time.Minute)
	}
	w.j.held = false
	w.j.flush()
	w.advance(time.Second)
	w.failover()
	w.take(2, "0:2,1:1")
}

func TestQueueClaimRejections(t *testing.T) {
	w := newQueueWorld(t)
	w.set.Committed = false
	w.take(3, "0-2:1")
	w.claim(1, "0:1").want(t, "read_uncommitted", kerr.InvalidRequest)
	w.set.Committed = true
	w.claim(1, "0:1").want(t, "granted under read_uncommitted", kerr.IllegalGeneration)
	w.take(3, "0-2:2")
	second := func(partition int32) func(*CommitIn) {
		return func(in *CommitIn) {
			in.TPs, in.Offsets = append(in.TPs, TP{Topic: "orders", Partition: partition}), append(in.Offsets, in.Offsets[0])
		}
	}
	end := w.j.End()
	for name, c := range map[string]struct {
		edit func(*CommitIn)
		code *kerr.Error
	}{
		"syntax":        {func(in *CommitIn) { in.Offsets[0].Metadata = "0" }, kerr.InvalidRequest},
		"old count":     {func(in *CommitIn) { in.Offsets[0].Metadata = "0:2,1:1" }, kerr.IllegalGeneration},
		"undelivered":   {func(in *CommitIn) { in.Offsets[0].Metadata = "0-3:2" }, kerr.IllegalGeneration},
		"topic id":      {func(in *CommitIn) { in.TPs[0].ID[0] = 9 }, kerr.IllegalGeneration},
		"not dead":      {func(in *CommitIn) { in.Member.Member = share.DeadMember }, kerr.IllegalGeneration},
		"member":        {func(in *CommitIn) { in.Member.Member = "m" }, kerr.GroupIDNotFound},
		"no group":      {func(in *CommitIn) { in.Group, in.Generation = "none", -1 }, kerr.GroupIDNotFound},
		"OffsetCommit":  {func(in *CommitIn) { in.PID = -1 }, kerr.GroupIDNotFound},
		"one of two":    {second(1), kerr.IllegalGeneration},
		"named doubled": {second(0), kerr.InvalidRequest},
	} {
		w.claim(1, "0:2", c.edit).want(t, name, c.code)
	}
	if w.j.End() != end || w.progress().Staged != 0 || !strings.Contains(w.log.String(), "share.isolation.level") {
		t.Errorf("%d records written, %+v, log: %s", w.j.End()-end, w.progress(), &w.log)
	}
}

func TestQueueOnlyItsMarkerEndsAClaim(t *testing.T) {
	w := newQueueWorld(t)
	w.session = true
	w.take(2, "0-1:1")
	w.j.held = true
	first := w.claim(1, "0:1")
	w.claim(2, "0:1").want(t, "while the first is flushed", kerr.IllegalGeneration)
	w.j.flush()
	first.want(t, "first", nil)
	w.failover()
	w.claim(1, "0-1:1").want(t, "repeated and extended", nil)
	w.claim(1, "0:1", func(in *CommitIn) { in.Epoch++ }).want(t, "next epoch", kerr.IllegalGeneration)
	w.ack(share.Release, "0-1:1").want(t, "release", nil)
	w.ack(share.Accept, "0:1").want(t, "accept", kerr.InvalidRecordState)
	w.advance(time.Hour)
	w.reset(0).want(t, "reset", kerr.NonEmptyGroup)
	w.part.LeaderEpoch, w.part.LogStart = 1, 1
	w.take(1, "2:1")
	w.mark(1, false)()
	w.take(1, "1:2")
}

func TestQueueLateClaim(t *testing.T) {
	w := newQueueWorld(t)
	w.take(3, "0-2:1")
	w.claim(1, "0:1").want(t, "first", nil)
	tell := w.mark(1, true)
	w.claim(1, "1:1").want(t, "the next transaction of the same epoch", nil)
	w.claim(1, "0:1").want(t, "before the shard knows the marker", kerr.IllegalGeneration)
	tell()
	w.claim(1, "0:1").want(t, "after it", kerr.IllegalGeneration)
	w.j.held = true
	w.claim(1, "2:1")
	w.mark(1, true)() // overtakes the claim
	if w.j.flush(); w.progress().Start != 3 {
		t.Errorf("%+v", w.progress())
	}
}

func TestQueueUncertainClaimStaysStaged(t *testing.T) {
	w := newQueueWorld(t)
	w.take(1, "0:1")
	w.j.held = true
	o := w.claim(1, "0:1")
	w.j.breakAll(ErrStorage)
	o.want(t, "uncertain", kerr.NotCoordinator)
	w.claim(2, "0:1").want(t, "second", kerr.IllegalGeneration)
}

func TestQueueNewHistoryVoidsReceipts(t *testing.T) {
	for name, restart := range map[string]func(*queueWorld){
		"reset":         func(w *queueWorld) { w.reset(0).want(t, "reset", nil) },
		"group deleted": func(w *queueWorld) { w.deleteGroup().want(t, "deletion", nil) },
		"offsets deleted": func(w *queueWorld) {
			w.m.Queues().DeleteOffsets("q", []string{"orders"}, func([]*kerr.Error, *kerr.Error) {})
		},
		"log truncated": func(w *queueWorld) { w.part.LeaderEpoch, w.epochEnd = 1, 0 },
	} {
		w := newQueueWorld(t)
		w.take(2, "0-1:1")
		w.deleteGroup().want(t, "with a lock of Take", kerr.NonEmptyGroup)
		w.claim(1, "1:1").want(t, name, nil)
		w.advance(time.Minute)
		w.mark(1, true)()
		old := w.incarnation
		restart(w)
		w.failover()
		w.take(2, "0-1:1")
		w.incarnation = old
		w.ack(share.Accept, "0:1").want(t, name, kerr.InvalidRecordState)
		w.claim(1, "0:1").want(t, name, kerr.IllegalGeneration)
		w.ack(share.Release, "0:1").want(t, name, nil)
		w.take(1, "2:1")
	}
}

func TestQueueLeaderChange(t *testing.T) {
	w := newQueueWorld(t)
	w.set.DeliveryLimit, w.set.LimitChosen = 1, true
	w.take(1, "0:1")
	w.session = true
	w.take(1, "1:1")
	w.part.LeaderEpoch, w.epochEnd = 1, 10
	w.take(3, "1:2,2-3:1")
	w.part.LeaderEpoch = 0
	w.take(1, kerr.FencedLeaderEpoch.Message)
	w.claim(1, "0:1,3:1").want(t, "claim", nil)
	w.part.LeaderEpoch, w.epochEnd = 2, 3
	w.take(3, "") // the commit must not finish the new record at offset 3
	w.mark(1, true)()
	w.take(3, "1:3,2:2,3:1")
}

func TestQueueStart(t *testing.T) {
	w := newQueueWorld(t)
	w.set.Start, w.part.Stable = share.Latest, 8
	w.take(1, "")
	w.failover()
	w.part.Stable = 9
	w.take(5, "8:1")
	w.part.Partition = 3
	w.take(1, "")
	w.topics.set("orders", 1, 5)
	w.part.Partition = 4
	w.take(1, "0:1")
	w.set.Start, w.part.Partition, w.epochEnd = share.ByDuration, 2, 6
	w.take(1, "6:1")
	w.advance(time.Minute)
	w.reset(2, share.Span{First: 3, Last: 5}).want(t, "reset", nil)
	w.take(2, "2:1,6:1")
	if !strings.Contains(w.log.String(), "skipped=8") {
		t.Error(&w.log)
	}
}

func TestQueueAfterLostRecords(t *testing.T) {
	for _, lost := range [][]int16{{share.KeyState}, {share.KeyState, share.KeyGroup}} {
		w := newQueueWorld(t)
		w.set.Start = share.Latest
		for _, w.part.Partition = range []int32{1, 0} {
			w.take(1, "")
		}
		w.j.logged = slices.DeleteFunc(w.j.logged, func(r Replayed) bool {
			l, _ := DecodeRecord(r.Record)
			return slices.Contains(lost, l.Type) && l.Partition == 0
		})
		w.failover()
		w.take(1, "0:1")
	}
}

func TestQueueDeadAndDropped(t *testing.T) {
	w := newQueueWorld(t)
	w.set.DeliveryLimit, w.set.LimitChosen, w.set.DeadTopic, w.set.Window = 1, true, "dlq.q", 2
	var dropped [3]int64
	notices, deaths := 0, 0
	w.m.Queues().Hook(func(h *queues.Hooks) {
		h.Dropped = func(_ string, _ share.TP, f share.Failed) { dropped[f.Cause] += f.Len() }
		h.Notice, h.Dead = func(int32, string, share.TP) { notices++ }, func() { deaths++ }
	})
	w.take(5, "0-1:1")
	w.ack(share.Reject, "0:1")
	w.advance(time.Minute)
	w.failover()
	w.take(5, "")
	w.claim(1, "0:1").want(t, "by a worker", kerr.IllegalGeneration)
	for _, commit := range []bool{false, true} {
		w.claim(1, "0:1", func(in *CommitIn) { in.Member.Member = share.DeadMember }).want(t, "for a letter", nil)
		w.mark(1, commit)()
	}
	var dead []share.Failed
	w.m.Queues().Dead(func(all []queues.DeadRecords) { dead = all[0].Records })
	if len(dead) != 1 || dead[0].Cause != share.DeliveryLimit || notices != 1 || deaths != 4 {
		t.Fatalf("%v, %d notices, %d reports of dead records", dead, notices, deaths)
	}
	w.set.DeadTopic = ""
	w.take(0, "")
	w.part.LogStart = 5
	w.take(1, "5:1")
	if dropped != [3]int64{share.DeliveryLimit: 1, share.Retention: 3} || strings.Count(w.log.String(), "dropped") != 2 {
		t.Errorf("dropped %v, log: %s", dropped, &w.log)
	}
}

func TestQueueMembers(t *testing.T) {
	w := newQueueWorld(t)
	w.set.SizeMax = 1
	w.beat("a", 1, kerr.GroupIDNotFound)
	w.beat("a", 0, kerr.InvalidRequest)
	w.beat("", 0, kerr.InvalidRequest, "orders")
	first := w.beat("a", 0, nil, "orders", "missing")
	w.beat("b", 0, kerr.GroupMaxSizeReached, "orders")
	w.beat("a", 9, kerr.FencedMemberEpoch)
	if w.beat("a", first.Epoch, nil).Changed || !w.beat("a", 0, nil, "orders", "missing").Changed {
		t.Error("only a join needs the assignment again")
	}
	w.topics.set("orders", 1, 6)
	for range 2 { // the first response is lost
		if out := w.beat("a", first.Epoch, nil); !out.Changed || len(out.Assigned) != 1 || out.Assigned[0].Partitions != 6 {
			t.Errorf("%+v", out)
		}
	}
	w.reset(0).want(t, "with a member", kerr.NonEmptyGroup)
	w.advance(time.Minute)
	w.beat("a", first.Epoch, kerr.UnknownMemberID)
	w.failover()
	w.reset(0).want(t, "before members can be back", kerr.CoordinatorLoadInProgress)
	w.advance(10 * time.Second)
	w.reset(0).want(t, "later", nil)
}

func TestQueueIDHasOneType(t *testing.T) {
	w := newQueueWorld(t)
	w.take(0, "")
	var o outcomes
	w.m.Join(JoinIn{Member: Member{Group: "q"}, SessionMs: 10000, ProtocolType: "consumer",
		Protocols: []Protocol{{Name: "range"}}}, codeTo[JoinOut](&o))
	w.m.ConsumerHeartbeat(ConsumerIn{Member: Member{Group: "q", Member: "m"}, Version: 1, RebalanceMs: 1,
		Topics: []string{"orders"}, Owned: []TP{}}, codeTo[ConsumerOut](&o))
	o.want(t, "other protocols", kerr.InconsistentGroupProtocol, kerr.GroupIDNotFound)
	w.clk.Advance(1000 * time.Hour)
	w.advance(time.Second)
	var listed []Info
	if w.m.List([]string{"empty"}, []string{"Share"}, func(all []Info, _ *kerr.Error) { listed = all }); len(listed) != 1 {
		t.Errorf("listed %v", listed)
	}
	w.deleteGroup().want(t, "deletion", nil)
	w.j.held = true
	w.claim(-1, "", func(in *CommitIn) { in.Member = Member{Group: "q", Generation: -1} })
	w.take(1, kerr.GroupIDNotFound.Message)
}

func TestQueueLeavesNothingBehind(t *testing.T) {
	w := newQueueWorld(t)
	w.beat("a", 0, nil, "orders")
	w.take(2, "0-1:1")
	w.claim(1, "0:1").want(t, "claim", nil)
	w.recreateTopic()
	w.part.ID[0] = 1
	w.take(1, kerr.UnknownTopicOrPartition.Message)
	w.part.ID[0] = 2
	w.take(0, "")
	w.mark(1, true)()
	w.take(1, "0:1")
	w.advance(time.Minute)
	w.deleteGroup().want(t, "deletion", nil)
	kept := w.m.Kept()
	if w.failover(); kept != 0 || w.m.Kept() != 0 {
		t.Errorf("%d bytes are kept, %d after a load", kept, w.m.Kept())
	}
}

func TestQueueNeedsFeatureAndRoom(t *testing.T) {
	err := errors.New("the disk is full")
	w := newQueueWorld(t, func(c *Config) { c.Queues.UseFeature = func() error { return err } })
	if w.take(1, kerr.CoordinatorNotAvailable.Message); w.j.End() != 0 {
		t.Error("written without the feature")
	}
	err = nil
	w.take(2, "0-1:1")
	w.m.cfg.StateBytesMax = 1
	w.beat("a", 0, kerr.CoordinatorNotAvailable, "orders")
	w.ack(share.Accept, "0:1").want(t, "accept", nil)
	w.claim(1, "1:1").want(t, "claim", nil)
}

// The rejection of a queue's write ends the requests that wait for it.
func TestRejectionMayEndLaterRequests(t *testing.T) {
	s := &shard{replies: &replies{open: map[uint64]*reply{}}}
	var o outcomes
	waiting := &reply{s: s, id: 2, reject: o.add}
	s.replies.open[1], s.replies.open[2] = &reply{s: s, id: 1, reject: waiting.fail}, waiting
	s.replies.failAll(kerr.NotCoordinator)
	o.want(t, "the request that waits", kerr.NotCoordinator)
}

// An abort takes effect in the queue's next state record. A coordinator that lacks that record goes by the lock.
func TestAnAbortThatAFailoverOvertakesEndsWithTheLock(t *testing.T) {
	w := newQueueWorld(t)
	w.take(1, "0:1")
	w.claim(1, "0:1").want(t, "the claim", nil)
	w.mark(1, false)
	w.failover()

	if got := w.progress(); got.Acquired != 1 {
		t.Errorf("want the record locked, got %+v", got)
	}
	w.advance(w.set.Lock + time.Second)
	w.take(1, "0:2")
}
