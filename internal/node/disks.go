package node

import (
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"sekali/internal/base/connlimit"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/space"
	"sekali/internal/storage/store"
)

// What a cluster node has open beside the files of a single one: etcd's, and the links and etcd's streams to each peer.
const (
	filesOfEtcd  = 16
	filesPerPeer = 16
)

func (m *member) files() int {
	return connlimit.Peer + connlimit.Etcd + filesOfEtcd + filesPerPeer*(len(m.Members().Members)-1)
}

// tendDisks looks after the free space until Close, apart from the housekeeping, which a full disk can slow down.
func (n *Node) tendDisks() {
	full, failed := 0, false // as of the previous round, so that only changes are logged
	for more := true; more; more = clock.SleepUnless(n.clk, space.TendEvery, n.closing) {
		err := n.store.Disks().Tend()
		if err != nil && !failed {
			n.log.Warn("cannot reserve blocks for a full disk", "err", err)
		}

		if m := n.member; m != nil {
			m.replicas.DiskFull(m.NodeID, n.store.Disks().Data.Full())
		}

		found := n.fullDisks()
		if len(found) > full {
			for _, f := range found {
				n.log.Error(f.Text, "help", f.Help)
			}
		} else if len(found) < full {
			n.log.Info("a disk that was full has free space again")
		}

		full = len(found)
		failed = err != nil
	}
}

func (n *Node) fullDisks() (found []status.Finding) {
	add := func(g *space.Guard, rejected, help string) {
		if g.Full() {
			u := g.Usage()
			found = append(found, status.Finding{Kind: status.KindFull, Help: help, Text: fmt.Sprintf(
				"no space for %s on the disk of %s (%d MiB free, %d MiB needed)", rejected, u.Dir, u.Free>>20, u.Needed>>20+1)})
		}
	}

	disks := n.store.Disks()
	add(disks.Data, "new records", "enlarge the disk, or delete topics or records that nobody needs; "+
		"remove no file of the data directory by hand")
	if len(found) > 0 {
		found[0].Help += unlimitedTopics(n.store.Catalog())
	}
	add(disks.Quorum, "new topics", "enlarge that disk, or move other programs' files off it")
	return found
}

// unlimitedTopics names, for the advice on a full disk, the largest topics that nothing limits.
func unlimitedTopics(catalog *store.Catalog) string {
	var each []string
	for _, t := range catalog.LargestUnlimited() {
		each = append(each, fmt.Sprintf("%s (%s)", t.Name, humanize.IBytes(uint64(t.Bytes))))
	}
	if len(each) == 0 {
		return ""
	}
	return "; the largest topics without a retention are " + strings.Join(each, ", ")
}

// fullMemory is how long a sign of a full disk counts. It outlasts the pause between two heartbeats or ticks.
const fullMemory = 3 * time.Second

// noteFullDisk notes that this node or another has no space for records. Any goroutine may call it.
func (n *Node) noteFullDisk() { n.fullUntil.Store(int64(n.clk.Mono() + fullMemory)) }

// RejectedForSpace tells the queues of all nodes that this one has rejected records for lack of space. By the next
// heartbeat, a worker could have used up the deliveries of a record. It does not block.
func (n *Node) RejectedForSpace() {
	n.noteFullDisk()
	now := n.clk.Mono()
	if v := n.View(); v != nil && v.Level() >= cluster.LevelQueues && int64(now) >= n.tellFullAt.Load() {
		n.shares.TellFull()
		n.tellFullAt.Store(int64(now + fullMemory/3))
	}
}

// AnyDiskFull reports whether this node or another has no space for records, or had none a moment ago.
func (n *Node) AnyDiskFull() bool {
	return n.store.Disks().Data.Full() || int64(n.clk.Mono()) < n.fullUntil.Load()
}
