package bootstrap

import (
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/metacheck"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/porttest"
	"sekali/internal/testkit/slow"
)

// moved is a node's configuration once a plan has been written to its directory.
func moved(t *testing.T, c Config, plan Plan) Config {
	t.Helper()
	must(t, store.WriteClusterFormat(c.Store.FS, c.Store.Dir))
	place, err := WritePlan(c.Store, plan)
	must(t, err)
	c.Nodes, c.Peer = nil, place.Peer
	return c
}

func copied(t *testing.T, c Config) Config {
	from := os.DirFS(c.Store.Dir)
	c.Store.Dir = t.TempDir()
	must(t, os.CopyFS(c.Store.Dir, from))
	return c
}

// stores returns when both the stored roster and etcd's list of members have the addresses of a plan.
func (p *process) stores(plan Plan) {
	p.t.Helper()
	for began := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		state, _ := p.member.Meta().Cached()
		roster, _ := cluster.ReadRoster(state, nil)
		left := maps.Clone(plan)
		for _, e := range p.member.Meta().Members() {
			if addr := plan[e.Node]; addr == roster.Member(e.Node).Peer && etcdAddr(addr) == e.Addr {
				delete(left, e.Node)
			}
		}
		if len(left) == 0 {
			return
		}
		if time.Since(began) > time.Minute {
			p.t.Fatalf("node %d has not stored %v\n%s", p.member.NodeID, left, p.log.String())
		}
	}
}

func TestAllNodesMoveAtOnce(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	all := configs(t)
	ps := launchAll(t, all)
	ps[0].set("1")
	to := porttest.Peers(t, 3)
	for _, plan := range []Plan{{1: to[0], 2: to[1], 3: to[2]}, {1: to[1], 2: to[2], 3: to[0]}} {
		stopAll(ps)
		for i := range all {
			all[i] = moved(t, all[i], plan)
		}
		ps = []*process{launch(t, all[0]), launch(t, all[1])}
		for _, p := range ps {
			if p.waits("a move needs every node: node 3"); strings.Contains(p.log.String(), "has a new address") {
				t.Fatalf("two of three have moved:\n%s", p.log.String())
			}
		}
		ps = append(ps, launch(t, all[2]))
		for _, p := range ps {
			p.joins().has("1")
			if p.stores(plan); len(p.member.Findings()) > 0 {
				t.Fatal(p.member.Findings())
			}
		}
	}
	// A new member replays the former addresses, and takes one of them.
	added := joiner(t, all[0], to[0])
	added.Peer = ps[0].member.record.Load().Nodes[1]
	launch(t, added).joins().has("1")
	stopAll(ps)
	for _, c := range all {
		files, err := metacheck.Read(quorumDir(c.Store.Dir))
		if must(t, err); files.Keys[metacheck.KeyPrefix+cluster.MovedKey] == nil {
			t.Error("the key that a detach drops is not the one that a move puts")
		}
	}
}

func TestCopyNeverMovesBesideItsOriginal(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	all, to := configs(t), porttest.Peers(t, 3)
	stopAll(launchAll(t, all))
	var copies []Config
	for _, c := range all {
		copies = append(copies, moved(t, copied(t, c), Plan{1: to[0], 2: to[1], 3: to[2]}))
	}
	ps := launchAll(t, all)
	for _, c := range copies {
		launch(t, c).fails("still runs at")
	}
	plan := Plan{3: to[2]}
	launch(t, moved(t, copies[2], plan)).fails("node 3 still runs at")
	if ps[2].set("1"); hasMoved(ps[0].member.Roster()) || hasMoved(ps[1].member.Roster()) {
		t.Fatal("a copy has changed an address")
	}

	ps[2].stop()
	third := moved(t, copied(t, all[2]), plan)
	ps[2] = launch(t, third).joins()
	ps[2].has("1")
	launch(t, all[2]).fails("node 3 has moved to " + to[2])
	// This copy knows only the first address, so it takes the other nodes to find the process.
	launch(t, moved(t, copies[2], Plan{3: to[1]})).fails("node 3 still runs at " + to[2])
	ps[2].stop()
	launch(t, all[2]).fails("node 3 has moved to " + to[2])

	ps[0].mark(3, func(m *cluster.Member) { m.Vacant = true })
	ps[0].sees([]int32{1, 2}, nil, 3)
	successor := joiner(t, all[0], all[0].Nodes[0])
	successor.NodeID = 3
	launch(t, successor).joins().stop()
	launch(t, moved(t, third, Plan{3: to[1]})).fails("this node was replaced")
}

