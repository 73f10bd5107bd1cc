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
//	followViews  passes a cluster's views to Config.ViewApplied
//
// A Node has no lock of its own: its parts are set during Open and guard themselves. What only a cluster node has is in
// the type member, which publishes each view through atomic pointers. Node.receive hands each peer message to its part.
//
// Most tests need clients or peers, and so are with the callers:
//
//	go test ./internal/node/... ./fuzz/internal/trio ./internal/broker
package node
