// Command mistakes tests that an operator's ordinary mistake costs no record. Each round runs real daemons, makes one
// mistake, and then runs whatever command the status, the log or an alert advises. It prints a table of mistakes and
// outcomes, and exits with status 1 if a round failed.
//
// A round has these steps:
//
//  1. It starts one node or three with a bucket, and with a settings file that keeps more than the defaults. The
//     clients of fuzz/internal/workload write with message ids and transactions, commit offsets, and use a queue, a
//     compacted and a tiered topic.
//  2. It makes one mistake. Consecutive seeds take the kinds in turn.
//  3. It runs every command that `cluster status`, `tier status`, a node's log or an alert advises, and what those
//     commands advise.
//  4. It lets two hours pass, so that a deletion which was only put off takes place.
//  5. It reads everything, writes on, sends every message id again, and reads everything again.
//
// The mistakes are:
//
//   - empty settings file: One node or all run without their settings for a day, with records that are eight days old.
//   - one file keeps less: One of three files names a shorter retention of records or offsets, or another cleanup
//     policy.
//   - all files keep less: Every file names a shorter retention. This loss is ordered: it must take place, and touch
//     nothing else.
//   - wrong clock at boot, later: The clock of one node or all is 40 or 400 days ahead or behind, and is then put
//     right.
//   - backfill: Records get timestamps that are older than the retention, and are read 22 hours later.
//   - test copy: A copy of a directory runs beside the original, and the tiered topic is deleted there.
//   - older snapshot: A node's directory goes back to a snapshot. A single node still owes what its bucket has.
//   - restore: All disks and settings files are lost, and the restored node is started as the command prints.
//   - AlterConfigs: A tool sends the request that resets every setting which it does not name.
//   - queue deleted: `sekali group delete` names a queue whose worker runs.
//   - lost manifest, lost object: One is removed or damaged in the bucket, while the objects or the disks still have
//     the records.
//   - lost disk, late node: After a power cut one disk is lost and one machine boots late, on three nodes or five.
//   - taken back: A retention, the window of ids or compaction is set so that it would cost something in three days,
//     by a request or in every file. That is taken back while a leader or a follower is paused, cut off or down, and
//     the node returns after four days. Before step 5, each node leads everything in turn, and all is read and sent
//     again under it. A cut needs root, ip and nsenter.
//   - taken back from a mirror: A short delete.retention.ms is raised while a mirror is paused or down, after it has
//     cost a tombstone. The mirror must fail the topic, and never show the deleted key as current.
//   - workers stop: A consumer group's workers stay away for longer than the retention. With the hold, a finding names
//     the group, and they get every record. Without it, a metric and a warning name the group and what it has lost.
//   - window changes: A topic with 600,000 message ids gets a window, which is lengthened after they have expired and
//     while a node is down, removed and set again. Its scope changes, and it grows. No repeat may be stored.
//
// The operator confirms a plan that names no loss. Only after a restore or a snapshot does it confirm one that does,
// and the offsets in that plan are then the only ones that may be missing. It confirms nothing on a test copy. An alert
// counts as firing as soon as its first metric is above its first threshold.
//
// A round fails in the same ways as one of `make cluster-damage`, and with no finding if the status hides a wrong
// settings file. round.log has each piece of advice and each command's output, and ARGS takes the same -only,
// -parallel, -keep and -dir.
//
// The machine's clock is never changed. The campaign builds its daemon with an overlay of internal/clock, which adds an
// error and the time that has passed from a file. Timers and the times of files do not follow that clock.
package main
