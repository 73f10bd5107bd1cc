package bootstrap

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	report "sekali/internal/cluster/status"
	"sekali/internal/storage/store"
	"sekali/meta"
)

const besideAnother = "would serve beside another cluster"

// restored gives a node a new directory, as a restore and `cluster init` leave it.
func restored(t *testing.T, c Config) Config {
	c.Store.Dir = t.TempDir()
	files, dir := c.Store.FS, c.Store.Dir
	single, closer, err := meta.Open(dir, files, clock.Real())
	must(t, err)

	_, err = single.Txn(t.Context(), nil, []meta.Op{{Key: "k", Value: []byte("restored")}})
	must(t, errors.Join(err, closer.Close()))
	must(t, WritePlace(files, dir, 1, cluster.Member{ID: c.NodeID, Peer: c.Nodes[c.NodeID-1]}, ""))
	must(t, store.WriteClusterFormat(files, dir))
	return c
}

// yields returns when the process has ended for another cluster, during its start or after it.
func (p *process) yields() {
	p.t.Helper()
	if <-p.done; p.err == nil {
		select {
		case <-p.member.Meta().Failed():
			p.err = p.member.Err()
		case <-time.After(time.Minute):
		}
	}

	p.fails(besideAnother)
	p.stop()
}

func TestRestoredNodeDoesNotStartBesideTheOldCluster(t *testing.T) {
	t.Parallel()
	all := configs(t)
	old := launchAll(t, all)
	old[0].stop()

	all[0] = restored(t, all[0])
	launch(t, all[0]).fails(besideAnother)

	findings := old[1].member.Findings()
	namesIt := func(f report.Finding) bool { return strings.Contains(f.Text, "belongs to another cluster") }
	if !slices.ContainsFunc(findings, namesIt) {
		t.Errorf("the old cluster reports %v", findings)
	}

	// The error's advice.
	for i := 1; i < len(all); i++ {
		old[i].stop()
		all[i].Store.Dir = t.TempDir()
	}
	launchAll(t, all)[2].has("restored")
}

func TestRestoredNodeEndsWhenTheOldClusterReturns(t *testing.T) {
	t.Parallel()
	all := configs(t)
	for _, p := range launchAll(t, all) {
		p.stop()
	}

	launch(t, all[1]).waits("a majority of the nodes must be up")
	p := launch(t, restored(t, all[0])).joins() // one old node cannot serve
	launch(t, all[2])
	p.yields()
}

func TestRestoredNodeWithoutAListLearnsOfTheOldCluster(t *testing.T) {
	t.Parallel()
	all := configs(t)
	launchAll(t, all)[0].stop()

	alone := restored(t, all[0])
	alone.Nodes = nil
	launch(t, alone).yields()
	launch(t, alone).fails(besideAnother)
}

// rehearse starts a restored node of its own at the address of c.
func rehearse(t *testing.T, c Config) {
	c.Nodes, c.NodeID = c.Nodes[c.NodeID-1:], 1
	c = restored(t, c)
	c.Nodes = nil
	launch(t, c).joins()
}

func TestARehearsalStopsNoLargerCluster(t *testing.T) {
	t.Parallel()
	all := configs(t)
	first := launch(t, restored(t, all[0])).joins()
	launch(t, all[1]).joins()
	first.sees([]int32{1}, []int32{2})

	rehearse(t, all[2])
	must(t, first.member.checkRivals(t.Context()))
	must(t, first.member.Err())
}

func TestARehearsalMayUseTheAddressOfARemovedNode(t *testing.T) {
	t.Parallel()
	all := configs(t)
	all[0] = restored(t, all[0])
	first := launch(t, all[0]).joins()
	second := launch(t, all[1]).joins()
	first.sees([]int32{1}, []int32{2})

	first.mark(2, func(m *cluster.Member) { m.Leaving = true })
	first.sees([]int32{1}, nil)
	second.stop()

	rehearse(t, all[1])
	must(t, first.member.checkRivals(t.Context()))

	first.stop()
	all[2].Secret = []byte(peer.NewSecret())
	rehearse(t, all[2])
	launch(t, all[0]).joins()
}

func TestAClusterThatHasHadThreeNodesLooksForNoRival(t *testing.T) {
	listed := []string{"a:1", "b:1", "c:1", "d:1", "e:1"}
	shrunk := cluster.Founders(listed[:1])
	shrunk.Removed = []int32{2, 3}

	for _, roster := range []cluster.Roster{cluster.Founders(listed[:3]), shrunk} {
		own := record{Cluster: "grown", Members: &roster, Rival: listed}
		if got := own.expected(listed); len(got) > 0 {
			t.Errorf("%+v looks at %v", roster, got)
		}
	}
}
