// Package heal restores the damaged ranges of this node's replicas from any other replica that has them, whether that
// one leads, is in sync, or does not even open. A log that serves goes on serving meanwhile; one that does not open is
// patched and then opened. What no replica has is listed in the partition's key until an operator accepts the loss.
//
// Package patch decides which batches may fill a gap (R19). Package replica asks for a Verdict before it gives a copy
// up, and replaces those that cannot be healed.
//
// Each damaged copy has a job on its own goroutine, which repeats an attempt until the copy is whole. An attempt finds
// the gaps, gathers an offer for each from the other replicas, and writes it or judges the gap. After progress the next
// attempt follows at once. Otherwise the job publishes a Verdict, and pauses until its situation changes or a growing
// delay has passed:
//
//   - Healing: the copy keeps its role, because more can be tried or other nodes have to act first.
//   - Stuck: a new copy would be no better, because no replica that responds has the range, the replicas disagree, or
//     this node lacks space. It outranks the other two, so that the copy's sound records are not given up.
//   - Replace: patching does not make the copy whole, but the files of another replica would.
//
// The tests are in the simulator, and `make cluster-damage` harms real daemons:
//
//	go test ./fuzz/internal/trio
//
// # What may fill a gap
//
// The stored durable mark lags behind what was acknowledged, so restoring a log up to the mark may not be enough. If
// the files of the last undamaged ISR member end too early, that member waits for another member, or for all replicas.
// It picks the one with the highest last epoch and end offset, and copies the records above its own mark from it, as
// far as they agree with the leader's stored history. Its log stays closed if that tail is damaged, compacted or larger
// than 256 MiB.
//
// A replacement batch must pass its CRC and fit the gap by offsets, size and leader epoch. One of the following must
// also prove that it is the batch that this copy had (R19):
//
//   - The damaged bytes still have its header up to the CRC, or all that the CRC covers. If either copy has compacted
//     the range, only this proof is accepted.
//   - It has the leader epoch that this copy knows for the offset, or that of the next sound batch.
//   - It is below HW on both replicas, and the partition is not recovering from an unclean election.
//
// The CRC does not cover the leader epoch. An epoch that is lower than the previous batch's counts as damage, even
// above the stored mark. The epoch of the last batch is taken from another replica if the epoch checkpoint contradicts
// it or it lies above the partition's.
//
// One case escapes these checks: a flipped bit turns the last batch's epoch into another epoch that the partition has
// had, and no checkpoint covers the batch yet. Three rules deal with it:
//
//   - A follower whose last batch lies above its HW also sends that batch's offsets and CRC, and the epoch before it.
//     If the leader has an intact batch there that differs in any of them, the follower has diverged.
//   - In a comparison, the epoch of the last batch alone does not make a copy win against a runner-up that is at least
//     as long.
//   - A follower whose last committed batch differs from the leader's only in its epoch adopts the leader's epoch.
//
// # Recent batches
//
// Above the stored mark, a bad batch may be a torn write or damage to an acknowledged one. It counts as torn if one of
// its sectors reads as zeros or the file ends in it. At startup, a node truncates the log at once only if nothing
// follows the torn batch, or if the node is the only ISR member. Any other log stays closed and uncut, serves its sound
// batches to the other replicas, and asks them for its gaps. A batch fits if the damaged bytes are what is left of it,
// or if both copies have the same epochs around the gap. If no batch fits, the outcome depends on the other ISR
// members:
//
//   - One ends before the gap, is torn there, or has another batch. The log is cut at the gap. If that member is
//     suspect, all members must have responded.
//   - Only closed logs have a batch there, and this copy is not torn. The copy waits until one has opened, since a cut
//     copy would seem to show where the acknowledged records end.
//   - Those that respond are damaged there, and some do not respond. The copy waits.
//   - One cannot tell before its own earlier damage is healed. It counts as not responding.
//   - All are damaged there, and sound batches follow. The gap goes into lost, and the later batches stay.
//   - All are damaged there, and sound batches follow only on another member. The copy waits until that member has
//     skipped the loss and opened its log.
//   - All are damaged there, and this copy is torn or no member has later batches. The log is cut, with an error in the
//     log and a finding.
//
// Later batches count in any segment file. No copy waits for one that is going to be cut at the same offset or below. A
// torn batch for which the disk has no space is cut too, so that the log opens and retention can run.
package heal