// The leader has to send its database, which has the former addresses of the members.
func TestNodeThatIsFarBehindMovesWithTheOthers(t *testing.T) {
	if os.Getenv("SEKALI_SIZE") != "full" {
		t.Skip("needs SEKALI_SIZE=full")
	}
	t.Parallel()
	all, to := configs(t), porttest.Peers(t, 4)
	ps := launchAll(t, all)
	ps[2].stop()
	all = append(all, joiner(t, all[0], all[0].Nodes[0]))
	ps = append(ps, launch(t, all[3]).joins())
	for range 1500 {
		ps[0].set("1")
	}
	ps[0].set("2")
	stopAll(ps)
	plan := Plan{1: to[0], 2: to[1], 3: to[2]}
	all[2] = moved(t, all[2], plan) // it has never heard of node 4
	plan[4] = to[3]
	for _, i := range []int{0, 1, 3} {
		all[i] = moved(t, all[i], plan)
	}
	for _, p := range launchAll(t, all) {
		p.has("2")
		p.stores(plan)
	}
}

func TestOnlyNodeMoves(t *testing.T) {
	t.Parallel()
	only := configs(t)[0]
	plan := Plan{1: only.Nodes[1]}
	only.Nodes = only.Nodes[:1]
	launch(t, only).joins().stop()
	launch(t, moved(t, only, plan)).joins().stores(plan)
}

// The process ends after one of the two other nodes has stored its claim.
func TestInterruptedMoveIsFinishedOrRedirected(t *testing.T) {
	t.Parallel()
	all, to := configs(t), porttest.Peers(t, 2)
	ps := launchAll(t, all)
	ps[2].stop()
	must(t, ps[0].member.grant(claim{Node: 3, Peer: to[0], Moves: 1}))
	if ps[0].member.grant(claim{Node: 3, Peer: to[1], Moves: 1}) == nil {
		t.Fatal("two addresses were granted with one count")
	}
	ps[2] = launch(t, moved(t, all[2], Plan{3: to[1]})).joins()
	ps[1].stores(Plan{3: to[1]})

	// The others cannot find a node that is cut off. It stops when it hears from them again.
	for _, p := range ps[:2] {
		must(t, p.member.grant(claim{Node: 3, Peer: to[0], Moves: 3}))
	}
	if <-ps[2].member.Meta().Failed(); !strings.Contains(ps[2].member.Err().Error(), "has moved to "+to[0]) {
		t.Fatal(ps[2].member.Err())
	}
	ps[0].set("without it")
}

func TestNodeThatStaysWaitsWhileTheOthersSwap(t *testing.T) {
	own := record{Phase: member, Cluster: "c", Node: 1, Nodes: []string{"a:1", "b:1", "c:1"}}
	second, third := own, own
	second.Node, third.Node = 2, 3
	s, err := decide(own, "", []reply{
		{2, status{record: third}, peer.ErrNodeID}, {3, status{record: second}, peer.ErrNodeID},
	})
	if err != nil || !strings.Contains(s.why, "node 2 (b:1) has left its address to node 3") {
		t.Errorf("%q, %v", s.why, err)
	}
}

func TestPlansAreChecked(t *testing.T) {
	r := record{Phase: member, Cluster: "c", Node: 2, Nodes: []string{"a:9192", "b:9192", "c:9192"}}
	for list, want := range map[string]string{
		"x, Y:7,[fd00::1],": "1=x:9192,2=y:7,3=[fd00::1]:9192", " 2 = x": "2=x:9192", "2=a,1=b": "1=b:9192,2=a:9192",
		"x": "node 2, which is not listed", "2=x,y": "write ID=HOST", "-1=x": "write ID=HOST", "2=x,2=y": "listed twice",
		"0=x,2=y": "knows no node 0", "0@x,2@y": "must count up",
		"2=x,4=y": "knows no node 4", "2=a": "would both be at", "2=a:9193": "overlap", "2=localhost": "loopback",
		"2=0.0.0.0": "other nodes reach", "": "write HOST", strings.Repeat("x,", 33): "at most 32",
	} {
		var err error
		if r.Move, err = ParsePlan(list, 1); err == nil {
			err = r.checkPlan("data")
		}
		if err == nil && r.Move.String() != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, %v; want %s", list, r.Move, err, want)
		}
	}
}

func TestPlanKeepsItsIDsInAClusterFromZero(t *testing.T) {
	if plan, err := ParsePlan("1@x:9093,2@y:9093", 0); err != nil || plan.String() != "1=x:9093,2=y:9093" {
		t.Fatal(plan, err)
	}
}

func FuzzParsePlan(f *testing.F) {
	for _, seed := range []string{"a,b,c", "::1%a]b", "3=[fe80::1%eth0]:7, 1=A"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, list string) {
		if plan, err := ParsePlan(list, 1); err == nil {
			if again, err := ParsePlan(plan.String(), 1); err != nil || !maps.Equal(plan, again) {
				t.Fatalf("%v is read back as %v, %v", plan, again, err)
			}
		}
	})
}
