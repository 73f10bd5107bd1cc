package group

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// twoClients returns a group whose first client owns all partitions of "orders"; the second has not joined yet.
func twoClients(t *testing.T, partitions int32) (c *crowd, first, second *modelClient) {
	w := newWorld(t, testConfig())
	w.topics.set("orders", 1, partitions)
	c = &crowd{t: t, w: w}
	c.add("")
	c.add("")
	c.beat(c.clients[0], false)
	if got := len(c.clients[0].owned); got != int(partitions) {
		t.Fatalf("the only member owns %d of %d partitions", got, partitions)
	}
	return c, c.clients[0], c.clients[1]
}

// wantFenced checks that a client that still believes to own partition 0 cannot commit for it.
func wantFenced(t *testing.T, w *world, m *modelClient) {
	t.Helper()
	in := plain("g", 0, 7)
	in.Member.Member, in.Generation = m.id, m.epoch
	if code := w.commit(in).codes[0]; !errors.Is(code, kerr.UnknownMemberID) {
		t.Fatalf("commit of the removed member: %v, want UNKNOWN_MEMBER_ID", code)
	}
}

// A silent member's partition moves once its removal is durable, not before, although the member never learns of it.
func TestPartitionOfAnExpiredMemberMovesAfterTheFlush(t *testing.T) {
	c, silent, next := twoClients(t, 1)
	c.w.j.held = true
	c.w.advance(45 * time.Second)
	c.beat(next, false)
	c.disjoint()
	if len(silent.owned) != 1 || len(next.owned) != 0 {
		t.Fatalf("before the removal is durable the members own %v and %v", silent.owned, next.owned)
	}
	c.w.j.held = false
	c.w.j.flush()
	if len(next.owned) != 1 {
		t.Fatalf("after the removal the new member owns %v", next.owned)
	}
	wantFenced(t, c.w, silent)
	c.disjoint()
}

// A session runs from the heartbeat, not from its response, which a slow flush may delay.
func TestSessionRunsFromTheHeartbeat(t *testing.T) {
	c, slow, next := twoClients(t, 1)
	c.w.topics.set("bills", 2, 1)
	c.w.j.held = true
	c.beat(slow, false)
	c.w.advance(25 * time.Second)
	c.w.j.held = false
	c.w.j.flush()
	c.w.advance(20 * time.Second)
	c.beat(next, false)
	if len(slow.owned) != 2 || len(next.owned) != 2 {
		t.Fatalf("the expired member believes to own %v, the other one owns %v", slow.owned, next.owned)
	}
	wantFenced(t, c.w, slow)
	c.disjoint()
}

// The rebalance timeout runs from the first response that revokes, also if that one is lost.
func TestPartitionsOfAMemberThatRevokesTooLateMove(t *testing.T) {
	c, late, next := twoClients(t, 2)
	c.beat(next, false)
	for _, lost := range []bool{true, true, false} {
		c.beat(late, lost)
		c.beat(next, false)
		c.disjoint()
		c.w.advance(20 * time.Second)
	}
	c.beat(next, false)
	if len(late.owned) != 1 || len(next.owned) != 2 {
		t.Fatalf("the late member believes to own %v, the other one owns %v", late.owned, next.owned)
	}
	wantFenced(t, c.w, late)
	c.disjoint()
}
