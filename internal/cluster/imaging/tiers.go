package imaging

import (
	"slices"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/feature"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier/stored"
	"sekali/meta"
)

// Turning tiering off gives up the bucket but keeps what is on the disks. An image may therefore rely on the bucket
// only if its topic is tiered in the metadata of the backup, which the leader does not see.

// checkTiered rejects images during which the settings of a tiered topic have changed.
func (m *Image) checkTiered(before *cluster.View) error {
	catalog := store.TierMeta{Store: m.s.c.Store}
	for t := range before.Topics() {
		if !m.tiered[t.Name] {
			continue
		}
		known, old := catalog.Topic(before.State(), t.ID)
		if _, now := catalog.Topic(m.view.State(), t.ID); known == nil || !slices.Equal(old, now) {
			return errChanged
		}
	}

	if stored.InUse(m.view.State()) { // a node lists the feature only at its next tick
		m.features = append(m.features, feature.Tiering)
	}
	return nil
}

// Metadata returns the cluster's metadata as of the image.
func (m *Image) Metadata() *meta.State { return m.view.State() }

// shorten leaves out of the images of these partitions what the bucket has.
func (n *session) shorten(targets []peer.Target, omitWindows bool) {
	tiered := map[cluster.TP]bool{}
	for _, t := range targets {
		tiered[t.TP] = true
	}

	for _, l := range n.logs {
		switch {
		case !tiered[l.tp]:
		case omitWindows:
			plog.Tiered(l.Log).OmitWindow(l.image)
		default:
			plog.Tiered(l.Log).Shorten(l.image)
		}
	}
}
