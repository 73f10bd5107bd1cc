package node

import (
	"fmt"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/status"
	"sekali/internal/node/damage"
	"sekali/internal/vfs"
)

// damageEvery is how often a single node brings its list of damaged records up to date. Each time, it visits all
// segments in memory.
const damageEvery = 5 * time.Second

// watchDamage keeps a single node's list of damaged records until Close. On a cluster the healer reports them. The list
// has a goroutine of its own, because one read of a bad sector can hold it up for many seconds.
func (n *Node) watchDamage() {
	if n.cfg.Cluster != nil {
		return
	}

	list := damage.Open(damage.Config{Store: n.store, FS: n.cfg.Store.FS, Dir: n.cfg.Store.Dir, Log: n.log})
	n.Watchers.Add(list.Findings)

	n.tickers.Go(func() {
		for running := true; ; running = clock.SleepUnless(n.clk, damageEvery, n.closing) {
			list.Verify(n.closing)
			if vfs.Lost(n.lock) { // the directory may be another process's by now
				return
			}

			list.Save()
			if !running {
				return
			}
		}
	})
}

// metadataFailed reports the failure after which the metadata of a single node accepts no changes.
func (n *Node) metadataFailed(err error) {
	n.log.Error("topics and settings cannot change; check the disk, then restart", "err", err)

	f := status.Finding{Kind: status.KindMetadataFailed, Text: fmt.Sprintf("topics and settings cannot change (%v)", err),
		Help: "check the disk, then restart the node"}
	n.Watchers.Add(func() []status.Finding { return []status.Finding{f} })
}
