package node

import (
	"fmt"

	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tiering"
	"sekali/internal/tier/whole"
)

// Tier is the node's tiered storage, or nil if that is off.
func (n *Node) Tier() *tiering.Service { return n.tier }

// Whole returns the partition of a log as clients see it, tiered or not.
func (n *Node) Whole(l *plog.Log) whole.Log { return whole.Log{Local: l, Tiers: n.tier} }

// admitTiered is store.Config.AdmitTiered.
func (n *Node) admitTiered() error {
	if err := n.cfg.Tier().Off(n.Clustered()); err != nil || !n.Clustered() {
		return err
	}
	if level := n.View().Level(); level < cluster.LevelTiering {
		return fmt.Errorf("the cluster's feature level is %d, and tiering needs %d: upgrade every node, and see "+
			"sekali cluster status", level, cluster.LevelTiering)
	}
	return nil
}

// openTier comes before anything is served. Without tiered storage it fails if a topic has records in a bucket.
func (n *Node) openTier() (err error) {
	if n.settling {
		return nil
	}

	set := n.cfg.Tier()
	off := set.Off(n.Clustered())
	if off == nil {
		n.tier, err = tiering.Open(tiering.Config{Settings: n.cfg.Tier, Store: n.store, Meta: n.cfg.Meta, View: n.View,
			FS: n.cfg.Store.FS, Clock: n.clk, Log: n.log, Image: n.localImage, Deleting: n.NoRecords().Deleting,
			ScrubEvery: n.cfg.Store.Scrub.WithDefaults().Every})
		if err == nil {
			n.Watchers.Add(n.tier.Findings)
		}
		return err
	}

	if topic := tiering.InBucket(n.store); topic != "" {
		return fmt.Errorf("topic %s has records in a bucket, but %w", topic, off)
	}

	store.TierMeta{Store: n.store}.Unattended()
	if set.Enabled || set.URL != "" {
		n.log.Warn("no topic can be tiered", "reason", off)
	}
	return nil
}
