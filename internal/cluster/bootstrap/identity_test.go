package bootstrap

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"sekali/internal/vfs"
	"sekali/store"
)

// holdData makes dir look as the store leaves it.
func holdData(t *testing.T, dir, cluster string, node int32) {
	t.Helper()
	must(t, store.WriteClusterFormat(vfs.OS(), dir))
	id := store.Identity{ClusterID: cluster, NodeID: node, DirectoryID: "directory"}
	must(t, store.WriteReplicas(vfs.OS(), dir, store.Replicas{Identity: id}))
}

func TestForeignDataWithoutARecordReplacesNobody(t *testing.T) {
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
		{"meta.properties aside", "ours", 3, "version=1\ncluster.id=ours\nnode.id=1\ndirectory.id=directory\n"},
		{"meta.properties aside", "ours", 3, "version=1\ncluster.id=ours\nnode.id=3\ndirectory.id=directorx\n"},
		{"meta.properties aside", "ours", 3, "version=1\ncluster.id=ours\nnode.id=3\n"},
		{"different clusters; start", "theirs", 3, ""},
		{"different clusters; start", "theirs", 3, "version=1\ncluster.id=theirs\nnode.id=3\ndirectory.id=directory\n"},
		{"meta.properties aside", "theirs", 3, "version=1\ncluster.id=ours\nnode.id=3\ndirectory.id=directory\n"},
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
