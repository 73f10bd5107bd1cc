package bootstrap

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/etcdmeta"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/porttest"
	"sekali/internal/testkit/slow"
	"sekali/meta"
)

// joiner is a new node that asks the one at seed for a place, with the secret and timers of like.
func joiner(t *testing.T, like Config, seed string) Config {
	like.Nodes, like.NodeID, like.Join, like.Peer = nil, -1, []string{seed}, porttest.Peers(t, 1)[0]
	like.Store.Dir = t.TempDir()
	return like
}

// sees returns when the process has these voters and learners, and no other nodes but the vacant ones.
func (p *process) sees(voters, learners []int32, vacant ...int32) {
	p.t.Helper()
	for began := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		h, ids := p.member.Meta().Health(), p.member.Roster().IDs()
		all := slices.Sorted(slices.Values(slices.Concat(voters, learners, vacant)))
		if slices.Equal(h.Voters, voters) && slices.Equal(h.Learners, learners) && slices.Equal(ids, all) {
			return
		}
		if time.Since(began) > time.Minute {
			p.t.Fatalf("nodes %v, voters %v, learners %v; want %v and %v\n%s", ids, h.Voters, h.Learners, voters,
				learners, p.log.String())
		}
	}
}

// mark changes an entry of the roster, as a node's agent does.
func (p *process) mark(id int32, change func(*cluster.Member)) {
	p.t.Helper()
	roster, _, err := p.member.currentRoster(p.t.Context())
	must(p.t, err)
	node := roster.Member(id)
	change(&node)
	_, err = p.member.Meta().Txn(p.t.Context(), nil, []meta.Op{roster.With(node).Op()})
	must(p.t, err)
}

func TestGrowsFromASingleNodeToFiveVoters(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	first := configs(t)[0]
	addr, files, dir := first.Nodes[0], first.Store.FS, first.Store.Dir
	first.Nodes, first.NodeID = nil, -1
	single, closer, err := meta.Open(dir, files, clock.Real())
	must(t, err)
	_, err = single.Txn(t.Context(), nil, []meta.Op{{Key: "k", Value: []byte("single")}})
	must(t, errors.Join(err, closer.Close(), WritePlace(files, dir, 7, cluster.Member{ID: 7, Peer: addr}, ""),
		store.WriteClusterFormat(files, dir)))
	dying := first
	dying.Store.FS = &dyingFS{FS: files, at: member}
	launch(t, dying).fails("died") // with all keys in etcd
	a := launch(t, first).joins()

	second := joiner(t, first, addr)
	dying = second
	dying.Store.FS = &dyingFS{FS: files, at: joining}
	launch(t, dying).fails("died") // with a place that it does not know of
	b := launch(t, second).joins()
	b.has("single")
	a.sees([]int32{7}, []int32{8})
	b.stop()
	a.set("without the learner")

	c := launch(t, joiner(t, first, addr)).joins()
	a.sees([]int32{7}, []int32{8, 9})
	second.Join, second.Peer = nil, ""
	b = launch(t, second).joins()
	c.sees([]int32{7, 8, 9}, nil)

	var together []Config
	for range 3 {
		together = append(together, joiner(t, first, b.member.Peer()))
	}
	launchAll(t, together[:2])
	a.sees([]int32{7, 8, 9, 10, 11}, nil)
	launch(t, together[2]).joins().sees([]int32{7, 8, 9, 10, 11}, []int32{12})
	a.stop()
	b.stop()
	c.set("without two voters")
}

func TestPlacesAreReplacedAndRemoved(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	all := configs(t)
	ps := launchAll(t, all)
	ps[0].set("1")
	ps[2].stop()
	if err := ps[0].member.CheckWithout(t.Context(), 2); !errors.Is(err, ErrMajority) {
		t.Fatalf("without node 2 while node 3 is down: %v", err)
	}
	must(t, ps[0].member.CheckWithout(t.Context(), 3))

	successor := joiner(t, all[0], all[0].Nodes[1])
	successor.NodeID = 3
	launch(t, successor).fails("sekali cluster replace 3")
	stranger := successor
	stranger.Secret = []byte(peer.NewSecret())
	launch(t, stranger).fails("wrong cluster secret")
	ps[0].mark(3, func(m *cluster.Member) { m.Vacant = true })
	ps[0].sees([]int32{1, 2}, nil, 3)
	launch(t, all[2]).fails("its place is kept for a successor")
	ps[2] = launch(t, successor).joins()
	ps[2].has("1")
	ps[0].sees([]int32{1, 2, 3}, nil)
	// The old node hears from its peers or from etcd, whichever is first. etcd's remedy must not let it back in.
	old := launch(t, all[2])
	if <-old.done; !errors.Is(old.err, etcdmeta.ErrReplaced) {
		old.fails("this node was replaced")
	}
	remove(t, all[2], "sekali.quorum")
	launch(t, all[2]).fails("this node was replaced: node 3 has another directory, at " + successor.Peer)

	ps = append(ps, launch(t, joiner(t, all[0], successor.Peer)).joins())
	ps[3].sees([]int32{1, 2, 3}, []int32{4})
	leader := max(ps[3].member.Meta().Leader(), 1)
	ps[3].mark(leader, func(m *cluster.Member) { m.Leaving = true })
	rest := slices.DeleteFunc([]int32{1, 2, 3, 4}, func(id int32) bool { return id == leader })
	ps[3].sees(rest, nil)
	removed := ps[leader-1]
	if <-removed.member.Meta().Failed(); !errors.Is(removed.member.Err(), peer.ErrRemoved) {
		t.Fatal(removed.member.Err())
	}
	removed.stop()
	launch(t, []Config{all[0], all[1], successor}[leader-1]).fails("was removed from the cluster")

	// An emptied founder finds the cluster by the list that it has now.
	emptied := all[rest[0]-1]
	ps[rest[0]-1].stop()
	remove(t, emptied, "")
	emptied.Nodes = []string{emptied.Nodes[0], emptied.Nodes[1], successor.Peer}
	launch(t, emptied).joins().has("1")
}

