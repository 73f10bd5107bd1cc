package group

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// The producers of the tests. The partition moves from the worker of the first to that of the second.
const (
	formerPID int64 = iota + 7
	nextPID
	thirdPID
)

// handoverWorld has a group in which move gives the partitions of orders to another member.
type handoverWorld struct {
	*ownerWorld
	move func()
}

// inBothGroupProtocols runs a test with a group whose first member has the partitions.
func inBothGroupProtocols(t *testing.T, test func(w *handoverWorld)) {
	t.Run("classic", func(t *testing.T) {
		w := &handoverWorld{ownerWorld: newOwnerWorld(t)}
		first, second := w.two()
		a, b := first.out.Member, second.out.Member
		toA, toB := ordersAssignment(), ordersAssignment(0, 1, 2, 3)

		w.move = func() {
			toA, toB = toB, toA
			leader := w.join(asks(a))
			w.wantJoin(w.join(asks(b)), 1, nil)
			w.wantSync(w.sync(leader, map[string]string{a: toA, b: toB}), 1, nil, toA)
		}
		w.move()
		test(w)
	})

	t.Run("consumer", func(t *testing.T) {
		w := &handoverWorld{ownerWorld: newOwnerWorld(t)}
		members := 0

		w.move = func() {
			if members > 0 {
				w.ok(w.pulse(beats(fmt.Sprint(members), -1, nil)), -1)
			}
			members++
			w.assigned(w.ok(w.pulse(joins(fmt.Sprint(members), "orders")), int32(2*members-1)), 0, 1, 2, 3)
		}
		w.move()
		test(w)
	})
}

// sends stages offsets without a generation, for partition 0 and those that follow.
func (w *handoverWorld) sends(want *kerr.Error, pid int64, offsets ...int64) {
	w.t.Helper()
	in := commitOf("", -1)
	in.Version, in.PID, in.Epoch = 3, pid, 3
	in.TPs, in.Offsets = in.TPs[:len(offsets)], in.Offsets[:len(offsets)]
	for i, offset := range offsets {
		in.Offsets[i].Offset = offset
	}

	if got := w.stage(in).codes; !slices.Equal(got, repeat(want, len(offsets))) {
		w.t.Fatalf("producer %d sends %v: codes %v, want %v", pid, offsets, got, want)
	}
}

func (w *handoverWorld) wins(pid int64, offsets ...int64) {
	w.t.Helper()
	w.sends(nil, pid, offsets...)
	w.end(pid, true)
}

func (w *handoverWorld) loses(pid int64, offsets ...int64) {
	w.t.Helper()
	w.sends(kerr.IllegalGeneration, pid, offsets...)
}

// sets commits an offset in partition 0 outside a transaction, as the partition's owner.
func (w *handoverWorld) sets(offset int64) {
	w.t.Helper()
	g := w.group("g")
	in := commitOf(g.ownerOf(TP{Topic: "orders"}, ""), g.generation())
	in.Offsets[0].Offset = offset
	if code := w.commit(in).codes[0]; code != nil {
		w.t.Fatal(code)
	}
}

func TestOneWorkerCommitsAfterAHandover(t *testing.T) {
	for name, story := range map[string]func(w *handoverWorld){
		"the former owner comes second": func(w *handoverWorld) {
			w.wins(formerPID, 10)
			w.move()
			w.wins(nextPID, 15)
			w.loses(formerPID, 20)
			w.wins(nextPID, 20)
		},
		"the former owner comes first": func(w *handoverWorld) {
			w.wins(formerPID, 10)
			w.move()
			w.loses(formerPID, 15)
			w.wins(nextPID, 20)
		},
		"an unknown former owner comes first": func(w *handoverWorld) {
			w.wins(thirdPID, 10)
			w.move()
			w.wins(formerPID, 15)
			w.loses(nextPID, 20)
			w.wins(nextPID, 20)
		},
		"the last producer reads again as a new member": func(w *handoverWorld) {
			w.wins(formerPID, 10)
			w.move()
			w.loses(formerPID, 15)
			w.wins(formerPID, 20)
			w.wins(formerPID, 3)
		},
		"the former owner has never committed": func(w *handoverWorld) {
			w.move()
			w.wins(nextPID, 15)
			w.loses(formerPID, 20)
		},
		"the former owner tries its batch again": func(w *handoverWorld) {
			w.move()
			w.wins(nextPID, 15)
			w.loses(formerPID, 15)
			w.loses(formerPID, 15)
		},
		"the former owner gets the partition back before it commits": func(w *handoverWorld) {
			w.move()
			w.wins(nextPID, 15)
			w.move()
			w.loses(formerPID, 15)
			w.wins(formerPID, 20)
		},
		"an owner in between has never committed": func(w *handoverWorld) {
			if w.group("g").classic != nil { // there, the partition returns to its first member
				w.wins(formerPID, 10)
			}
			w.move()
			w.move()
			w.wins(formerPID, 15)
			w.loses(nextPID, 20)
		},
		"the former owner pauses between its offsets and its commit": func(w *handoverWorld) {
			w.sends(nil, formerPID, 10)
			w.move()
			w.loses(nextPID, 20)
			w.loses(nextPID, 20)
			w.end(formerPID, true)
			w.loses(nextPID, 20)
			w.wins(nextPID, 20)
		},
		"the former owner wakes after a further rebalance": func(w *handoverWorld) {
			w.wins(formerPID, 10)
			w.move()
			w.wins(nextPID, 15)
			w.move()
			w.move()
			w.loses(formerPID, 20)
			w.wins(thirdPID, 20)
		},
		"one lost partition rejects the others too": func(w *handoverWorld) {
			w.move()
			w.wins(nextPID, 15)
			w.loses(formerPID, 20, 20)
		},
	} {
		t.Run(name, func(t *testing.T) { inBothGroupProtocols(t, story) })
	}
}

