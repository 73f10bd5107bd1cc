// Package queues coordinates share groups: their members, locks, claims and journal records. A Table has the groups of
// one partition of __consumer_offsets and runs on its shard. The Service takes requests to the right Table.
//
// The shard never reads a topic. The leader sends it an outline, the offsets and sizes of the next batches, and reads
// what the shard grants from it. The state holds only runs of unfinished records, so it does not grow with the backlog.
//
// The shard changes its memory first, and responds when the partition's whole state is committed. A group has one write
// in flight, and the changes meanwhile share the next. A lock starts with the response. If the write fails, grants and
// resets are taken back, so a full disk uses up no deliveries. An acknowledgement that has failed may still take effect
// later.
//
// Package share describes the other parts of a queue, and the command that tests them together.
package queues
