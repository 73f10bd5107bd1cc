package node

import (
	"fmt"

	"sekali/internal/base/shell"
	"sekali/internal/cluster"
	"sekali/internal/cluster/shareroute"
	"sekali/internal/cluster/status"
	"sekali/internal/share"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// Shares connects the partitions that this node leads with the coordinators of share groups.
func (n *Node) Shares() *shareroute.Router { return n.shares }

// openShares makes the router. It comes before loadEngine, which connects the coordinators' notices.
func (n *Node) openShares(c shareroute.Config) *shareroute.Router {
	c.Local = func(call share.Call, done func(share.Reply)) { n.engine.Groups().Call(call, done) }
	c.Full = n.noteFullDisk
	n.shares = shareroute.New(c)
	return n.shares
}

func (n *Node) queuesDelay() bool {
	v := n.View()
	return n.cfg.Cluster == nil || (v != nil && v.Level() >= cluster.Level5)
}

// CheckQueueDelays returns why queues cannot store delays and redrives yet.
func (n *Node) CheckQueueDelays() error {
	if n.queuesDelay() {
		return nil
	}
	return fmt.Errorf("the delays and redrives of queues need feature level %d; upgrade every node, and see "+
		"sekali cluster status", cluster.Level5)
}

// QueueRetention returns the limits by which a topic deletes records, each negative if there is none.
func (n *Node) QueueRetention(topic [16]byte) (ms, bytes int64) {
	if t := n.store.Catalog().ByID[topic]; t != nil && t.Config.Delete {
		return t.Config.RetainMs, t.Config.RetainBytes
	}
	return -1, -1
}

// ledLogStart returns the log start of a partition that this node leads, or 0. A follower may lack records that its
// leader still has.
func (n *Node) ledLogStart(tp share.TP) int64 {
	log, _, no := n.Leader(store.TP{ID: tp.ID, Partition: tp.Partition}, -1)
	if no != nil || log.Err() != nil {
		return 0
	}
	return plog.Tiered(log).Offsets().Start
}

// keptFindingsMax bounds the partitions that QueueFindings names.
const keptFindingsMax = 100

// QueueFindings names the records that queues keep because nobody has said what becomes of them. It waits for nothing.
func (n *Node) QueueFindings() (all []status.Finding) {
	kept := n.engine.Groups().Queues().Kept()
	for _, k := range kept[:min(len(kept), keptFindingsMax)] {
		text := fmt.Sprintf("queue %.300q keeps %d records between offsets %d and %d that have used up their "+
			"deliveries, and delivers them again after pauses", k.Group, k.Records, k.First, k.Last)
		if k.Spent > 0 {
			text += fmt.Sprintf(", except %d that have had %d deliveries", k.Spent, share.CountMax)
		}
		if k.Records-k.Delayed >= share.UnfinishedMax {
			text += "; no new record is delivered until some are done"
		}

		read := fmt.Sprintf("--partition %d --from %d --count 1 --exit-at-end", k.Partition, k.First)
		all = append(all, status.Finding{Kind: status.KindQueueKept, Partition: fmt.Sprintf("%s-%d", k.Topic, k.Partition),
			Text: text, Help: "let the workers accept or reject them, or give the queue a dead-letter topic; to read " +
				"the first, run: " + shell.Command("sekali consume", k.Topic, read)})
	}
	return all
}
