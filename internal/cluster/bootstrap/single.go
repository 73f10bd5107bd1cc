package bootstrap

import (
	"context"
	"crypto/rand"
	"fmt"
	"path"

	"sekali/internal/cluster"
	"sekali/internal/cluster/etcdmeta"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// Place is what a directory knows of its cluster.
type Place struct {
	Node       int32
	FirstID    int32  // of its cluster
	Peer       string // empty: the directory does not say which node it is
	SecretFile string
	// Importing is set from WritePlace until the first start has copied the single node's metadata into etcd.
	Importing bool
	Single    int32 // meanwhile, the id that it had
}

// ReadPlace reads the place of a directory that is a cluster node's.
func ReadPlace(files vfs.FS, dir string) (Place, error) {
	r, err := readRecord(files, dir)
	roster := r.planned().roster()
	return Place{r.Node, roster.FirstID(), roster.Member(r.Node).Peer, r.SecretFile, r.Phase == importing, r.Single}, err
}

// WritePlace prepares the directory of a single node, whose id is single, for its first start as a cluster of one. It
// has no effect until the directory is marked as a cluster node's.
func WritePlace(files vfs.FS, dir string, single int32, self cluster.Member, secretFile string) error {
	r := record{Phase: importing, Node: self.ID, Cluster: rand.Text(), Single: single, SecretFile: secretFile,
		Members: &cluster.Roster{Members: []cluster.Member{self}}}
	return r.write(files, dir)
}

// importSingle fills a new etcd member from the metadata files, which stay as they are until the phase has changed.
func (m *Member) importSingle(ctx context.Context, own record, etcd *etcdmeta.Store) error {
	c := m.cfg.Store
	if _, err := c.FS.Stat(path.Join(c.Dir, meta.LogName)); err != nil { // a missing one is not an empty one
		return fmt.Errorf("the single node's metadata: %w; put it back from a copy", err)
	}
	state, _, err := meta.Read(c.Dir, c.FS)
	if err != nil {
		return err
	}

	if err := etcd.Import(ctx, cluster.Adopt(state, own.Single, own.roster().Member(own.Node))); err != nil {
		return fmt.Errorf("copying %s into %s: %w", meta.LogName, store.QuorumDir, err)
	}
	m.log.Info("the single node's metadata is now the cluster's", "node", m.NodeID, "keys", state.Len())
	return m.becomeMember()
}
