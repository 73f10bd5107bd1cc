package bootstrap

import (
	"fmt"

	"sekali/store"
)

// identities returns whose data the directory holds, by each of meta.properties and sekali.replicas that can be read.
// The store reports the other.
func (m *Member) identities() (ids []store.Identity) {
	c := m.cfg.Store
	if id, err := store.ReadIdentity(c.FS, c.Dir); err == nil && id.ClusterID != "" {
		ids = append(ids, id)
	}
	if r, err := store.ReadReplicas(c.FS, c.Dir); err == nil {
		ids = append(ids, r.Identity)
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
	ids := m.identities()
	for _, id := range ids {
		if id.NodeID != m.NodeID {
			return otherNodeError(m.cfg.Store.Dir, id.NodeID, m.NodeID)
		}
		if id.ClusterID != ids[0].ClusterID {
			return fmt.Errorf("%s and %s in %s belong to different clusters; move aside the file that is out of place",
				store.PropertiesFile, store.ReplicasFile, m.cfg.Store.Dir)
		}
	}
	return nil
}

func otherNodeError(dir string, owner, node int32) error {
	return fmt.Errorf("%s belongs to node %d, but this is node %d; start each node with its own directory, "+
		"or with a new one", dir, owner, node)
}
