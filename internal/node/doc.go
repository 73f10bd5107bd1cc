// Package node is the life cycle of one data directory: it opens metadata, store and engine in order, drives their
// timers, and closes them. It has no sockets; front ends serve clients over the Store and Engine of a Node.
//
// The broker and the cluster simulator open a Node. The broker takes part in the start through the hooks of Config.
// Open takes these steps:
//
//  1. It locks the directory. A single node then opens its metadata and raises the leader epoch. A cluster node waits
//     for a majority, and checks the feature level and whether its directory is an old copy.
//  2. It opens the store, which recovers the logs, and then tiered storage.
//  3. It loads the engine, which has the coordinators.
//  4. A cluster node starts its agent, its replicas and their healing, and listens to its peers last (join).
//
// Close leaves the cluster, waits for the goroutines, closes engine, store and metadata, and unlocks the directory
// last. The main goroutines are separate, so that slow housekeeping delays no coordinator's timer:
//
//	housekeep    checks the directory's lock and ticks the store, once a second until Drain
//	tickEngine   drives the coordinators' timers until Close, since requests under way depend on them
//	reload       reads a coordinator's journal again that could not be read
//	tendDisks    watches the free space
//	watchDamage  keeps a single node's list of damaged records
//	followViews  passes a cluster's views to Config.ViewApplied, and then confirms the settings
//
// A Node has no lock of its own: its parts are set during Open and guard themselves. What only a cluster node has is in
// the type member, which publishes each view through atomic pointers. Node.receive hands each peer message to its part.
//
// The subpackage holes finds a log's records among offsets that have none.
//
// Most tests need clients or peers, and so are with the callers:
//
//	go test ./internal/node/... ./fuzz/internal/trio ./internal/broker
//
// # Open transactions at a start
//
// When a single node loads the engine, each transaction that a partition has open is compared with the state of the
// transactional id that owns its producer id (reconcile in package coord):
//
//   - If the id is Ongoing with this epoch and has registered the partition, the transaction stays open for its
//     remaining time.
//   - If it is Empty, Ongoing or Complete with this epoch and has not, that record was lost, and the partition is
//     registered. An abort at the same epoch would let the retry of an aborted batch pass for a duplicate.
//   - If it has decided the transaction of this epoch, the partition gets the marker with the others, registered or
//     not.
//   - If it has decided one whose end leads to this epoch or producer id, the open one is the next, whose registration
//     was lost. It is registered after Complete, since its client may have an acknowledgement and will commit.
//   - If it is Complete, and that end raised the epoch by one, the partition gets a marker with the id's outcome.
//   - If it is unknown while a partition of the state log is unreadable, the transaction is left alone.
//   - Any other transaction hangs. It is aborted with a higher epoch, which fences late retries.
//
// Meanwhile the id returns CONCURRENT_TRANSACTIONS and its timeout waits, or one marker could decide two transactions.
//
// The same comparison applies to a log that is reopened while the node runs. It rejects transactional batches until
// then (Log.HoldTxns). A transaction whose registration was lost with a failed flush must ask the coordinator again
// (Log.Doubt). A reloaded shard voids its verifications (Log.VoidGuards). A shard that cannot be read keeps no partial
// state, and is retried after a second, slowing to once a minute.
package node
