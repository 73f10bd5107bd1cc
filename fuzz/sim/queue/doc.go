// Package queue simulates a work queue on whole brokers, one or three, in a testing/synctest bubble. Disks, the peer
// network and the clients' connections are in memory; everything between them is the daemon's code.
//
// Workers take records through the Go API's client, through HTTP, and through a share session as Java's client does.
// They stall past their locks, abort and die, while a seed's script kills nodes, cuts their power and their links, and
// fills their disks. At the end, each input must be in the output or in the dead letters exactly once. The same must
// hold on a node that is restored from a backup which was taken meanwhile.
//
// Queues back off, workers name delays, and records their times; no delivery may be early. An operator redrives dead
// letters and repeats these orders, and each such letter must be followed by exactly one more result.
//
// The runtime schedules the goroutines, so a seed fixes the faults but not every interleaving. A violation therefore
// comes with the trace of its own run.
package queue
