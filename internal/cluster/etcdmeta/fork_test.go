package etcdmeta

import (
	"cmp"
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"sekali/internal/testkit/slow"
	"sekali/meta"
)

// fork has nodes 1 and 2 write to "k", in term or a later one, while node 3 is down. It returns node 2, which still
// runs, and the other two, with node 1's files as they were before the writes.
func fork(t *testing.T, all []Config, term uint64, writes int) (good *Store, forgetful []Config) {
	t.Helper()
	for i := range all {
		all[i].keep, all[i].auditEvery = 50, time.Hour
	}
	stores := startAll(t, all)
	set(t, stores[0], "k", "common")
	must(t, errors.Join(stores[2].Close(), stores[0].Close()))
	old := all[0]
	old.Dir = t.TempDir()
	must(t, os.CopyFS(old.Dir, os.DirFS(all[0].Dir)))
	first, good := start(t, all[0]), stores[1]
	eventually(t, "the term is reached", func() bool {
		if good.srv.Term() >= term {
			return true
		}
		_ = errors.Join(first.MoveLeadershipTo(patient(t), 2), good.MoveLeadershipTo(patient(t), 1)) // tried again
		return false
	})
	for range writes {
		set(t, first, "k", "forgotten")
	}
	must(t, good.Verify(patient(t)))
	must(t, first.Close())
	return good, []Config{old, all[2]}
}

// wantBothHistories checks that node 2 has failed and kept its own, and that the others go on with theirs.
func wantBothHistories(t *testing.T, good *Store, majority []*Store) {
	t.Helper()
	eventually(t, "the member fails", func() bool { return good.Err() != nil })
	if !errors.Is(good.Err(), ErrForked) {
		t.Fatalf("the member with the other history: %v", good.Err())
	}
	must(t, good.Close())
	set(t, majority[0], "next", "v")
	for _, s := range majority {
		expect(t, s, "k", "theirs")
	}
	state, _, err := Read(good.cfg.Dir)
	must(t, err)
	if it, _ := state.Get("k"); string(it.Value) != "forgotten" {
		t.Fatalf("its database now has %q", it.Value)
	}
}

// forks are the ways in which two histories meet. With the later term node 2 would win an election. Whoever has the
// longer log would acknowledge entries that the leader lacks, or lead and commit nothing.
var forks = map[string]struct {
	term         uint64
	ours, theirs int // writes; 400 take the others past a compaction
}{
	"shorter": {0, 1, 400}, "shorter and later": {8, 1, 400}, "longer": {0, 20, 1}, "longer and later": {8, 20, 1},
}

func goOn(t *testing.T, forgetful []Config, writes int) []*Store {
	t.Helper()
	majority := startAll(t, forgetful)
	for range writes {
		set(t, majority[0], "k", "theirs")
	}
	expect(t, majority[1], "k", "theirs")
	return majority
}

func TestOtherHistoryShowsAtAStart(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for name, c := range forks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			good, forgetful := fork(t, configs(t, 3), c.term, c.ours)
			must(t, good.Close())
			majority := goOn(t, forgetful, c.theirs)
			must(t, errors.Join(majority[0].Close(), majority[1].Close()))
			majority, good = startAll(t, forgetful), start(t, good.cfg)
			if err := good.Verify(patient(t)); !errors.Is(err, ErrForked) {
				t.Fatalf("the member with the other history: %v", err)
			}
			wantBothHistories(t, good, majority)
		})
	}
}

// No start compares a member that was only cut off.
func TestOtherHistoryShowsWhenACutHeals(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for name, c := range forks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := configs(t, 3)
			var cut atomic.Bool
			all[1].Route = func(*meta.State, int32) string { return map[bool]string{true: nowhere}[cut.Load()] }
			good, forgetful := fork(t, all, c.term, c.ours)
			cut.Store(true)
			port := good.handler.Swap(nil)
			eventually(t, "both peers are absent", func() bool { return contactOf(good, 1).shut && contactOf(good, 3).shut })
			majority := goOn(t, forgetful, c.theirs)
			for _, s := range majority { // as members that have not restarted since they last saw node 2
				s.gate.conclude(uint64(good.srv.MemberID()), 2, false)
				eventually(t, "no claim from before the write is on its way", func() bool { return !contactOf(s, 2).asking })
			}
			good.handler.Store(port)
			cut.Store(false)
			wantBothHistories(t, good, majority)
		})
	}
}

func contactOf(s *Store, node int32) contact {
	s.gate.mu.Lock()
	defer s.gate.mu.Unlock()
	return *cmp.Or(s.gate.peers[s.Members()[node-1].ID], &contact{})
}

// Both histories have the same term and the same writer, so raft and the writes' conditions would take them for one.
func TestTwoHistoriesDoNotMix(t *testing.T) {
	t.Parallel()
	good, forgetful := fork(t, configs(t, 3), 0, 20)
	must(t, good.Close())
	majority := goOn(t, forgetful, 1)
	must(t, errors.Join(majority[0].Close(), majority[1].Close()))
	good, first := start(t, good.cfg), start(t, forgetful[0])
	eventually(t, "the two have met", func() bool { return len(good.Differing()) == 1 || first.Leader() != noNode })
	if !contactOf(good, 1).shut {
		t.Fatal("the gate is open")
	}
	majority = []*Store{first, start(t, forgetful[1])}
	if err := good.Verify(patient(t)); !errors.Is(err, ErrForked) {
		t.Fatalf("the member with the other history: %v", err)
	}
	wantBothHistories(t, good, majority)
}

func TestLinkStaysOpenIfOnlyOneSideCanDial(t *testing.T) {
	t.Parallel()
	all := configs(t, 2)
	stores := startAll(t, all)
	must(t, errors.Join(stores[0].Close(), stores[1].Close()))
	all[1].Unresolved = func(string) bool { return true }
	mute := start(t, all[1])
	start(t, all[0])
	set(t, mute, "k", "1")
	absent := contactOf(mute, 1).heard + absentAfter*mute.cfg.Election
	eventually(t, "the other side's handshakes count", func() bool { return contactOf(mute, 1).heard > absent })
	set(t, mute, "k", "2")
}