func TestAHandoverCostsNoNeedlessAbort(t *testing.T) {
	for name, story := range map[string]func(w *handoverWorld){
		"each owner goes on where the last one stopped": func(w *handoverWorld) {
			for i, pid := range []int64{formerPID, nextPID, formerPID, thirdPID} {
				if w.group("g").consumer != nil {
					pid += int64(10 * i) // there, each owner is a new process
				}
				w.wins(pid, int64(10*i+1))
				w.wins(pid, int64(10*i+2))
				w.move()
			}
		},
		"a producer rewinds": func(w *handoverWorld) {
			w.wins(formerPID, 10)
			w.wins(formerPID, 5)
			w.wins(formerPID, 3)
		},
		"the former owner's transaction was aborted": func(w *handoverWorld) {
			w.sends(nil, formerPID, 10)
			w.move()
			w.end(formerPID, false)
			w.wins(nextPID, 10)
		},
		"an idle partition is committed with a busy one": func(w *handoverWorld) {
			w.wins(formerPID, 10, 10)
			w.move()
			w.wins(nextPID, 10, 11)
		},
		"the offset was set back": func(w *handoverWorld) {
			w.wins(formerPID, 10)
			w.sets(0)
			w.move()
			w.wins(nextPID, 5)
		},
		"auto-commit runs ahead": func(w *handoverWorld) {
			w.wins(formerPID, 10)
			w.move()
			w.sets(20)
			w.wins(nextPID, 15)
		},
	} {
		t.Run(name, func(t *testing.T) { inBothGroupProtocols(t, story) })
	}
}

// replacing returns a world whose classic group has one member, which move replaces by a new one.
func replacing(t *testing.T) *handoverWorld {
	w := &handoverWorld{ownerWorld: newOwnerWorld(t)}
	all, member := ordersAssignment(0, 1, 2, 3), ""

	w.move = func() {
		if member != "" {
			w.leave(Member{Group: "g", Member: member})
		}
		joined := w.enter()
		member = joined.out.Member
		w.wantSync(w.sync(joined, map[string]string{member: all}), 1, nil, all)
	}
	w.move()
	return w
}

func TestAMemberThatLeftWithoutACommitIsNotForgotten(t *testing.T) {
	for name, story := range map[string]func(w *handoverWorld){
		"it wakes": func(w *handoverWorld) {
			w.loses(formerPID, 2)
			w.wins(thirdPID, 2)
		},
		"it is gone, which costs one abort": func(w *handoverWorld) {
			w.loses(thirdPID, 2)
			for offset := range int64(3) {
				w.move()
				w.wins(thirdPID+1+offset, 2+offset)
			}
		},
		"it has been gone for long": func(w *handoverWorld) {
			w.pass(silentDoubt)
			w.wins(thirdPID, 2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := replacing(t)
			w.move()
			w.wins(nextPID, 1)
			w.move()
			story(w)
		})
	}
}

func TestAGroupRemembersOnlyItsLatestProducers(t *testing.T) {
	var w workers
	for pid := range int64(workersMax + 1) {
		w.note(&CommitIn{PID: pid}, "m", false, pid)
	}
	if _, kept := w.byPID[0]; kept || len(w.byPID) != workersMax {
		t.Errorf("%d producers; the oldest is kept: %v", len(w.byPID), kept)
	}
}

func TestAWorkerWithSeveralProducersAbortsOnce(t *testing.T) {
	inBothGroupProtocols(t, func(w *handoverWorld) {
		w.wins(nextPID, 1)
		w.loses(thirdPID, 2)
		for offset := int64(2); offset < 10; offset += 2 {
			w.wins(thirdPID, offset)
			w.wins(nextPID, offset+1)
		}
	})
}

func TestAWorkerThatJoinsAsANewMemberAbortsOnceForAllPartitions(t *testing.T) {
	w := replacing(t)
	w.wins(formerPID, 10, 10)
	w.move()

	w.loses(formerPID, 15)
	w.wins(formerPID, 15)
	w.wins(formerPID, 20, 20)
}

func TestAGroupThatNeverHadMembersHasNoHandover(t *testing.T) {
	w := &handoverWorld{ownerWorld: newOwnerWorld(t)}
	w.wins(formerPID, 10)
	w.wins(nextPID, 5)
}
