package replica

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strings"
	"syscall"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/cluster"
	"sekali/internal/storage/kept"
	"sekali/internal/vfs"
	"sekali/meta"
)

// keptOn lists what a node has set aside: the offsets of each note, and those of the batches in its first file.
func (w *world) keptOn(id int32) (all []string) {
	w.t.Helper()
	names, err := w.disks[id].ReadDir(dataDir)
	ok(w.t, err)
	for _, name := range names {
		if !strings.HasSuffix(name, "-stray") {
			continue
		}
		r, err := kept.Read(w.disks[id], path.Join(dataDir, name))
		ok(w.t, err)
		b, err := vfs.ReadFile(w.disks[id], r.FirstFile())
		ok(w.t, err)
		v, _, err := batch.Next(b)
		ok(w.t, err)
		equal(w.t, "first offset of the file", v.BaseOffset(), r.First)
		if all = append(all, fmt.Sprint(r.First, " to ", r.Last)); r.Undecided {
			all = append(all, "undecided")
		}
	}
	return all
}

// outpace leaves the offsets 2 to 4 only on the nodes 1 and 2.
func (w *world) outpace(settings ...string) {
	w.segments(1<<20, settings...)
	w.numbered(2)
	w.kill(3)
	w.awaitISR(1, 2)
	w.numbered(3)
}

// fence stands in for the majority that would suspect these nodes.
func (w *world) fence(ids ...int32) {
	for _, id := range ids {
		_, err := w.meta.Txn(w.t.Context(), nil, []meta.Op{{Key: fmt.Sprint("live/", id)}})
		ok(w.t, err)
	}
	w.sleep(2 * time.Second)
}

// leaveOnlyThree has node 3 live, without its having caught up.
func (w *world) leaveOnlyThree() {
	w.start(3, func(n *node) { n.inbound.set(true) })
	w.sleep(time.Second)
	w.kill(1)
	w.kill(2)
	w.nodes[3].inbound.set(false)
	w.fence(1, 2)
	equal(w.t, "node 3 is live", w.view().Live(3), true)
}

func (w *world) forget(offsets ...int64) {
	for _, offset := range offsets {
		delete(w.acked[w.tp], offset)
	}
}

func TestOverriddenRecordsAreKept(t *testing.T) {
	for _, by := range []string{"command", "ElectLeaders", "setting"} {
		for _, copies := range []string{"marked", "recent", "running", "damaged", "outrun"} {
			t.Run(by+"/"+copies, func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) { overrideAndReturn(w, by, copies) }, healing)
			})
		}
	}
}

func overrideAndReturn(w *world, by, copies string) {
	t, ctx := w.t, w.t.Context()
	w.outpace("unclean.leader.election.enable", fmt.Sprint(by == "setting"))
	if copies != "recent" {
		w.sleep(time.Minute) // the marks are filed
	}
	w.kill(2)
	w.start(3, func(n *node) { n.inbound.set(true) })
	w.sleep(time.Second)
	if copies == "running" {
		w.isolate(1)
	} else {
		w.kill(1)
	}
	w.nodes[3].inbound.set(false)
	w.fence(1, 2)
	switch by {
	case "command":
		elect := func() error { return w.nodes[3].ElectStale(ctx, w.tp, w.key().LeaderEpoch, 3) }
		ok(t, w.nodes[3].GiveUpNode(ctx, 2))
		equal(t, "while node 1 may return", errors.Is(elect(), cluster.ErrAwaited), true)
		ok(t, w.nodes[3].GiveUpNode(ctx, 1))
		w.sleep(10 * time.Second)
		equal(t, "leader after giving both up", w.key().Leader, cluster.NoNode)
		ok(t, elect())
	case "ElectLeaders":
		ok(t, w.nodes[3].Elect(ctx, []TP{w.tp}, true)[0])
	}
	w.awaitLeader(3)
	w.forget(2, 3, 4)
	if copies == "damaged" {
		w.flip(1, 0, inRecords, 1)
	}
	w.start(2)
	w.awaitISR(2, 3)
	w.produce(3, "new", "history", "that", "is", "longer")
	if copies == "outrun" {
		w.await(w.deleteBefore(3, 6), nil)
	}
	w.heal()
	w.converge()
	equal(t, "kept on 1", w.keptOn(1), []string{"2 to 4"})
	equal(t, "kept on 2", w.keptOn(2), []string{"2 to 4"})
	equal(t, "kept on 3", w.keptOn(3), nil)
}

// outrunOne has node 3 override the offsets 2 to 4, and then delete all that node 1, which is down, could continue.
func (w *world) outrunOne() {
	w.outpace()
	w.sleep(time.Minute) // the marks are filed
	w.leaveOnlyThree()
	ok(w.t, w.nodes[3].Elect(w.t.Context(), []TP{w.tp}, true)[0])
	w.awaitLeader(3)
	w.forget(2, 3, 4)
	w.start(2)
	w.awaitISR(2, 3)
	w.produce(3, "new", "history", "that", "is", "longer")
	w.await(w.deleteBefore(3, 6), nil)
}

