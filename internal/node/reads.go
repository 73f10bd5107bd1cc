package node

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// Reads decides which replica of a cluster serves a consumer (KIP-392, R22). Any goroutine may use it.
type Reads struct{ n *Node }

// Reads is for cluster nodes only.
func (n *Node) Reads() Reads { return Reads{n} }

// Consumer is where a consumer stands in a partition.
type Consumer struct {
	TP        cluster.TP
	Offset    int64
	Epoch     int32  // the leader epoch that it believes in; -1: none
	LastEpoch int32  // of the last batch that it has; -1: unknown
	Rack      string // a result of Reads.Rack
	Debug     bool   // it inspects replicas: any follower that is fit serves it, and it is never redirected
	Sticky    bool   // it leaves a follower that is down only when the partition gets another leader
}

// recallable reports whether the leader could call the consumer back from a follower that fails. For a sticky one, a
// third replica must take over.
func (c Consumer) recallable(p *cluster.Partition) bool {
	return p != nil && (!c.Sticky || len(p.ISR) > 2)
}

// Rack returns a node's rack of that name. It is empty if there is none, or if reads by rack are off.
func (r Reads) Rack(name string) string {
	if r.n.member.RackReads {
		for _, n := range r.n.View().Nodes() {
			if n.Rack == name {
				return n.Rack
			}
		}
	}
	return ""
}

// Followed returns the log of a partition, and its leader epoch, if this node follows it and is fit to serve consumers.
// epoch is the one that the caller believes in; -1 is not tested.
func (r Reads) Followed(tp cluster.TP, epoch int32) (*plog.Log, int32, *kerr.Error) {
	v := r.n.View()
	p := v.Partition(tp)
	log, ok := r.n.store.Log(store.TP{ID: tp.Topic, Partition: tp.Partition})
	switch {
	case p == nil || !ok || !plog.AdmitsReaders(log, p.LeaderEpoch):
		return nil, -1, kerr.NotLeaderForPartition
	case !v.MayServeReads(p, r.n.member.NodeID) || r.n.Outdated(): // a disk that hangs keeps the log from closing
		return nil, -1, kerr.NotLeaderForPartition
	case epoch > p.LeaderEpoch:
		return nil, -1, kerr.UnknownLeaderEpoch
	case epoch >= 0 && epoch < p.LeaderEpoch:
		return nil, -1, kerr.FencedLeaderEpoch
	}
	return log, p.LeaderEpoch, nil
}

// AtFollower returns the log from which this node serves a consumer as a follower, and its leader epoch. A position
// that does not fit the log gets NotLeaderForPartition, since only a leader may make a consumer change its offset.
func (r Reads) AtFollower(c Consumer) (*plog.Log, int32, *kerr.Error) {
	if !c.Debug && (c.Rack == "" || c.Rack != r.n.member.Rack || !c.recallable(r.n.View().Partition(c.TP))) {
		return nil, -1, kerr.NotLeaderForPartition
	}

	log, epoch, no := r.Followed(c.TP, c.Epoch)
	if no == nil && !c.fits(log) {
		return nil, -1, kerr.NotLeaderForPartition
	}
	return log, epoch, no
}

// fits reports whether the consumer's offset lies in the log, and its last epoch agrees with the log's history.
func (c Consumer) fits(log *plog.Log) bool {
	if at := log.Offsets(); c.Offset < at.Start || c.Offset > at.End {
		return false
	}
	if c.LastEpoch < 0 {
		return true
	}

	epoch, end := log.EpochEnd(c.LastEpoch)
	if m := plog.Tiered(log).Mark(); m.Holds() && end <= log.Offsets().Start && epoch != m.Epoch {
		return false // only the bucket knows where that epoch ends
	}
	return epoch == c.LastEpoch && end >= c.Offset
}

// Redirect returns the follower to which this node, as the leader, sends a consumer, or cluster.NoNode. reaches reports
// whether the consumer can connect to a node.
func (r Reads) Redirect(c Consumer, reaches func(*cluster.View, int32) bool) int32 {
	m, v := r.n.member, r.n.View()
	if c.Debug || c.Rack == "" || c.Rack == m.Rack {
		return cluster.NoNode
	}

	l, p := m.leader(c.TP), v.Partition(c.TP)
	if l == nil || !c.recallable(p) || !c.fits(l.Log) || c.Offset > l.Log.Offsets().High {
		return cluster.NoNode
	}

	for _, id := range p.ISR {
		if v.MayServeReads(p, id) && v.Node(id).Rack == c.Rack && reaches(v, id) && l.Redirect(id, c.Offset) {
			return id
		}
	}
	return cluster.NoNode
}

// SendBack returns the leader that this node names as the preferred replica when it rejects a consumer, or
// cluster.NoNode. After the error alone, franz-go stays until the leader epoch changes. Only the leader of the
// consumer's own epoch is named, so an old view misleads nobody. A Sticky consumer of this rack has no epoch, and would
// stay after the error too.
func (r Reads) SendBack(c Consumer) int32 {
	p := r.n.View().Partition(c.TP)
	stays := c.Sticky && c.Rack != "" && c.Rack == r.n.member.Rack
	if p != nil && (stays || p.LeaderEpoch == c.Epoch) && p.Leader != r.n.member.NodeID {
		return p.Leader
	}
	return cluster.NoNode
}
