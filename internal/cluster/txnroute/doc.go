// Package txnroute carries verifications and markers between transaction coordinators and the leaders of partitions,
// on this node or another (R10, R11). It addresses them by the node's view, and addresses them again when a leader
// changes or a link comes up; only a failure to write waits for a timer.
//
// Epochs alone cannot order markers. Under transaction version 1, a late copy from the same coordinator carries the
// epochs of the producer's next transaction. So R11 works as follows:
//
//  1. Before a transaction's first batch, the partition's leader asks the coordinator that its view names, or a later
//     one, to verify that the partition is registered. The response comes when the registration is committed, and
//     carries that record's offset.
//  2. A marker carries the offset of its committed decision, and the partition's leader epoch, read from a view in
//     which the sender still coordinates. Under any other epoch it is ignored.
//  3. During its epoch the leader remembers the highest of both offsets for each producer id. A marker below either is
//     dropped. A duplicate of the last marker waits for the original. Any other marker is written, even if the log
//     seems to need none, because committing it proves that this node is still the leader.
//  4. A verification that is not above the remembered decision is void, and the client retries.
//  5. The coordinator counts only responses from the epoch that it addressed last. It stops sending a marker to a
//     partition only if its view shows the topic deleted, or the partition has committed a newer producer epoch.
//
// A leader that remembers over 1,024 producers forgets those that have nothing open and were idle for ten minutes.
// Their next verification sets the bound again.
//
// Requests are sent again when a link comes up or the view names another leader, and wait at the receiver until its log
// or shard is ready. All partitions of a Produce request share one registration, and all markers for a node share one
// message. The record that completes a transaction is committed with the next registration.
package txnroute
