package bootstrap

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sekali/internal/storage/store"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
	"sekali/meta"
)

// holdData makes dir look as the store leaves it.
func holdData(t *testing.T, dir, cluster string, node int32) {
	t.Helper()
	must(t, store.WriteClusterFormat(vfs.OS(), dir))
	id := store.Identity{ClusterID: cluster, NodeID: node, DirectoryID: "directory"}
	must(t, store.WriteReplicas(vfs.OS(), dir, store.Replicas{Identity: id}))
}

func TestForeignDataWithoutARecordReplacesNobody(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	all := configs(t)
	ps := launchAll(t, all)
	for _, c := range all {
		holdData(t, c.Store.Dir, "ours", c.NodeID)
	}
	ps[2].set("1")
	ps[2].stop()
	for _, c := range []struct {
		want, cluster string
		node          int32
		properties    string
	}{
		{"belongs to node 2", "ours", 2, ""},
		{"belongs to node 1", "ours", 1, "version=1\ncluster.id=ours\nnode.id=1\ndirectory.id=directory\n"},
		{"meta.properties contradicts", "ours", 1, "version=1\ncluster.id=ours\nnode.id=3\ndirectory.id=directory\n"},
		{"different clusters; start", "theirs", 3, ""},
		{"different clusters; start", "theirs", 3, "version=1\ncluster.id=theirs\nnode.id=3\ndirectory.id=directory\n"},
		{"different clusters; start", "theirs", 3, "version=1\ncluster.id=ours\nnode.id=3\ndirectory.id=directory\n"},
	} {
		cfg := all[2]
		cfg.Store.Dir = t.TempDir()
		holdData(t, cfg.Store.Dir, c.cluster, c.node)
		if c.properties != "" {
			must(t, os.WriteFile(filepath.Join(cfg.Store.Dir, store.PropertiesFile), []byte(c.properties), 0o600))
		}
		before := files(t, cfg.Store.Dir)
		launch(t, cfg).fails(c.want)
		if !maps.Equal(before, files(t, cfg.Store.Dir)) {
			t.Errorf("%s: the directory changed", c.want)
		}
	}
	right := launch(t, all[2]).joins()
	right.has("1")
	right.stop()
	remove(t, all[2], store.ClusterFile)
	launch(t, all[2]).joins().has("1")
}

// keptAside returns the one path that a name was set aside as, which a finding must name.
func (p *process) keptAside(name string) string {
	p.t.Helper()
	kept, err := filepath.Glob(filepath.Join(p.member.cfg.Store.Dir, name+".*-aside"))
	if must(p.t, err); len(kept) != 1 || !strings.Contains(fmt.Sprint(p.member.Findings()), kept[0]) {
		p.t.Fatalf("kept as %q; findings: %v", kept, p.member.Findings())
	}
	return kept[0]
}

func TestWrongFilesAreSetAside(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	all := configs(t)
	ps := launchAll(t, all)
	for _, c := range all {
		holdData(t, c.Store.Dir, "ours", c.NodeID)
	}
	ps[2].set("1")
	ps[2].stop()
	joining := all[2]
	joining.Nodes, joining.NodeID, joining.Join, joining.Peer = nil, -1, all[2].Nodes, all[2].Nodes[2]
	const otherDirectory = "version=1\ncluster.id=ours\nnode.id=3\ndirectory.id=other\n"
	write := func(name, text string) {
		must(t, os.WriteFile(filepath.Join(all[2].Store.Dir, name), []byte(text), 0o600))
	}
	for _, c := range []struct {
		Config
		name, text string
	}{
		{all[2], store.PropertiesFile, "version=1\ncluster.id=theirs\nnode.id=1\ndirectory.id=directory\n"},
		{all[2], store.PropertiesFile, otherDirectory},
		{all[2], store.PropertiesFile, "version=1\ncluster.id=ours\nnode.id=3\n"},
		{all[2], store.PropertiesFile, "\x00\x00"},
		{all[2], store.ClusterFile, `{"phase":"mem`},
		{joining, store.ClusterFile, ""},
	} {
		write(c.name, c.text)
		p := launch(t, c.Config).joins()
		p.has("1")
		kept := p.keptAside(c.name)
		if text, err := os.ReadFile(kept); err != nil || string(text) != c.text || p.member.NodeID != 3 {
			t.Fatalf("node %d has kept %q as %q: %v", p.member.NodeID, c.text, text, err)
		}
		p.stop()
		must(t, os.Remove(kept))
	}

	registration := meta.Op{Key: "node/3", Value: []byte(`{"directory":"other","incarnation":"a"}`)}
	_, err := ps[0].member.Meta().Txn(t.Context(), nil, []meta.Op{registration})
	must(t, err)
	write(store.PropertiesFile, otherDirectory)
	launch(t, all[2]).fails(store.ReplicasFile + " aside")
}
