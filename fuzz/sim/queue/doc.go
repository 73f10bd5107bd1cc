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
// In further runs the input expires after a second, and operators redrive letters as copies. Each input must still get
// exactly one output, and retention must delete it in the end.
//
// Every second queue is ordered. No record may then be delivered before each earlier one with its key can have been
// finished, and the outputs of a key must be in the order of its inputs. The operator dismisses the letters that hold
// keys.
//
// Workers postpone jobs, which must use no delivery and keep their keys' order. An operator pauses the queue once: it
// must deliver nothing meanwhile, and finish everything afterwards. A delivery whose failure led to a letter must have
// come alone, and not to a worker that said it was busy.
//
// The worker of DB.Work runs beside them, so that jobs share rounds and pass their slots on. Some of its jobs make
// their own receipts stale.
//
// The runtime schedules the goroutines, so a seed fixes the faults but not every interleaving. A violation therefore
// comes with the trace of its own run.
//
// etcd is not part of it. A fourth worker uses prepared transactions, and workers also use one receipt in two
// transactions. Further faults are shutdowns, pauses, slow disks and failed flushes. No receipt may be handed out
// twice, no finished or aborted record delivered, no acknowledged commit lost, and no output committed after its claim
// was rejected.
//
//	go test ./fuzz/sim/queue -run TestThreeNodes -args -seeds=1000 # or TestOneNode
//	go test ./fuzz/sim/queue -run TestThreeNodes -args -seed=8     # one script, several times
//
// Other flags are -first=N, -for=5m, -ordered and -fault=backup.
package queue
