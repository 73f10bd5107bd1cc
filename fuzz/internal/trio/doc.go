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
package trio
