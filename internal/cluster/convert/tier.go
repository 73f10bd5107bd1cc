package convert

import (
	"sekali/internal/storage/store"
	"sekali/internal/tier/stored"
	"sekali/meta"
)

// NeedsBucket reports whether a single node's directory has records in a bucket. It is false for one that cannot be
// read, which Init refuses with the reason.
func NeedsBucket(c store.Config) bool {
	if already, err := isClusterNode(c); already || err != nil {
		return false
	}
	state, _, err := meta.Read(c.Dir, c.FS)
	if err != nil {
		return false
	}

	tiers, err := stored.Partitions(state)
	for _, t := range tiers {
		if t.Holds() {
			return true
		}
	}
	return err != nil && stored.InUse(state) // a catalog or key that cannot be decoded may hide records
}
