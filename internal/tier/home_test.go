package tier

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"sekali/internal/blob"
	"sekali/internal/clock"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/meta"
)

// site is the metadata of a cluster, and the time.
type site struct {
	*testing.T
	c   Config
	clk *clock.Sim
}

func newSite(t *testing.T) site {
	s := site{t, newCluster(t, blob.NewDir(vfs.NewMem(), "/bucket")), clock.NewSim(1)}
	s.c.Now, s.c.Mono = s.clk.Wall, s.clk.Mono
	return s
}

func (s site) start(node int32, inode uint64, mount string) *Tier {
	s.c.Node, s.c.Home = node, Home{Place: vfs.Place{Inode: inode, Mount: mount}, WatchMs: 1000}
	return New(s.c)
}

// trio starts the nodes 1 to 3 in the directories first+1 to first+3.
func (s site) trio(first uint64, mount string) []*Tier {
	return []*Tier{s.start(1, first+1, mount), s.start(2, first+2, mount), s.start(3, first+3, mount)}
}

// settle lets the nodes check for a while, after which each must get want.
func (s site) settle(want error, nodes ...*Tier) {
	s.Helper()
	for round := range 10 {
		for _, n := range nodes {
			if _, err := n.Check(s.Context()); round == 9 && !errors.Is(err, want) {
				s.Fatalf("node %d gets %v, want %v", n.c.Node, err, want)
			}
		}
		s.clk.Advance(time.Second)
	}
}

func (s site) objects() string {
	listed, err := s.c.Bucket.List(s.Context(), "")
	succeeds(s.T, err)
	return fmt.Sprint(listed)
}

func TestACopyOfAllDirectoriesWaitsForTheClaim(t *testing.T) {
	s := newSite(t)
	s.settle(nil, s.trio(0, "a")...)
	before, copies := s.objects(), s.trio(10, "a")
	s.settle(ErrCopy, copies[:2]...)
	copies = append(copies, s.start(4, 99, "a")) // a new node cannot vouch for them
	s.settle(ErrCopy, copies...)
	if _, err := copies[0].Sweep(t.Context(), 0); !errors.Is(err, ErrCopy) || s.objects() != before {
		t.Fatalf("the copy's sweep ends with %v, and the bucket has %s", err, s.objects())
	}
	succeeds(t, copies[1].TakeOver(t.Context()))
	s.settle(nil, copies...)
	s.settle(ErrCopy, s.trio(0, "a")...)
}

func TestDisksAreReplacedOneAtATimeWithoutACommand(t *testing.T) {
	s := newSite(t)
	nodes := s.trio(0, "a")
	s.settle(nil, nodes...)
	for i := range nodes {
		nodes[i] = s.start(int32(i+1), uint64(11+i), "b")
		s.settle(nil, nodes...)
	}
	nodes = s.trio(10, "after a reboot")
	nodes[0] = s.start(1, 21, "after a reboot")
	s.settle(nil, nodes...)
	if n, err := nodes[0].Sweep(t.Context(), 0); err != nil || n.Held != "" || strings.Contains(s.objects(), "twin") {
		t.Errorf("the sweep gives %+v, %v, and leaves %s", n, err, s.objects())
	}
}

func TestMovesBetweenTwoSweepsLeaveNoTwin(t *testing.T) {
	s := newSite(t)
	nodes := s.trio(0, "a")
	s.settle(nil, nodes...)
	for i, inode := range []uint64{3, 3, 3, 13, 13} {
		if nodes[2] = s.start(3, inode, fmt.Sprint(i)); i != 1 {
			s.settle(nil, nodes...)
		} else if _, err := nodes[2].Check(t.Context()); !errors.Is(err, ErrAsking) { // it moves on as a guest
			t.Fatalf("a node on another host gets %v", err)
		}
	}
	if n, err := nodes[0].Sweep(t.Context(), 0); err != nil || n.Held != "" || strings.Contains(s.objects(), "twin") {
		t.Errorf("the sweep gives %+v, %v, and leaves %s", n, err, s.objects())
	}
}

func TestARestartInPlaceDoesNotWait(t *testing.T) {
	s := newSite(t)
	for node := range int32(2) {
		_, err := s.start(node, 1, "a").Check(t.Context())
		succeeds(t, err)
	}
}

// The claim of 0.3.0 has no homes, and its name no delay.
func TestAReleasedClaimIsKeptAndSoIsItsDefaultDelay(t *testing.T) {
	s := newSite(t)
	const name, dead = "claims/0000000007-0123456789abcdef", "backups/9-1/a"
	_, err := s.c.Meta.Txn(t.Context(), nil, []meta.Op{{Key: ClaimKey, Value: []byte(`{"confirmed":"` + name + `"}`)}})
	succeeds(t, err)
	for _, name := range []string{name, dead, "backups/9-2/a"} {
		succeeds(t, blob.PutBytes(t.Context(), s.c.Bucket, name, []byte("x")))
	}
	node := s.start(1, 1, "a")
	succeeds(t, node.TakeOver(t.Context()))
	for hour := range 26 {
		n, err := node.Sweep(t.Context(), 0)
		if kept := strings.Contains(s.objects(), dead); err != nil || kept != (hour < 24) || (n.Held != "") != (hour < 25) {
			t.Fatalf("after %d hours the sweep gives %+v, %v, and leaves %s", hour, n, err, s.objects())
		}
		s.clk.Advance(time.Hour + time.Millisecond)
	}
	s.settle(ErrCopy, s.start(1, 2, "a"))
}

func TestDamagedBackupsPushOutNoSoundOne(t *testing.T) {
	s := newSite(t)
	s.c.ReadBackup = func(_ context.Context, _ blob.Store, prefix string) error {
		if prefix >= "backups/1-4/" {
			return tierformat.ErrDamaged
		}
		return nil
	}
	node := s.start(1, 1, "a")
	s.settle(nil, node)
	for i := range 5 {
		succeeds(t, blob.PutBytes(t.Context(), s.c.Bucket, fmt.Sprintf("backups/1-%d/sekali.backup", i+1), []byte("x")))
	}
	for deleted := range 2 {
		n, err := node.Sweep(t.Context(), 0)
		if err != nil || n.Deleted != deleted || !strings.Contains(n.Held, "1-5 is damaged") {
			t.Fatalf("the sweep gives %+v, %v", n, err)
		}
		s.clk.Advance(time.Second)
	}
	if left := s.objects(); !strings.HasPrefix(left, "[{backups/1-2/") {
		t.Errorf("the bucket has %s", left)
	}
}

func FuzzParseMark(f *testing.F) {
	for _, name := range []string{"claims/0000000007-01", "claims/twin-0000000007-01-ab-86400000", "claims/-", "a",
		"claims/protest-0000000007-01-ab-1"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		if m := parseMark(name); m.generation < 0 || m.delay < 0 || m.twin && generationOf(name) != 0 {
			t.Errorf("%q gives %+v", name, m)
		}
	})
}
