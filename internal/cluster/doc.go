// Package cluster decides which nodes are live and which replica leads each partition.
//
// Every decision is a key of the metadata store and changes only by compare-and-swap. A View is the decoded content of
// the store at one revision. The changes T1 to T9 of docs/replication.md are pure functions from a View to conditions
// and operations, and the Agent of each node writes them. Safety rests on the conditions alone: a stale view, a wrong
// suspicion or two controllers at once only waste work.
package cluster
