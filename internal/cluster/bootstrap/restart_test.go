package bootstrap

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"sekali/internal/cluster/metacheck"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
	"sekali/meta"
)

const (
	database = "sekali.quorum/member/snap/db"
	raftLog  = "sekali.quorum/member/wal/0000000000000000-0000000000000000.wal"
)

func stopAll(ps []*process) {
	for _, p := range ps {
		p.stop()
	}
}

func TestHarmedMemberNeverVotesAndReturnsAsANewOne(t *testing.T) {
	slow.Sweep(t)
	t.Parallel()
	flip := func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("ms=-1"), []byte("ms=-0")) }
	for name, c := range map[string]struct {
		file string
		harm func([]byte) []byte
	}{
		"value":        {database, flip},
		"key":          {database, func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("k/k"), []byte("k/j")) }},
		"cut database": {database, func(b []byte) []byte { return b[:3*os.Getpagesize()] }},
		"entry":        {raftLog, flip},
		"cut log":      {raftLog, func(b []byte) []byte { return b[:bytes.Index(b, []byte("ms=-1"))] }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := configs(t)
			ps := launchAll(t, all)
			ps[0].set("ms=-1")
			stopAll(ps)
			dir := all[0].Store.Dir
			data, err := os.ReadFile(filepath.Join(dir, c.file))
			must(t, err)
			must(t, os.WriteFile(filepath.Join(dir, c.file), c.harm(data), 0o600))
			before := files(t, dir)
			harmed, second := launch(t, all[0]), launch(t, all[1])
			harmed.waits(filepath.Dir(c.file)).waits("only a majority with their data")
			if !maps.Equal(before, files(t, dir)) {
				t.Error("files changed before a majority was up")
			}
			for _, p := range []*process{launch(t, all[2]), second, harmed} {
				p.joins().has("ms=-1")
			}
			_, err = os.Stat(filepath.Join(harmed.member.aside, "snap", "db"))
			if found := harmed.member.Findings(); err != nil || len(found) != 1 || !found[0].Resolved {
				t.Errorf("findings %v; the old files: %v", found, err)
			}
		})
	}
}

// rolledBack returns three stopped nodes. Nodes 1 and 2 have committed "new", and node 1 has been put back to before.
func rolledBack(t *testing.T) []Config {
	all := configs(t)
	stopAll(launchAll(t, all))
	old := t.TempDir()
	must(t, os.CopyFS(old, os.DirFS(all[0].Store.Dir)))
	ps := launchAll(t, all[:2])
	ps[1].set("new")
	stopAll(ps)
	all[0].Store.Dir = old
	return all
}

func TestGoodMemberWinsIfItIsUp(t *testing.T) {
	t.Parallel()
	all := rolledBack(t)
	good := launch(t, all[1]).waits("a majority")
	for _, p := range append(launchAll(t, []Config{all[0], all[2]}), good.joins()) {
		p.has("new")
	}
}

func TestTwoHistoriesStartTogether(t *testing.T) {
	t.Parallel()
	all := rolledBack(t)
	ps := launchAll(t, []Config{all[0], all[2]})
	ps[0].set("other")
	ps[1].has("other")
	stopAll(ps)
	good := launch(t, all[1]).waits("a majority")
	ps = launchAll(t, []Config{all[0], all[2]})
	good.fails("another history")
	for _, p := range ps {
		p.has("other")
	}
}

func TestGoodMemberStaysOutOfAnotherHistory(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	all := rolledBack(t)

	// Only members with a leader can turn one away before it starts, so theirs has to outlast a slow flush.
	for i := range all {
		all[i].Election = 3 * time.Second
	}
	ps := launchAll(t, []Config{all[0], all[2]})

	before := files(t, all[1].Store.Dir)
	for range 3 { // the other history is shorter, as long, and longer
		for _, p := range ps {
			p.hasQuorum()
		}
		launch(t, all[1]).fails("another history")
		ps[0].set("other")
	}
	if !maps.Equal(before, files(t, all[1].Store.Dir)) {
		t.Error("its files changed")
	}
	if found := ps[1].member.Findings(); len(found) != 1 || found[0].Resolved {
		t.Errorf("the others report %v", found)
	}
	all[1].Store.Dir = t.TempDir()
	launch(t, all[1]).joins().has("other")
	for _, p := range ps {
		for began := time.Now(); len(p.member.Findings()) > 0; time.Sleep(2 * time.Millisecond) {
			if time.Since(began) > time.Minute {
				t.Fatalf("still reported: %v", p.member.Findings())
			}
		}
	}
}

