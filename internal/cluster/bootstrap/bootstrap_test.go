package bootstrap

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sekali/internal/cluster/peer"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
)

// On a busy machine a running peer must not pass for a silent one.
func init() { restartTimeout = callTimeout }

func TestFoundedOnlyWhenAllAreUp(t *testing.T) {
	t.Parallel()
	all := configs(t)
	a, b := launch(t, all[0]), launch(t, all[1])
	a.waits("all its nodes are up; node 3")
	b.waits("all its nodes are up; node 3").stop()
	if !errors.Is(b.err, context.Canceled) || len(files(t, all[1].Store.Dir)) != 0 {
		t.Fatalf("a node that only waited: %v, files %v", b.err, files(t, all[1].Store.Dir))
	}
	ps := append(launchAll(t, all[1:]), a.joins())
	a.set("1")
	for _, p := range ps {
		p.stop()
	}
	launchAll(t, all[1:])[0].has("1")
}

// dyingFS fails the write of one phase: before it is stored, or just after.
type dyingFS struct {
	vfs.FS
	at     phase
	stored bool
}

func (f *dyingFS) Rename(from, to string) error {
	text, err := os.ReadFile(from)
	if err != nil || !bytes.Contains(text, []byte(`"`+f.at+`"`)) {
		return f.FS.Rename(from, to)
	}
	if f.stored {
		err = f.FS.Rename(from, to)
	}
	return errors.Join(err, errors.New("died"))
}

func TestFoundingSurvivesDeathAtEveryStep(t *testing.T) {
	slow.Sweep(t)
	t.Parallel()
	for name, c := range map[string]struct {
		at     phase
		stored bool
		dying  []int
	}{
		"a node with its nonce":                 {ready, true, []int{2}},
		"node 1 before it names the founders":   {founding, false, []int{0}},
		"node 1 when it has named the founders": {founding, true, []int{0}},
		"the others before they hear of it":     {founding, false, []int{1, 2}},
		"the others with etcd's first files":    {member, false, []int{1, 2}},
		"the others before their first vote":    {member, true, []int{1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := configs(t)
			var ps []*process
			for i, cfg := range all {
				if slices.Contains(c.dying, i) {
					cfg.Store.FS = &dyingFS{FS: cfg.Store.FS, at: c.at, stored: c.stored}
				}
				ps = append(ps, launch(t, cfg))
			}
			for _, i := range c.dying {
				ps[i].fails("died")
			}
			for _, p := range ps {
				p.stop()
			}
			ps = launchAll(t, all)
			ps[0].set("1")
			ps[1].has("1")
			ps[2].has("1")
		})
	}
}

func TestEmptiedNodeReturns(t *testing.T) {
	t.Parallel()
	all := configs(t)
	ps := launchAll(t, all)
	for i, lost := range []string{"", store.QuorumDir, store.ClusterFile} {
		ps[i].set(lost + "!")
		ps[i].stop()
		remove(t, all[i], lost)
		if i == 0 { // it dies once more, with a member that has already voted
			dying := all[i]
			dying.Store.FS = &dyingFS{FS: dying.Store.FS, at: member}
			launch(t, dying).fails("died")
		}
		ps[i] = launch(t, all[i]).joins()
		ps[i].has(lost + "!")
	}
	for _, p := range ps {
		p.stop()
	}
	ps = launchAll(t, all[:2])
	ps[0].has(store.ClusterFile + "!")
	if voters := ps[0].member.Meta().Health().Voters; !slices.Equal(voters, []int32{1, 2, 3}) {
		t.Fatalf("voters %v", voters)
	}
}

func TestEmptiedMajorityFoundsNoSecondCluster(t *testing.T) {
	t.Parallel()
	all := configs(t)
	for i, p := range launchAll(t, all)[:2] {
		p.stop()
		remove(t, all[i], "")
	}
	a, b := launch(t, all[0]), launch(t, all[1])
	a.waits("the cluster exists")
	b.waits("the cluster exists")
	if left := files(t, all[0].Store.Dir); len(left) != 0 {
		t.Fatalf("the emptied node wrote %v", left)
	}
}

