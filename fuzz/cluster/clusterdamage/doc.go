// Command clusterdamage tests that a fault in the files of one node costs a cluster nothing. Each round founds a
// cluster of three daemons, kills one or all in mid-write, harms the files of one, and starts them in a random order.
// It prints a table of harms and outcomes, and exits with status 1 if a round failed.
//
// Three clusters for each core run side by side. A round has these steps:
//
//  1. It founds a cluster of three and starts the clients of fuzz/internal/workload: idempotent producers with small
//     batches or ones of about 200 KB, transactions with offsets, message ids that are sent again, and groups.
//  2. When the cluster is healthy, it kills one node or all in a burst of writes.
//  3. It harms one file of a killed node: it flips a bit, truncates the file, removes it, or puts an earlier state
//     back. Any file can be hit, etcd's too. The last two harms also hit a partition's directory, etcd's, or the whole
//     data directory.
//  4. It starts the nodes in a random order, with pauses of up to 5 s.
//  5. In two rounds of three it makes the harmed node the leader of everything. Then it reads all records and offsets.
//
// The harmed node may exit with a message that names a file and a step. The round follows that step, and the table
// counts it. These outcomes fail a round:
//
//   - lost, doubled: An acknowledged record is missing, or a record is there twice.
//   - torn: Only a part of a transaction is visible, or an aborted one is.
//   - changed: A record has another offset, order or content than a client saw.
//   - offset back: A group's offset is below one that was acknowledged.
//   - rejected: An idempotent producer got a fatal error.
//   - panic or fault, unexpected exit: A node printed a Go trace, or an unharmed node exited.
//   - no working advice: The harmed node exited without naming a file and a step, or its steps did not help.
//   - not recovered: After a minute the cluster is not healthy, or a client is not served.
//   - replicas differ, check fails: The nodes' segments differ after a minute, or `sekali check` fails after an orderly
//     stop.
//   - not set up: The round failed before its harm could act.
//
// To choose rounds or another daemon:
//
//	make cluster-damage SEED=26                                    # one round again
//	make cluster-damage ROUNDS=20 ARGS="-only 'etcd.*kill all'"    # only such plans
//	make cluster-damage ROUNDS=30 ARGS=-recent                     # another recent batch is damaged on each node
//	make cluster-damage ARGS=-tier                                 # with uploads, backups and sweeps under way
//	make cluster-damage ARGS="-sekali $(packaging/released.sh)"    # the latest release
//
// A failed round keeps the nodes' directories and logs, and round.log with the time of each step. A seed fixes the
// plan, the choice of the file and the relative place in it, but not the scheduling, so a failure may need several
// attempts.
//
// ARGS also takes -parallel N, -keep and -dir DIR.
package main
