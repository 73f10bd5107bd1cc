// Package share is the state of a share group, or queue, in one partition: which records are available, delayed,
// locked, claimed by a transaction, dead or done. It also has the journal records that store this state, and the Call
// with which a partition's leader reaches the group's coordinator. The rules Q1 to Q13 are in docs/INVARIANTS.md.
//
// The leader has the records and the coordinator has their state, so a queue is made of these parts:
//
//	share             Partition, a state machine without clock, files, goroutines or locks
//	share/queues      the coordinator: members, timers, claims, and writes to __consumer_offsets
//	share/serve       the leader: sessions, reads of the log, and fetches that wait
//	share/excerpt     the leader: cuts the granted records out of a large batch
//	share/watch       reads timestamps and has keys read, for the age of a queue and for warnings about retention
//	share/hold        the leader: makes retention by time wait for what the coordinator has not finished
//	share/originals   lets retention have the original of an open letter, if the dead-letter topic keeps a whole copy
//	share/reset       requests that set a queue's progress, or redrive its records
//	share/spare       a second copy of where each group has started, in the metadata
//	share/kafkastate  converts the share groups of an imported Kafka
//	share/deadletter  commits each dead record's letter and claim in one transaction, as a client of its own node
//	front/jobs        the worker of the Go API
//	front/queueadmin  creates, describes and redrives a queue, as a client
//
// A Partition belongs to the goroutine of its group's shard. Each request runs package serve on a goroutine of its own,
// under one mutex that is never held during a read or a Call. Package broker/shareapi calls both, package group passes
// on claims and markers, and cluster/shareroute carries a Call between nodes. The mirror and the export use Replay.
//
// A delivery takes these steps:
//
//  1. The leader outlines the next batches of its log, and the Partition learns them (Learn).
//  2. Grant locks the lowest available offsets. The coordinator commits the State, starts the locks (Deliver), and
//     only then replies.
//  3. The leader reads the records and sends them.
//  4. The worker acknowledges them (Acknowledge), or claims them in a transaction (Stage) that a marker ends (Decide).
//     Otherwise their locks end (Expire).
//
// In an ordered queue the outlines have keys too, and Grant passes over the records that wait for theirs (order.go).
// Settle follows each step, and tells the coordinator what to write, whom to wake and when to call Expire.
//
// To test it, run: go test ./internal/share/... ./internal/broker/shareapi ./fuzz/sim/queue
package share
