package node

import (
	"fmt"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/status"
	"sekali/internal/node/damage"
)

// damageEvery is how often a single node brings its list of damaged records up to date. Each time, it visits all
// segments in memory.
const damageEvery = 5 * time.Second

// watchDamage keeps a single node's list of damaged records until Close. The list has a goroutine of its own, because
// one read of a bad sector can hold it up for many seconds.
//
// On a cluster the healer reports damage. A node that was converted still verifies the list that it had as a single
// node, so that the healer learns of those ranges, and is done with the list when they are gone.
func (n *Node) watchDamage() {
	list := damage.Open(damage.Config{Store: n.store, FS: n.cfg.Store.FS, Dir: n.cfg.Store.Dir, Log: n.log})
	if n.member == nil {
		n.Watchers.Add(list.Findings)
	}

	n.tickers.Go(func() {
		for running := true; n.member == nil || !list.Empty(); {
			list.Verify(n.closing)
			if n.lockLost() { // the directory may be another process's by now
				return
			}

			list.Save()
			if !running {
				return
			}
			running = clock.SleepUnless(n.clk, damageEvery, n.closing)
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