func TestWholeCopyIsKeptAfterAnElectionThatIsNotListed(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.outrunOne()
		key := fmt.Sprint("part/", base64.RawURLEncoding.EncodeToString(w.tp.Topic[:]), "/", w.tp.Partition)
		state, _, err := w.meta.Snapshot(t.Context())
		ok(t, err)
		item, _ := state.Get(key)
		var members map[string]json.RawMessage
		ok(t, json.Unmarshal(item.Value, &members))
		delete(members, "overrides")
		value, err := json.Marshal(members)
		ok(t, err)
		_, err = w.meta.Txn(t.Context(), nil, []meta.Op{{Key: key, Value: value}})
		ok(t, err)
		w.converge()
		equal(t, "kept", w.keptOn(1), []string{"0 to 4", "undecided"})
	}, healing)
}

func TestNoImageIsFetchedAgainWhileRecordsCannotBeKept(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.outrunOne()
		n := w.start(1, withoutRoomToKeep)
		w.sleep(time.Minute)
		received := n.m.count.seedBytesReceived.Load()
		w.sleep(3 * time.Minute)
		equal(t, "held after an image", received > 0 && len(n.m.Halts()) == 1, true)
		equal(t, "bytes received", n.m.count.seedBytesReceived.Load(), received)
		w.kill(1)
		w.converge()
		equal(t, "kept", w.keptOn(1), []string{"2 to 4"})
	}, healing)
}

func TestFullDiskHoldsBackTheLossOfOverriddenRecords(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.outpace()
		w.leaveOnlyThree()
		ok(t, w.nodes[3].Elect(t.Context(), []TP{w.tp}, true)[0])
		w.awaitLeader(3)
		w.forget(2, 3, 4)
		n := w.start(1, withoutRoomToKeep)
		w.sleep(time.Minute)
		halts := n.m.Halts()
		equal(t, "held", len(halts) == 1 && halts[0].Unkept, true)
		equal(t, "end", w.log(1, w.tp).Offsets().End, 5)
		w.kill(1)
		w.converge()
		equal(t, "kept", w.keptOn(1), []string{"2 to 4"})
	}, healing)
}

func TestGivingUpANodeLosesNothingThatTheOthersHave(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		inWorld(t, func(t *testing.T, w *world) {
			w.produce(1, "a", "b")
			w.crashAll()
			clear(w.receipts[:])
			w.awaitThird()
			if replaced {
				ok(t, w.nodes[1].Abandon(t.Context(), 3, false))
			} else {
				ok(t, w.nodes[1].GiveUpNode(t.Context(), 3))
			}
			equal(t, "awaited", w.view().Awaited(w.key()), nil)
			w.awaitLeader(1)
			w.produce(1, "c")
			equal(t, "unclean elections", w.nodes[1].Stats().UncleanElections+w.nodes[2].Stats().UncleanElections, 0)
			w.converge()
			equal(t, "kept", w.keptOn(3), nil)
			if !replaced { // its return has ended that
				w.crashAll()
				clear(w.receipts[:])
				w.awaitThird()
			}
		}, healing)
	}
}

func TestGivingUpANodeLeavesAnotherMemberAwaited(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.outpace()
		w.leaveOnlyThree()
		clear(w.receipts[1:3])
		ok(t, w.nodes[3].GiveUpNode(t.Context(), 2))
		w.sleep(time.Minute)
		equal(t, "leader", w.key().Leader, cluster.NoNode)
		equal(t, "stranded", w.view().Stranded(w.key()), false)
		w.start(1)
		w.awaitLeader(1)
	}, healing)
}

func TestGivingUpANodeElectsNoFormerMember(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.loseOnAllMembers()
		w.start(1)
		w.start(3)
		w.fence(2)
		ok(t, w.nodes[1].GiveUpNode(t.Context(), 2))
		w.sleep(time.Minute)
		equal(t, "leader, ahead", []int32{w.key().Leader, w.key().Ahead()}, []int32{cluster.NoNode, 3})
		ok(t, w.nodes[1].ElectStale(t.Context(), w.tp, w.key().LeaderEpoch, 3))
		w.awaitLeader(3)
	}, healing)
}

func TestNodeThatWasGivenUpKeepsWhatOnlyItHad(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.segments(1 << 20)
		w.recent(1)
		old := w.snapshot(1)
		w.recent(3)
		w.restore(1, old)
		w.blank(2, 2) // which keeps its log closed
		clear(w.receipts[:])
		w.awaitThird()
		ok(t, w.nodes[1].GiveUpNode(t.Context(), 3))
		w.awaitLeader(2)
		w.forget(2, 3)
		w.converge()
		equal(t, "kept", w.keptOn(3), []string{"2 to 3"})
	}, healing)
}

func withoutRoomToKeep(n *node) {
	n.fs.Add(vfs.Rule{Op: "rename", Match: "*-stray", Err: syscall.ENOSPC})
}
