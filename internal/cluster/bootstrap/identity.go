package bootstrap

import (
	"fmt"
	"path"

	"sekali/internal/cluster"
	report "sekali/internal/cluster/status"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// identities returns whose data the directory holds, by each of sekali.replicas and meta.properties that can be read.
// The ledger comes first, since only its checksum is required.
func (m *Member) identities() (ids []store.Identity) {
	c := m.cfg.Store
	if r, err := store.ReadReplicas(c.FS, c.Dir); err == nil {
		ids = append(ids, r.Identity)
	}
	if id, err := store.ReadIdentity(c.FS, c.Dir); err == nil && id.ClusterID != "" {
		ids = append(ids, id)
	}
	return ids
}

// clusterID is the cluster id of the directory's data; empty until the store has first been opened.
func (m *Member) clusterID() string {
	if ids := m.identities(); len(ids) > 0 {
		return ids[0].ClusterID
	}
	return ""
}

// checkData rejects another node's data, which the record does not show once it has been removed.
func (m *Member) checkData() error {
	switch ids := m.identities(); {
	case len(ids) == 0 || ids[0].NodeID == m.NodeID:
		return nil
	case ids[len(ids)-1].NodeID == m.NodeID:
		return fmt.Errorf("%w; that is by %s, which %s contradicts",
			otherNodeError(m.cfg.Store.Dir, ids[0].NodeID, m.NodeID), store.ReplicasFile, store.PropertiesFile)
	default:
		return otherNodeError(m.cfg.Store.Dir, ids[0].NodeID, m.NodeID)
	}
}

// settleProperties sets a meta.properties aside that is damaged or contradicts the ledger, from which the store then
// writes a new one. It needs the metadata, because the ledger may be the file that is out of place, and under a wrong
// directory id the node would give up every copy, even the last.
func (m *Member) settleProperties() error {
	c := m.cfg.Store
	text, err := vfs.ReadFile(c.FS, path.Join(c.Dir, store.PropertiesFile))
	ledger, ledgerErr := store.ReadReplicas(c.FS, c.Dir)
	if err != nil || ledgerErr != nil {
		return nil // the store copes, or says why not
	}

	id, err := store.DecodeIdentity(text)
	switch self := cluster.NewView(m.Meta().Cached()).Node(m.NodeID); {
	case err != nil:
		return m.setAside(store.PropertiesFile, "was damaged")
	case id == ledger.Identity:
		return nil
	case self != nil && self.Directory == id.DirectoryID && self.Directory != ledger.DirectoryID:
		return fmt.Errorf("%s is of the directory %s, but %s and the cluster name %s; put the right file back, or "+
			"move %[1]s aside and start the node again, which writes it anew",
			path.Join(c.Dir, store.ReplicasFile), ledger.DirectoryID, store.PropertiesFile, id.DirectoryID)
	}
	return m.setAside(store.PropertiesFile, "contradicted "+store.ReplicasFile)
}

// setAside makes way for a new version of a file of the data directory. Only Start may call it.
func (m *Member) setAside(name, why string) error {
	c := m.cfg.Store
	aside := m.asideName(path.Join(c.Dir, name))
	if err := c.FS.Rename(path.Join(c.Dir, name), aside); err != nil {
		return err
	}

	text := fmt.Sprintf("%s %s, and is written anew", name, why)
	m.log.Warn(text, "kept", aside)
	m.rewritten = append(m.rewritten, report.Finding{Kind: report.KindMetadataRebuilt, Resolved: true, Text: text,
		Help: "check the disk; the old file is " + aside})
	return c.FS.SyncDir(c.Dir)
}

func (m *Member) asideName(name string) string {
	return fmt.Sprintf("%s.%d-aside", name, m.clock.Wall())
}

func otherNodeError(dir string, owner, node int32) error {
	return fmt.Errorf("%s belongs to node %d, but this is node %d; start each node with its own directory, "+
		"or with a new one", dir, owner, node)
}
