package group

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// drainWorld has a classic group whose one member has all partitions. Its producer is formerPID.
type drainWorld struct {
	*handoverWorld
	member, clientID string
	open             bool // the producer's transaction
}

func newDrainWorld(t *testing.T, clientID string) *drainWorld {
	w := &drainWorld{handoverWorld: &handoverWorld{ownerWorld: newOwnerWorld(t)}, clientID: clientID}
	w.waits(w.rejoins(), 0)
	return w
}

func (w *drainWorld) rejoins() *joined {
	in := asks(w.member)
	in.Version, in.ClientID = 3, w.clientID
	in.OpenTxns = func(txnIDs []string) []string {
		return slices.DeleteFunc(txnIDs, func(id string) bool { return !w.open || id != "billing" })
	}
	return w.join(in)
}

// waits wants a JoinGroup to be answered after exactly that time, and ends the rebalance.
func (w *drainWorld) waits(j *joined, d time.Duration) {
	w.t.Helper()
	if d > 0 {
		w.advance(d - time.Millisecond)
		if j.n > 0 {
			w.t.Fatalf("the rebalance has ended before %v", d)
		}
		w.advance(time.Millisecond)
	}
	w.wantJoin(j, 1, nil)

	all := ordersAssignment(0, 1, 2, 3)
	w.member = j.out.Member
	w.wantSync(w.sync(j, map[string]string{w.member: all}), 1, nil, all)
}

// books commits an offset in partition 0 without a generation, unless it must be rejected.
func (w *drainWorld) books(offset int64, want *kerr.Error) {
	w.t.Helper()
	in := commitOf("", -1)
	in.Version, in.PID, in.Epoch, in.TxnID = 3, formerPID, 3, "billing"
	in.TPs, in.Offsets = in.TPs[:1], []Offset{{Offset: offset}}

	if got := w.stage(in).codes[0]; got != want {
		w.t.Fatalf("the offset %d: %v, want %v", offset, got, want)
	}
	if want == nil {
		w.end(formerPID, true)
	}
}

func TestARebalanceWaitsForWorkersWithoutAGeneration(t *testing.T) {
	for name, story := range map[string]func(w *drainWorld){
		"idle": func(w *drainWorld) { w.waits(w.rejoins(), drainQuiet) },
		"one transaction follows another": func(w *drainWorld) {
			j := w.rejoins()
			w.advance(2 * time.Second)
			w.books(20, nil)
			w.waits(j, drainQuiet)
		},
		"a transaction outlasts the session": func(w *drainWorld) {
			w.open = true
			j := w.rejoins()
			w.advance(14 * time.Second)
			w.books(20, nil)
			w.open = false
			w.waits(j, drainQuiet)
		},
		"a transaction never ends": func(w *drainWorld) {
			w.open = true
			w.waits(w.rejoins(), drainMax)
		},
		"the member was removed": func(w *drainWorld) {
			w.advance(11 * time.Second)
			w.member = ""
			w.waits(w.rejoins(), drainQuiet)
		},
		"the group was idle for a night": func(w *drainWorld) {
			w.pass(12 * time.Hour)
			w.waits(w.rejoins(), drainQuiet)
		},
		"the producer has gone over to a generation": func(w *drainWorld) {
			in := commitOf(w.member, w.group("g").generation())
			in.Version, in.PID, in.Epoch = 3, formerPID, 4
			w.stage(in)
			w.end(formerPID, true)
			w.waits(w.rejoins(), 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDrainWorld(t, "app")
			w.books(10, nil)
			story(w)
		})
	}
}

func TestOnlyAiokafkaIsAwaitedBeforeItsFirstCommit(t *testing.T) {
	other := newDrainWorld(t, "app")
	other.waits(other.rejoins(), 0)

	w := newDrainWorld(t, "aiokafka-0.12.0")
	w.waits(w.rejoins(), drainQuiet)
	w.sets(10)
	w.waits(w.rejoins(), 0)
}

func TestRecordsThatOutlastTheDrainAreNotBookedAgain(t *testing.T) {
	for name, story := range map[string]func(w *drainWorld){
		"all are read again": func(w *drainWorld) {
			w.books(20, kerr.IllegalGeneration)
			w.books(30, nil)
		},
		"some are read again":           func(w *drainWorld) { w.books(11, kerr.IllegalGeneration) },
		"the program seeks behind them": func(w *drainWorld) { w.books(10, nil) },
		"the program seeks later": func(w *drainWorld) {
			w.books(30, nil)
			w.books(15, nil)
		},
		"the program insists": func(w *drainWorld) {
			w.books(15, kerr.IllegalGeneration)
			w.books(15, nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDrainWorld(t, "app")
			w.books(10, nil)
			w.waits(w.rejoins(), drainQuiet)
			w.books(20, nil)
			story(w)
		})
	}
}

func TestAWorkerThatIsBusyForTheWholeWaitBooksItsBatchOnce(t *testing.T) {
	for name, work := range map[string]func(w *drainWorld){
		"one long transaction": func(w *drainWorld) {
			w.open = true
			w.waits(w.rejoins(), drainMax)
		},
		"a transaction for each record": func(w *drainWorld) {
			j := w.rejoins()
			for i := range int64(12) {
				w.advance(2 * time.Second)
				w.books(11+i, nil)
			}
			w.waits(j, drainMax-24*time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDrainWorld(t, "app")
			w.books(10, nil)
			work(w)

			w.books(30, nil)
			w.books(40, kerr.IllegalGeneration) // it has read again from below 30
			w.books(40, nil)
			w.books(50, nil)
		})
	}
}

func TestANewCoordinatorRejectsAFormerOwner(t *testing.T) {
	for name, story := range map[string]func(w *handoverWorld, failOver func()){
		"it repeats committed offsets": func(w *handoverWorld, failOver func()) {
			w.wins(nextPID, 20)
			failOver()
			w.loses(formerPID, 20)
			w.wins(nextPID, 25)
		},
		"the other's offsets are in an open transaction": func(w *handoverWorld, failOver func()) {
			w.sends(nil, nextPID, 15)
			failOver()
			w.loses(formerPID, 20)
		},
		"the owner goes on": func(w *handoverWorld, failOver func()) {
			w.wins(nextPID, 20)
			failOver()
			w.wins(nextPID, 25)
			w.loses(formerPID, 30)
		},
		"a rewind costs one abort": func(w *handoverWorld, failOver func()) {
			w.wins(nextPID, 20)
			failOver()
			w.loses(nextPID, 5)
			w.wins(nextPID, 5)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBothGroupProtocols(t, func(w *handoverWorld) {
				w.move()
				story(w, func() {
					w.advance(time.Second)
					w.restart()
				})
			})
		})
	}
}
