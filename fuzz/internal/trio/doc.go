// Package trio simulates a cluster of real nodes in a testing/synctest bubble: three, or up to five where partitions
// move. Each has a disk in memory; they share a scripted network and one metadata store, which each sees through a
// wrapper with faults of its own.
//
// A seed decides the settings and a script of faults, under which the workloads run: idempotent and transactional
// producers, readers, a consumer group and a read-process-write loop. The oracle is the committed history: whatever an
// acknowledgement, a reader or any replica's high watermark calls committed must agree for ever, and be durable on
// every member of the ISR. Likewise all witnesses of a transaction's outcome must agree. After the script all faults
// end, and the cluster must become whole, with no transaction open.
//
// The nodes' goroutines are scheduled by the runtime, so a seed fixes the script but not every interleaving. A
// violation therefore comes with the trace of its own run.
//
// etcd and the Kafka wire protocol are not part of it. The faults are kills, power cuts, wiped, restored and slow
// disks, failed flushes, cut links, stale views, topic deletions, late or repeated markers and verifications, and
// reassignments that are cancelled or lose their source or target. Further seeds have one fault that lasts, under which
// every client must finish. In the end the replicas must be equal and no reassignment open. For each workload this must
// hold:
//
//   - idempotent producers, readers: what an acknowledgement, a reader or a high watermark calls committed never
//     changes, is not doubled, and is flushed on the whole ISR
//   - in two thirds of the seeds, readers at followers: they see only committed records, and no open or aborted
//     transaction with read_committed; no follower resets an offset, or serves outside the ISR
//   - a consumer group: a fetched offset is never older than an acknowledged one
//   - transactions of both protocols, which commit, abort, time out or are fenced: EndTxn, the markers of all
//     partitions and read_committed readers agree on each outcome; no fatal error without a cause
//   - a read-process-write loop: an offset is visible if and only if its output is; no input is processed twice; no
//     offset is stored behind the marker of its transaction
//   - in a quarter of the seeds, applications that send messages with ids again, while leaders are elected one
//     partition at a time: an id is committed once; an acknowledged one is read, at the offset that its response gave;
//     each replica's id table agrees with its log, under retention and compaction too. Most of these seeds have tables
//     of a few ids, so that runs are written, merged, copied and expire, while id files fail or are damaged; no crash
//     may leave a listed run broken. fuzz/sim has the same oracle for one node
//
// To run more seeds, one seed, or the planted faults:
//
//	go test ./fuzz/internal/trio -run TestCluster -args -seeds=1000    # also: -first=N, -fault='late markers', -ids
//	go test ./fuzz/internal/trio -run TestCluster -args -seed=8 -show  # one script, many times, with its traces
//	go test ./fuzz/internal/trio -run TestCanary -args -plants         # each broken rule must be caught
package trio
