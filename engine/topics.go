package engine

import (
	"maps"
	"slices"

	"sekali/group"
	"sekali/plog"
	"sekali/store"
)

// topics shows the catalog to the groups (group.Topics).
type topics struct{ st *store.Store }

var _ group.Topics = topics{}

// Lookup implements group.Topics.
func (t topics) Lookup(name string) (id [16]byte, partitions int32, ok bool) {
	found := t.st.Catalog().ByName[name]
	if found == nil {
		return id, 0, false
	}
	return found.ID, int32(len(found.Partitions)), true
}

// Names implements group.Topics.
func (t topics) Names() []string { return slices.Collect(maps.Keys(t.st.Catalog().ByName)) }

// Watch implements group.Topics.
func (t topics) Watch(fn func(changed []string)) { t.st.Watch(fn) }

// LogStart returns the first offset of this node's replica, which is never above the leader's, or 0 if it has none.
func (t topics) LogStart(topic string, partition int32) int64 {
	if found := t.st.Catalog().ByName[topic]; found != nil {
		if l, err := found.Partition(partition); err == nil {
			return plog.Tiered(l).LogStart()
		}
	}
	return 0
}
