package group

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
)

func (w *queueWorld) wantMembers(want string) {
	w.t.Helper()
	if in, _ := w.describe("q"); fmt.Sprint(in.State, " ", in.Size) != want {
		w.t.Fatalf("the queue is %s with %+v, want %s", in.State, in.Members, want)
	}
}

// wantInUse tries every order that would take the queue's progress.
func (w *queueWorld) wantInUse() {
	w.t.Helper()
	forget := new(outcomes)
	w.m.Queues().DeleteOffsets("q", []string{"orders"}, codeTo[[]*kerr.Error](forget))
	for i, o := range []*outcomes{w.deleteGroup(), w.reset(0), forget} {
		if len(*o) != 1 || (*o)[0] == nil || (*o)[0].Code != kerr.NonEmptyGroup.Code {
			w.t.Fatalf("order %d: %v", i, *o)
		}
	}
}

func (w *queueWorld) leaveQueue() {
	w.m.Queues().Call(share.Call{Group: "q", Worker: share.Worker{ID: w.worker.ID, Leaves: true}}, func(share.Reply) {})
}

func TestQueueWorkerIsAMember(t *testing.T) {
	w := newQueueWorld(t)
	w.worker.ID = "a"
	w.take(10, "0-9:1")
	w.advance(10 * time.Second)
	w.wantMembers("Stable 1") // silent, but at work
	w.ack(share.Accept, "0-9:1").want(t, "accept", nil)
	w.take(1, "")
	w.advance(40 * time.Second) // it is known to pause
	w.wantMembers("Stable 1")
	w.wantInUse()
	w.advance(6 * time.Second)
	w.wantMembers("Empty 0")

	for range 100 {
		w.take(1, "")
		w.advance(time.Second)
		w.wantInUse()
	}
	w.advance(3 * time.Second)
	w.wantMembers("Empty 0")
	w.take(1, "")
	w.leaveQueue()
	w.wantMembers("Empty 0")

	w.failover()
	w.deleteGroup().want(t, "before the workers can have returned", kerr.CoordinatorLoadInProgress)
	w.advance(2 * w.set.Heartbeat)
	w.deleteGroup().want(t, "delete", nil)
	if want := `share group" group=q topic=orders partition=0 start=10`; !strings.Contains(w.log.String(), want) {
		t.Errorf("the log lacks %s:\n%s", want, &w.log)
	}
}

func TestQueueWorkersAreBounded(t *testing.T) {
	w := newQueueWorld(t)
	w.set.SizeMax, w.part.High, w.part.Stable = 3, 0, 0
	for i := range 10 {
		w.worker.ID = fmt.Sprint(i)
		w.take(1, "")
	}
	w.wantMembers("Stable 4")
	w.advance(3 * time.Second)
	w.deleteGroup().want(t, "delete", nil)
	if held := w.shard().heldBytes; held != 0 {
		t.Errorf("%d bytes are still held", held)
	}
}

func TestQueueIsNotBegunAgainByItsWorker(t *testing.T) {
	w := newQueueWorld(t)
	w.take(1, "0:1")
	w.ack(share.Accept, "0:1").want(t, "accept", nil)
	w.worker.Resumes = true
	w.m.Queues().DeleteOffsets("q", []string{"orders"}, func([]*kerr.Error, *kerr.Error) {})
	w.take(1, "UNKNOWN_MEMBER_ID")
	w.deleteGroup().want(t, "delete", nil)
	w.take(1, "UNKNOWN_MEMBER_ID")
	w.deleteGroup().want(t, "delete again", kerr.GroupIDNotFound)
	w.reset(1).want(t, "reset", nil)
	w.take(1, "1:1")
}