func TestHoldBack(t *testing.T) {
	at := func(term, index uint64) (p metacheck.Position) {
		p.Reach(metacheck.Entry{Term: term, Index: index})
		return p
	}
	peer := func(node int32, p metacheck.Position, running bool) reply {
		return reply{node: node, status: status{Position: &p, Running: running}}
	}
	own := at(2, 5)
	for name, c := range map[string]struct {
		up   []reply
		want int
	}{
		"all equal":             {[]reply{peer(1, own, false), peer(3, own, false)}, 0},
		"one missing":           {[]reply{peer(1, own, false)}, waitForMissing},
		"a leader":              {[]reply{{node: 1, status: status{Applied: new(meta.Rev)}}}, 0},
		"first of two behind":   {[]reply{peer(1, at(2, 6), false), peer(3, own, false)}, 0},
		"second of two behind":  {[]reply{peer(1, own, false), peer(3, at(2, 6), false)}, waitForAhead},
		"the other behind runs": {[]reply{peer(1, at(2, 6), false), peer(3, own, true)}, waitForAhead},
		"a later, shorter log":  {[]reply{peer(1, at(3, 4), false), peer(3, at(3, 4), false)}, waitForAhead},
		"an earlier version":    {[]reply{{node: 1}, {node: 3}}, 0},
	} {
		if got := holdBack(2, false, own, []int32{1, 2, 3}, c.up); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestDoubtedMembersStartLast(t *testing.T) {
	var behind, ahead metacheck.Position
	behind.Reach(metacheck.Entry{Term: 2, Index: 5})
	ahead.Reach(metacheck.Entry{Term: 2, Index: 6})
	for doubted, first := range map[[2]bool]int32{{false, false}: 1, {true, false}: 2, {false, true}: 1, {true, true}: 1} {
		for self := int32(1); self <= 2; self++ {
			other := 3 - self
			hold := holdBack(self, doubted[self-1], behind, []int32{1, 2, 3}, []reply{
				{node: other, status: status{Position: &behind, Doubted: &doubted[other-1]}},
				{node: 3, status: status{Position: &ahead, Doubted: new(false)}},
			})
			if (hold == 0) != (self == first) {
				t.Errorf("doubted %v: node %d holds back for %d timeouts, and %d should be first", doubted, self, hold, first)
			}
		}
	}
}

func TestVoterThatIsAheadIsAwaitedUntilItVotes(t *testing.T) {
	var behind, ahead metacheck.Position
	ahead.Reach(metacheck.Entry{Term: 2, Index: 6})
	for name, c := range map[string]struct {
		second status
		want   []int32
	}{
		"ahead and waiting": {status{Position: &ahead, Doubted: new(true)}, []int32{2}},
		"ahead and running": {status{Position: &ahead, Running: true}, nil},
		"level and waiting": {status{Position: &behind, Doubted: new(true)}, nil},
	} {
		up := []reply{{node: 2, status: c.second}, {node: 3}}
		got := witnesses(1, behind, []int32{1, 2, 3}, up)
		if limit, _ := patience(time.Minute, got, step{from: up}); got != nil && limit != 2*time.Minute {
			t.Errorf("%s: awaited for %v", name, limit)
		}
		if !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: node 1 awaits %v, want %v", name, got, c.want)
		}
	}
}

func TestWaitClock(t *testing.T) {
	leaderless := []reply{{node: 3}}
	led := []reply{{node: 3, status: status{Applied: new(meta.Rev), Leader: 2}}}
	w := waitClock{election: time.Second}
	for _, c := range []struct {
		name               string
		up                 []reply
		asked, now, waited time.Duration // in seconds
		led                bool
	}{
		{"alone", nil, 0, 100, 0, false},
		{"one slow survey with a leader", led, 100, 110, 10, false},
		{"a second, whose reply may have come at once", led, 110, 120, 20, false},
		{"that leader was stale", leaderless, 120, 121, 21, false},
		{"a new leader", led, 130, 131, 31, false},
		{"which lasts", led, 134, 135, 35, true},
		{"one call is lost", nil, 135, 138, 35, false},
		{"the wait goes on", leaderless, 138, 139, 36, false},
	} {
		waited, led := w.observe(1, c.up, c.asked*time.Second, c.now*time.Second)
		if waited != c.waited*time.Second || led != c.led {
			t.Errorf("%s: waited %v, lasting leader %v", c.name, waited, led)
		}
	}
}

func TestWitnesses(t *testing.T) {
	for _, c := range []struct{ voters, up, want []int32 }{
		{[]int32{1}, nil, nil},
		{[]int32{1, 2, 3}, []int32{2, 3}, nil},
		{[]int32{1, 2, 3}, []int32{2, 4}, []int32{3}},
		{[]int32{1, 2, 3}, nil, []int32{2, 3}},
		{[]int32{2, 3, 4}, nil, nil},
		{[]int32{1, 2, 3, 4}, []int32{2, 3}, nil},
		{[]int32{1, 2, 3, 4, 5}, []int32{2, 3, 4}, nil},
		{[]int32{1, 2, 3, 4, 5}, []int32{2, 3}, []int32{4, 5}},
	} {
		var up []reply
		for _, id := range c.up {
			up = append(up, reply{node: id})
		}
		if got := witnesses(1, metacheck.Position{}, c.voters, up); !reflect.DeepEqual(got, c.want) {
			t.Errorf("voters %v, up %v: node 1 awaits %v, want %v", c.voters, c.up, got, c.want)
		}
	}
}

func TestDoubtedMemberAwaitsTheVoterThatKnowsMore(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	all := rolledBack(t)
	all[0].Doubted = func(meta.Rev) bool { return true }
	doubted := launch(t, all[0]).waits("only nodes [2 3]").waits("sekali cluster detach")
	stale := launch(t, all[2]).waits("node 1 is up, but")
	doubted.waits("only nodes [2] would know of").waits("once with sekali.cluster.resume.after.ms=1")
	for _, p := range []*process{launch(t, all[1]), doubted, stale} {
		if p.joins().has("new"); len(p.member.Missing()) > 0 {
			t.Errorf("node %d missed %v", p.member.NodeID, p.member.Missing())
		}
	}
}

func TestDoubtedMemberGoesOnAfterItsWait(t *testing.T) {
	t.Parallel()
	all := configs(t)
	stopAll(launchAll(t, all))
	all[0].Doubted, all[0].ResumeAfter = func(meta.Rev) bool { return true }, time.Millisecond
	doubted := launchAll(t, all[:2])[0].waits("going on without nodes").member
	if got := doubted.Missing(); !reflect.DeepEqual(got, map[int32]time.Duration{3: time.Millisecond}) {
		t.Errorf("missing: %v", got)
	}
	if launch(t, all[2]).joins(); doubted.Missing()[3] > 0 {
		t.Errorf("the node that has just called counts as awaited: %v", doubted.Missing())
	}
}

// The member's files say that it and the absent node 3 are a majority, but the cluster has grown since.
func TestDoubtedMemberJoinsAMajorityThatRunsWithoutIt(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	all := configs(t)
	ps := launchAll(t, all)
	ps[0].stop()
	launchAll(t, []Config{joiner(t, all[1], all[1].Nodes[1]), joiner(t, all[1], all[1].Nodes[1])})
	ps[1].sees([]int32{1, 2, 3, 4, 5}, nil)
	ps[2].stop()
	ps[1].set("new")
	all[0].Doubted = func(meta.Rev) bool { return true }
	launch(t, all[0]).joins().has("new")
}

func TestNoFlippedBitChangesTheRecord(t *testing.T) {
	disk, want := vfs.NewMem(), record{Phase: member, Node: 2, Nodes: []string{"a:1", "b:1", "c:1"}, Cluster: "X"}
	must(t, want.write(disk, "/"))
	data, err := vfs.ReadFile(disk, "/"+store.ClusterFile)
	must(t, err)
	for bit := range 8 * len(data) {
		data[bit/8] ^= 1 << (bit % 8)
		if got, ok := decodeRecord(data); ok && !reflect.DeepEqual(got, want) {
			t.Errorf("accepted %s", data)
		}
		data[bit/8] ^= 1 << (bit % 8)
	}
	plain, err := json.Marshal(want)
	if _, ok := decodeRecord(plain); err != nil || !ok {
		t.Errorf("a file without a checksum is rejected; %v", err)
	}
}

func TestEarlyRecordOfANodeThatHasServedFoundsNothing(t *testing.T) {
	disk := vfs.NewMem()
	must(t, store.WriteReplicas(disk, "/", store.Replicas{Rev: 7,
		Identity: store.Identity{ClusterID: "c", DirectoryID: "d", NodeID: 1}}))
	for _, early := range []phase{ready, founding, importing} {
		must(t, record{Phase: early, Node: 1, Nodes: []string{"a:1"}, Nonce: "n", Cluster: "X"}.write(disk, "/"))
		if r, err := readRecord(disk, "/"); err != nil || r.Phase != joining {
			t.Errorf("%s: read as %s, %v", early, r.Phase, err)
		}
	}
}

func TestOnlyNodeWithoutItsLogExits(t *testing.T) {
	t.Parallel()
	c := configs(t)[0]
	c.Nodes = c.Nodes[:1]
	p := launch(t, c).joins()
	p.set("kept")
	p.stop()
	logs := filepath.Join(c.Store.Dir, filepath.Dir(raftLog))
	must(t, os.Rename(logs, logs+".away"))
	launch(t, c).fails("has no raft log")
	must(t, os.Rename(logs+".away", logs))
	launch(t, c).joins().has("kept")
}

type fullFS struct{ vfs.FS }

func (fullFS) Free(string) (total, usable int64, err error) { return 1 << 30, 0, nil }

func TestMemberThatIsSetAsideOnAFullDiskKeepsOnlyItsEntries(t *testing.T) {
	t.Parallel()
	all := configs(t)
	ps := launchAll(t, all)
	ps[0].set("kept")
	ps[0].stop()
	before, err := os.ReadFile(filepath.Join(all[0].Store.Dir, raftLog))
	must(t, err)
	must(t, os.Truncate(filepath.Join(all[0].Store.Dir, database), 0))
	all[0].Store.FS = fullFS{vfs.OS()}
	p := launch(t, all[0]).joins()
	p.has("kept")
	after, err := os.ReadFile(filepath.Join(p.member.aside, "wal", filepath.Base(raftLog)))
	must(t, err)
	if len(after) > len(before)/4 || !bytes.HasPrefix(after, bytes.TrimRight(before, "\x00")) {
		t.Errorf("the log has lost entries or kept its unused end: %d of %d bytes", len(after), len(before))
	}
}