func TestAssign(t *testing.T) {
	roster := cluster.Founders([]string{"a:9192", "b:9192", "c:9192"}).
		With(cluster.Member{ID: 2, Peer: "b:9192", Vacant: true}).With(cluster.Member{ID: 4, Peer: "d:9192", Leaving: true})
	roster.Removed = []int32{5}
	for name, c := range map[string]struct {
		ask  request
		id   int32
		text string
	}{
		"a new address":            {request{Enroll: "x:9192"}, 6, ""},
		"an id of its choice":      {request{Enroll: "x:9192", Node: new(int32(40))}, 40, ""},
		"again":                    {request{Enroll: "c:9192"}, 3, ""},
		"a vacant address":         {request{Enroll: "b:9192"}, 2, ""},
		"a vacant id":              {request{Enroll: "x:9192", Node: new(int32(2))}, 2, ""},
		"an id in use":             {request{Enroll: "x:9192", Node: new(int32(3))}, 0, "cluster replace 3"},
		"another node's address":   {request{Enroll: "a:9192", Node: new(int32(3))}, 0, "address of node 1"},
		"no founder 0":             {request{Enroll: "x:9192", Node: new(int32(0))}, 0, "without a node 0"},
		"a removed id":             {request{Enroll: "x:9192", Node: new(int32(5))}, 0, "not used again"},
		"a leaving node's address": {request{Enroll: "d:9192"}, 0, "being removed"},
		"data of an unknown node":  {request{Enroll: "x:9192", Node: new(int32(9)), ClusterID: "c"}, 0, "a new one"},
		"etcd's port":              {request{Enroll: "a:9193"}, 0, "overlap"},
		"loopback":                 {request{Enroll: "127.0.0.1:9192"}, 0, "loopback"},
	} {
		node, _, err := assign(roster, c.ask)
		if c.text == "" && (err != nil || node.ID != c.id || node.Vacant || node.Peer != c.ask.Enroll) ||
			c.text != "" && (err == nil || !strings.Contains(err.Error(), c.text)) {
			t.Errorf("%s: %+v, %v", name, node, err)
		}
	}
}

// Each letter is a node: a voter or a learner, in capitals if it is up.
func TestNextMemberChange(t *testing.T) {
	for _, c := range []struct {
		nodes   string
		leaving int32
		do      changeKind
		node    int32
	}{
		{"VL", 0, idle, 0}, {"VLl", 0, idle, 0}, {"VLL", 0, promote, 2}, {"VVL", 0, promote, 3},
		{"VVVL", 0, idle, 0}, {"VVVLL", 0, promote, 4}, {"VVVVVLL", 0, idle, 0},
		{"VL", 1, promote, 2}, {"Vl", 1, idle, 0}, {"VV", 1, dismiss, 1}, {"Vl", 2, dismiss, 2},
		{"VVVL", 1, promote, 4}, {"vVVL", 1, dismiss, 1}, {"VVv", 1, idle, 0}, {"VVV-", 4, forget, 4},
		// H is a voter that is marked as healed.
		{"hVVL", 0, dismiss, 1}, {"HVVL", 0, idle, 0}, {"hVVl", 0, idle, 0}, {"hVVVV", 0, idle, 0}, {"vVVL", 0, idle, 0},
		{"hvVVVL", 0, dismiss, 1}, {"hvVL", 0, idle, 0}, {"-VVL", 0, promote, 4},
	} {
		roster := cluster.Founders(make([]string, len(c.nodes)))
		var members []etcdmeta.Member
		for i, letter := range strings.ToLower(c.nodes) {
			roster.Members[i].Healed = letter == 'h'
			if roster.Members[i].Leaving = int32(i+1) == c.leaving; letter != '-' {
				members = append(members, etcdmeta.Member{Node: int32(i + 1), Learner: letter == 'l'})
			}
		}
		got := nextMemberChange(roster, members, func(id int32) bool { return c.nodes[id-1] < 'a' })
		if got.do != c.do || got.member.Node != c.node {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}

func TestHealedVoterReturnsAsALearner(t *testing.T) {
	t.Parallel()
	all := configs(t)
	ps := launchAll(t, all)
	learner := launch(t, joiner(t, all[0], all[0].Nodes[0])).joins()
	ps[2].stop()
	learner.mark(3, func(m *cluster.Member) { m.Healed = true })
	learner.sees([]int32{1, 2, 4}, nil, 3)
	ps[1].sees([]int32{1, 2, 4}, nil, 3)
	ps[0].stop()
	learner.set("1")
	back := launch(t, all[2]).joins()
	back.has("1")
	back.sees([]int32{1, 2, 4}, []int32{3})
}
