// Package cluster decides which nodes are live and which replica leads each partition.
//
// Every decision is a key of the metadata store and changes only by compare-and-swap. A View is the decoded content of
// the store at one revision. The changes T1 to T10 of docs/replication.md are pure functions from a View to conditions
// and operations, and the Agent of each node writes them. Safety rests on the conditions alone: a stale view, a wrong
// suspicion or two controllers at once only waste work.
//
// Package node creates the Agent, and calls Wake after it has published a View. Each of four planners then decides on
// the latest view, writes, and waits until the view shows the outcome. Each has its own goroutine, so that a fence
// never queues behind other writes:
//
//	member        registers and unfences this node, and fences or demotes others
//	controller    elects and moves leaders, and completes reassignments; it acts on the node that has been live longest
//	planRequests  writes what this node's replicas ask for, such as changes of the ISR
//	rebuilder     moves the replicas of a node that is gone
//
// Further goroutines send heartbeats, probe the metadata store and the disk, report the disk's usage, and move the
// leadership of the store. Agent.mu guards the failure detector and the queued requests. A View does not change, so the
// broker's handlers read it without a lock.
//
// The packages below this one are:
//
//	replica     leader and follower, ISR proposals, and the seeding of a replica
//	heal        fetches damaged ranges from other replicas
//	receipts    how far the node has acknowledged each copy, in shared memory
//	balance     chooses nodes for replicas by rack, size and free space, without I/O
//	peer        messages, frames and TLS links between nodes
//	names       lookups of the nodes' names, with a backoff after a failure
//	txnroute    verifications and markers between nodes
//	shareroute  the calls of a partition's leader to the coordinator of a queue
//	tunnel      a node's own client connections to other nodes, inside the peer link
//	imaging     a consistent image of all nodes, for a backup
//	status      describes the cluster to its operator
//	etcdmeta    the embedded etcd member as a meta.MetadataStore; only the command links it
//	metacheck   metadata seals, and the verification of etcd's files
//	bootstrap   founding, joining, new addresses and emptied nodes; keeps peers and etcd in line with the roster
//	convert     `cluster init` and `cluster detach` on a stopped directory
//
// Two storage packages serve them: patch finds and fills damaged ranges in the files, and kept sets overridden records
// aside.
//
// The simulator in trio tests these parts together. `make model sim cluster-test` goes further than this:
//
//	go test ./internal/cluster/... ./fuzz/internal/trio
package cluster
