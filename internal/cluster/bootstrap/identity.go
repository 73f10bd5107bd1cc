package bootstrap

import (
	"fmt"
	"path"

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

// checkData rejects another node's data, which the record does not show once it has been removed. It also holds
// meta.properties, whose checksum is optional, against sekali.replicas: under another directory id the node gives up
// every copy, even the last.
func (m *Member) checkData() error {
	c := m.cfg.Store
	id, err := store.ReadIdentity(c.FS, c.Dir)
	ledger, ledgerErr := store.ReadReplicas(c.FS, c.Dir)
	if err == nil && ledgerErr == nil && id != ledger.Identity {
		return fmt.Errorf("%s is damaged or out of place: it has %+v, but %s has %+v; move %[1]s aside and start the node "+
			"again, which writes it anew", path.Join(c.Dir, store.PropertiesFile), id, store.ReplicasFile, ledger.Identity)
	}
	if ids := m.identities(); len(ids) > 0 && ids[0].NodeID != m.NodeID {
		return otherNodeError(c.Dir, ids[0].NodeID, m.NodeID)
	}
	return nil
}

func otherNodeError(dir string, owner, node int32) error {
	return fmt.Errorf("%s belongs to node %d, but this is node %d; start each node with its own directory, "+
		"or with a new one", dir, owner, node)
}