// Each case fails the first record twenty times, and says whether that drops it.
func TestQueueDropsNothingForItsWorkersFailure(t *testing.T) {
	expire := func(w *queueWorld, _ string) { w.advance(w.set.Lock + time.Second) }
	release := func(w *queueWorld, receipt string) { w.ack(share.Release, receipt) }
	abort := func(w *queueWorld, receipt string, excused bool) {
		if w.claim(7, receipt).want(w.t, "claim", nil); excused {
			w.ack(share.Excuse, receipt).want(w.t, "excuse", nil)
		}
		w.mark(7, false)()
	}
	for name, c := range map[string]struct {
		ownLimit, uncommitted, session, drops bool
		fail                                  func(w *queueWorld, receipt string)
	}{
		"it dies":                       {fail: expire},
		"it dies under a set limit":     {ownLimit: true, drops: true, fail: expire},
		"it releases":                   {fail: release},
		"it releases under a set limit": {ownLimit: true, drops: true, fail: release},
		"it aborts":                     {fail: func(w *queueWorld, r string) { abort(w, r, false) }},
		"it aborts under a set limit": {ownLimit: true, drops: true,
			fail: func(w *queueWorld, r string) { abort(w, r, false) }},
		"its session's lock ends": {session: true, fail: expire},
		"its session releases":    {session: true, fail: release},
		"its output is down":      {ownLimit: true, fail: func(w *queueWorld, r string) { abort(w, r, true) }},
		"it closes": {ownLimit: true, fail: func(w *queueWorld, r string) {
			w.leaveQueue()
			expire(w, r)
		}},
		"its claim is rejected": {ownLimit: true, uncommitted: true, fail: func(w *queueWorld, r string) {
			w.claim(7, r).want(w.t, "claim", kerr.InvalidRequest)
			expire(w, r)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newQueueWorld(t)
			w.worker.ID, w.set.LimitChosen, w.set.Committed = "a", c.ownLimit, !c.uncommitted
			w.session = c.session
			rounds := 0
			for ; rounds < 20 && w.progress().Start == 0; rounds++ {
				receipt := fmt.Sprint("0:", rounds+1)
				w.take(1, receipt)
				c.fail(w, receipt)
				w.advance(17 * w.set.Lock)
			}
			if want := map[bool]int{true: 5, false: 20}[c.drops]; rounds != want {
				t.Errorf("the record was delivered %d times, want %d", rounds, want)
			}
		})
	}
}

func TestQueueLettersAWorkersFailure(t *testing.T) {
	w := newQueueWorld(t)
	w.set.DeadTopic = "dlq.q"
	for count := range 5 {
		receipt := fmt.Sprint("0:", count+1)
		w.take(1, receipt)
		w.ack(share.Excuse, receipt).want(t, "excuse", nil)
		w.leaveQueue()
		w.advance(w.set.Lock + time.Second)
	}
	if p := w.progress(); p.Dead != 1 {
		t.Errorf("a record that ends its workers is not dead: %+v", p)
	}
}

func TestQueueLetsAKeptRecordRest(t *testing.T) {
	w := newQueueWorld(t)
	w.part.High, w.part.Stable = 1, 1
	for i, locks := range []time.Duration{0, 0, 0, 0, 1, 2, 4, 8, 16, 16} {
		receipt := fmt.Sprint("0:", i+1)
		w.take(1, receipt)
		w.ack(share.Excuse, receipt).want(t, "excuse", nil)
		if w.ack(share.Release, receipt).want(t, "release", nil); locks > 0 {
			w.advance(locks * w.set.Lock)
			w.take(1, "")
			w.advance(w.set.Lock / 8)
		}
	}
	w.failover()
	w.m.Queues().Tend(func(share.TP) int64 { return 0 })
	if kept := w.m.Queues().Kept(); len(kept) != 1 || kept[0].Records != 1 {
		t.Errorf("after a load: %+v", kept)
	}
	w.take(1, "0:11")
	w.ack(share.Reject, "0:11").want(t, "reject", nil)
	if w.m.Queues().Tend(func(share.TP) int64 { return 0 }); len(w.m.Queues().Kept()) > 0 || w.progress().Start != 1 {
		t.Errorf("after a reject: %+v", w.progress())
	}
}

func TestASurveyBeginsNothing(t *testing.T) {
	w := newQueueWorld(t)
	survey := func(partition int32) {
		part := w.part
		part.Partition, part.Fetch = partition, true
		call := share.Call{Group: "q", Dry: true, Worker: share.Worker{ID: share.SurveyorID}, Parts: []share.Part{part}}
		w.m.Queues().Call(call, func(share.Reply) {})
		w.advance(time.Second)
	}

	survey(0)
	if len(w.j.logged) > 0 {
		t.Fatalf("a missing queue has got %d records", len(w.j.logged))
	}

	w.take(1, "0:1")
	before := len(w.j.logged)
	survey(1)
	if len(w.j.logged) > before {
		t.Errorf("a partition without a state has got %d records", len(w.j.logged)-before)
	}
}
