package node

import (
	"fmt"
	"os"
	"path"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/store"
)

// probeFile is removed as soon as it is open. If a crash leaves it, every release takes it for one of the cluster's
// files.
const probeFile = store.ClusterFile + ".probe"

// probeFlush writes and flushes one byte, for the agent to time (cluster.Config.Flush). It ignores errors: a full or
// failing disk is not slow, and has its own rules.
func probeFlush(c store.Config, clk clock.Clock) {
	clock.BeforeRound(clk)

	name := path.Join(c.Dir, probeFile)
	f, err := c.FS.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return
	}

	_ = c.FS.Remove(name)
	if _, err := f.WriteAt([]byte{1}, 0); err == nil {
		_ = f.Datasync()
	}
	_ = f.Close()
}

// Hung reports whether a cluster node's disk hangs, so that it sends its clients to the other nodes.
func (n *Node) Hung() bool { return n.member.agent.Hung() }

// watchingDisk runs a step of the housekeeping, and has a cluster's disks timed if it takes long. The housekeeping
// locks every log, so it meets a write that hangs even where no other node waits for that write.
func (n *Node) watchingDisk(step func()) {
	if n.member != nil {
		defer n.clk.AfterFunc(TickEvery, n.member.agent.SuspectDisks).Stop()
	}
	step()
}

// demotionFindings says why this node is demoted.
func (n *Node) demotionFindings() []status.Finding {
	if n.Hung() { // the view may be stuck without the mark
		return []status.Finding{{Kind: status.KindHungDisk,
			Text: "writes to the disk of " + n.cfg.Store.Dir + " hang, so this node sends its clients to the other nodes",
			Help: "thaw the file system, or check the device; the node returns by itself once writes complete"}}
	}

	why := n.View().Demotion(n.member.NodeID)
	f := status.Finding{}
	switch why {
	case cluster.SlowDisk:
		f.Kind = status.KindSlowDisk
		f.Text = "the disk of " + n.cfg.Store.Dir + " has been much slower to flush than those of the other nodes"
		f.Help = "check or replace the disk; the node leads again once its flushes stay below sekali.replica.stall.ms"
	case cluster.FullDisk:
		if n.store.Disks().Data.Full() {
			return nil // fullDisks reports it
		}
		f.Kind = status.KindFull
		f.Text = "the disk of " + n.cfg.Store.Dir + " has rejected a write for lack of space"
		f.Help = "check its free space, quota and inodes; remove no file of the data directory by hand"
	case cluster.BrokenLink:
		f.Kind = status.KindBrokenLink
		f.Text, f.Help = "a link of this node was broken", "it leads again once its links have stayed up for a while"
		if ids := n.member.agent.Unheard(); ids != nil {
			f.Text = fmt.Sprintf("this node does not reach the nodes %v", ids)
			f.Help = "check the network and the firewall between them, in both directions; " + f.Help
		}
	case cluster.SlowLink:
		f.Kind = status.KindSlowLink
		f.Text = "the round trips between this node and the others have been too slow"
		f.Help = "check its network; it leads again once they have stayed below 500 ms for a while"
	default:
		return nil
	}

	f.Text += ", so it leads only what no other node can"
	return []status.Finding{f}
}