func TestNodeOutOfPlaceChangesNothing(t *testing.T) {
	t.Parallel()
	all := configs(t)
	foreign := slices.Clone(all)
	for i := range foreign {
		foreign[i].Store.Dir = t.TempDir()
	}
	for _, p := range launchAll(t, foreign) {
		p.stop()
	}
	ps := launchAll(t, all)
	ps[2].set("1")
	ps[2].stop()
	single, damaged := t.TempDir(), t.TempDir()
	must(t, os.WriteFile(filepath.Join(single, "sekali.meta"), []byte("records"), 0o600))
	must(t, os.WriteFile(filepath.Join(damaged, store.ClusterFile), []byte(`{"phase":"mem`), 0o600))
	swapped := []string{all[0].Nodes[1], all[0].Nodes[0], all[0].Nodes[2]}
	for _, c := range []struct {
		want   string
		change func(*Config)
	}{
		{"wrong cluster secret", func(c *Config) { c.Secret = []byte(peer.NewSecret()) }},
		{"no cluster secret was given", func(c *Config) { c.Secret, c.Store.Dir = nil, t.TempDir() }},
		{"at least 16", func(c *Config) { c.Secret = []byte("short") }},
		{"needs a secret", func(c *Config) { c.Secret, c.Nodes = nil, []string{"a:1", "b:1", "c:1"} }},
		{"belongs to a cluster of", func(c *Config) { c.Nodes = swapped }},
		{"different cluster lists", func(c *Config) { c.Nodes, c.Store.Dir = swapped, t.TempDir() }},
		{"belongs to node 3", func(c *Config) { c.NodeID = 2 }},
		{"if node 2 runs already", func(c *Config) { c.NodeID, c.Store.Dir = 2, t.TempDir() }},
		{"1 to 3", func(c *Config) { c.NodeID = 4 }},
		{"several of the nodes", func(c *Config) { c.NodeID, c.Store.Dir = -1, t.TempDir() }},
		{"different clusters", func(c *Config) { c.Store.Dir = foreign[2].Store.Dir }},
		{"single node", func(c *Config) { c.Store.Dir = single }},
		{"is damaged", func(c *Config) { c.Store.Dir, c.Nodes = damaged, nil }},
		{"durability=written", func(c *Config) { c.Store.Written = true }},
		{"five times", func(c *Config) { c.Election = c.Heartbeat }},
	} {
		cfg := all[2]
		c.change(&cfg)
		before := files(t, cfg.Store.Dir)
		p := launch(t, cfg)
		p.fails(c.want)
		if !maps.Equal(before, files(t, cfg.Store.Dir)) {
			t.Errorf("%s: the directory changed", c.want)
		}
		if len(cfg.Secret) > 0 && strings.Contains(p.err.Error()+p.log.String(), string(cfg.Secret)) {
			t.Errorf("%s: the secret is shown", c.want)
		}
	}
	all[2].NodeID = -1 // the directory knows
	launch(t, all[2]).joins().has("1")
}

func TestSecondProcessWithAnIDReplacesNobody(t *testing.T) {
	t.Parallel()
	all := configs(t)
	ps := launchAll(t, all)
	keys, err := peer.Derive(all[2].Secret)
	must(t, err)
	elsewhere, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	second := &Member{NodeID: 3, instance: "second"}
	second.use(record{Node: 3, Nodes: all[2].Nodes})
	second.Net, err = peer.Open(peer.Config{NodeID: 3, Nodes: all[2].Nodes, Keys: keys, Listener: elsewhere})
	must(t, err)
	defer func() { must(t, second.Net.Close()) }()

	_, err = decide(*second.record.Load(), second.instance, second.survey(t.Context(), callTimeout))
	if err == nil || !strings.Contains(err.Error(), "used twice") {
		t.Errorf("deciding as a second node 3: %v", err)
	}
	ask := request{Instance: second.instance, Member: 7, Cluster: ps[0].member.record.Load().Cluster}
	if second.call(t.Context(), 1, ask, callTimeout).Replaced {
		t.Error("the running node's member was replaced")
	}
	ps[2].set("1")
}

func TestQuorumDirectoryMayBeALink(t *testing.T) {
	t.Parallel()
	all, device := configs(t), t.TempDir()
	must(t, os.WriteFile(filepath.Join(device, "foreign"), []byte("kept"), 0o600))
	must(t, os.Symlink(device, quorumDir(all[0].Store.Dir)))
	launchAll(t, all)[0].stop()
	remove(t, all[0], store.ClusterFile)
	launch(t, all[0]).joins()
	for _, name := range []string{"foreign", "member/snap/db"} {
		_, err := os.Stat(filepath.Join(device, name))
		must(t, err)
	}
}

func TestNodeReturnsAfterAStartWithoutItsVolume(t *testing.T) {
	t.Parallel()
	all := configs(t)
	launchAll(t, all)[2].stop()
	unmounted := all[2]
	unmounted.Store.Dir = t.TempDir()
	p := launch(t, unmounted).joins()
	p.set("1")
	p.stop()
	p = launch(t, all[2]).joins()
	p.has("1")
	p.keptAside(store.QuorumDir + "/member")
	p.sees([]int32{1, 2, 3}, nil)
}
