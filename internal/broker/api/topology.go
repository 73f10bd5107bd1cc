package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// DebugReplica is the replica id of Kafka's debugging consumer. Followers serve it too, but it sees no more than any
// other consumer.
const DebugReplica = -2

// Topology says which node leads and coordinates what. It has one implementation for a single node and one for a node
// of a cluster. Any goroutine may call it.
type Topology interface {
	// Snapshot returns the brokers and leaders for the client of a request. Handlers call Request.Snapshot.
	Snapshot(*Request) Snapshot
	// Change runs one item of an administrative request, or rejects it for want of a quorum.
	Change(r *Request, item func() *Refused) *Refused
	// SendsAway reports whether the connection is to be closed after a response, so that the client tries another node.
	SendsAway(kmsg.Response) bool
	// View returns the cluster's metadata, or nil on a single node.
	View() *cluster.View
	// NodeIDs lists the registered nodes, live or not.
	NodeIDs() []int32
	// Factor is the replication factor of a topic's first partition.
	Factor(*store.Topic) int

	// Log returns the partition's log if this node leads it in that epoch, else an error code. An epoch of -1 is not
	// compared (KIP-320).
	Log(topic string, partition, epoch int32) (*plog.Log, int16)
	// FollowedLog returns the partition's log if this node follows that epoch and is fit to serve consumers, else an
	// error code.
	FollowedLog(topic string, partition, epoch int32) (*plog.Log, int16)
	// CheckReplica returns an error code if a request that any replica can serve must go to another node.
	CheckReplica(topic string, partition int32) int16
	// Epoch is the present leader epoch of a log.
	Epoch(*plog.Log) int32
	// Leads reports whether this node still leads a log. If not, the log may have been truncated.
	Leads(*plog.Log) bool
	// Settled reports whether a log's high watermark is at least what any earlier leader has shown. Ask before reading it.
	Settled(*plog.Log) bool
	// NeedsAbsentNode reports whether a partition's ISR has a node that is down and cannot leave it, so that a wait for
	// all in-sync replicas would be in vain. A replica that is only behind, as on a full disk, does not count.
	NeedsAbsentNode(t *store.Topic, partition int32) bool

	// Coordinators creates the internal topics if need be, and returns a function that finds the coordinator of a
	// transactional id, if txn is set, or of a group.
	Coordinators(c Caller, txn bool) func(key string) kmsg.FindCoordinatorResponseCoordinator
	// StartCoordinators prepares for a client that remembers its coordinator and has sent no FindCoordinator.
	StartCoordinators()
	// AdoptsGroups reports that groups are on their way to this node, so that no node would list them.
	AdoptsGroups() bool
	// LacksGroups reports that some groups may have no coordinator, so that no node would list them.
	LacksGroups() bool
	// AdoptsTxns reports that some transactional ids have no loaded coordinator, so that no node would list them.
	AdoptsTxns() bool
}

// Snapshot is the brokers and leaders as one client sees them.
type Snapshot interface {
	// Current is false if the node is out of touch with its cluster. The snapshot then names no leader.
	Current() bool
	// Controller is the broker to which clients send administrative requests.
	Controller() int32
	// MetadataBrokers lists at least one broker.
	MetadataBrokers() []kmsg.MetadataResponseBroker
	// ClusterBrokers lists the brokers for DescribeCluster, on request the fenced ones too (KIP-1073).
	ClusterBrokers(fenced bool) []kmsg.DescribeClusterResponseBroker
	// Topic describes a topic of the catalog with its leaders and replicas.
	Topic(*store.Topic) kmsg.MetadataResponseTopic
	// AddEligible adds the fenced nodes that hold every acknowledged record of a partition.
	AddEligible(*kmsg.DescribeTopicPartitionsResponseTopic)
}

// Snapshot returns the same snapshot for all parts of a response.
func (r *Request) Snapshot() Snapshot {
	if r.seen == nil {
		r.seen = r.Topology.Snapshot(r)
	}
	return r.seen
}

// Unsure reports whether a topic that the catalog lacks may exist all the same.
func (r *Request) Unsure() bool { return r.Stale || !r.Snapshot().Current() }

// Change runs one item of an administrative request. On a cluster node that lacks the quorum it rejects the item
// instead, so that no verdict comes from an old view and a request waits for one timeout in all.
func (r *Request) Change(item func() *Refused) *Refused { return r.Topology.Change(r, item) }

// ChangeErr runs an item as Change does, and returns its error or store.ErrNoQuorum.
func (r *Request) ChangeErr(item func() error) (err error) {
	no := r.Change(func() *Refused {
		if err = item(); errors.Is(err, store.ErrNoQuorum) {
			return RefuseErr(err)
		}
		return nil
	})
	if err == nil && no != nil {
		return store.ErrNoQuorum
	}
	return err
}
