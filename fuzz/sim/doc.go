// Package sim runs the storage of a broker, from metadata to partitions, through a script made from one seed: clients
// that pipeline, repeat, lose answers, skip and renumber; readers; retention and deletion; process deaths and power
// cuts, between two operations, in the middle of one, and during the recovery from the last; failing flushes, full
// disks, clock jumps. After every step it compares each partition with fuzz/model.
//
// What runs is the product: store.Store with everything below it, on vfs.Mem and a simulated clock. One goroutine
// drives. The store's own goroutines run in a bubble of testing/synctest, which tells when all of them have come to
// rest; the flush of a commit round stops at a gate until the script lets it go on. So equal seeds give equal runs, but
// for one in about seventy where a Tick wakes the flusher half-way, and a script can be cut down to the operations that
// matter: every operation finds its meaning in the state it meets.
//
// The files txn_*.go do the same with transactions: engine.Engine with coordinator and groups over that store; clients
// of both generations with their zombies, delayed and half-verified batches, lost answers, timeouts, group offsets and
// a topic that is deleted and made anew. What the partitions show after every step must agree with what clients asked
// for and were answered (I8 to I12, I14 at a clean restart), and in the end nothing may hang. TestEveryCrash ends one
// transaction at every change of a file. In TestRecipe the clients are three instances of a program with a database,
// paused and killed at any step: a prepared transaction must commit exactly if the database did. Beside every
// fourth script two applications send messages with ids, and send them again; package ledger is their oracle. Most of
// those have tables of a few ids, so that runs are written, merged and expire, while id files fail or are damaged and
// the process dies amid them. To play only these:
//
//	go test ./fuzz/sim -run 'TestTransactions$' -v -args -ids -txnseeds=2000
//
// Every fourth script of either kind has compacted topics, whose records have keys. model.Keyed knows all that was ever
// shown, and judges what is left of it. With transactions compaction runs beside the script: it stops before each write
// of a new segment, the process may die there, and readers must get the right records from every offset. Without them
// it meets retention, deletion and bad disks. TestEveryCrashOfCompaction ends one compaction at every change of a file.
//
// TestBypass and TestBypassInTransactions play scripts of both kinds while the bypass of the write-ahead log is forced
// on and off. They fail unless power cuts come both during a bypass and after one.
package sim
