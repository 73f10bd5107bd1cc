package imaging

import (
	"slices"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/meta"
	"sekali/plog"
	"sekali/store"
)

// Turning tiering off gives up the bucket but keeps what is on the disks. An image may therefore rely on the bucket
// only if its topic is tiered in the metadata of the backup, which the leader does not see.

// tieredTopics names the topics that are tiered in a view.
func tieredTopics(v *cluster.View) (map[string]bool, error) {
	topics, _, err := store.ReadCatalog(v.State())
	tiered := map[string]bool{}
	for _, t := range topics {
		if c, err := store.ParseTopic(t.Set, store.TopicConfig{}); err == nil && c.Tier.On {
			tiered[t.Name] = true
		}
	}
	return tiered, err
}

// checkTiered rejects images during which the settings of a tiered topic have changed.
func (m *Image) checkTiered(before *cluster.View) error {
	for name := range m.tiered {
		if !slices.Equal(store.TopicConds(before.State(), name), store.TopicConds(m.view.State(), name)) {
			return errChanged
		}
	}
	return nil
}

// Metadata returns the cluster's metadata as of the image.
func (m *Image) Metadata() *meta.State { return m.view.State() }

// shorten leaves out of the images of these partitions what the bucket has.
func (n *session) shorten(targets []peer.Target) {
	tiered := map[cluster.TP]bool{}
	for _, t := range targets {
		tiered[t.TP] = true
	}
	for _, l := range n.logs {
		if tiered[l.tp] {
			plog.Tiered(l.Log).Shorten(l.image)
		}
	}
}
