// Package fronttag encodes the private tags with which package front asks a broker for what the Kafka protocol lacks.
// A broker that does not know them would ignore them, so a client first has ApiVersions confirm them.
// README.md lists all tags with their rights and releases. Numbers are big-endian.
//
// # Queues
//
// The Go API and HTTP use private tag 1000. A lease is an int64 that changes when the group is reset, and a
// delivery count (int16).
//
//   - In ShareFetch, ShareAcknowledge, it has the byte 1. The request has no session. An absent coordinator is
//     COORDINATOR_NOT_AVAILABLE. A fetch for no records waits until some are available, and its response then has
//     this tag.
//   - In a partition of such a fetch's response, or of a claim, it has a lease. The int64 ties the records to the
//     group's present state.
//   - In an acknowledgement batch of such a request, it has a lease. It names the delivery that is acknowledged.
//   - In AlterShareGroupOffsets, it has the byte 1. The group gets the defaults of one that has had a fetch without
//     a session. Release 0.3.0 ignores it.
//   - In DescribeShareGroupOffsets, it has the byte 1. Each partition of the response has the numbers of its
//     locked, claimed and dead records (three int64) in this tag.
//
// Tag 1001 has what 0.3.0 lacks. Below feature level 5, a delay or a redrive gets UNSUPPORTED_VERSION. A list has,
// for ascending offsets, a span, a time and a base, as in docs/format/consumer-offsets.md.
//
//   - In an acknowledgement batch without a session, it has whether it has a delay (1 byte), the delay in ms
//     (int64), a reason. The delay of a release replaces the backoff. One that is negative, or above retention.ms
//     or 10 years, fails the whole request with INVALID_REQUEST. The first 512 bytes of the reason go into the dead
//     letter. The response to ShareAcknowledge has tag 1000 if the node knows this tag.
//   - In a group of the response to such a DescribeShareGroupOffsets, it has an int32. It gives the members that
//     wait for records.
//   - In a partition of it, it has five int64. It gives the delayed, parked, lettered and dropped records; the
//     timestamp of the oldest unfinished one, or 0.
//   - In a partition of AlterShareGroupOffsets, it has a purpose (1 byte) and a list. With 0, the records wait in
//     the new state. The other purposes have the start offset -1. With 1, the list and the finished offsets are
//     added to the state. With 2, the listed records of the request's only partition are redriven; a count of 0
//     matches any. With 3 they are only looked up. The response lists those found. Each list of a redrive has at
//     most 8,192 spans.
//
// 0.4.0 ignores the following in tag 1001. It rejects the acknowledgement types 9 (share.Postpone), 10
// (share.SetAside) and 11 (share.GiveUp) with INVALID_REQUEST.
//
//   - In a ShareFetch without a session, it has the byte 1 if the worker has no job running, and 2 if it has.
//   - In a partition of the response, it has the byte 1 if the granted record has its last delivery, and 2 if such a
//     record waits until the worker has no job running.
//
// Tag 1060 describes an ordered queue, in the response to a DescribeShareGroupOffsets with tag 1000.
//
//   - In a group, it has the byte 1.
//   - In a partition in which records wait, it has the held records (int64), whether the look-ahead is used up
//     (1 byte), and for each of up to 10 keys the offset of its first record and the records behind it (two int64),
//     and a share.HolderState (1 byte).
//
// Tag 1061 has the Details of single records, as JSON.
//
// # Mirrors
//
// An owner is the text NAME/GENERATION.
//
//   - In a partition of Produce, tag 1000 has the byte 2, expected end (int64), id floor (int64), owner. The
//     records are a mirrored append.
//   - In CreateTopics, DeleteTopics, CreatePartitions, IncrementalAlterConfigs, DeleteRecords, OffsetCommit,
//     AlterShareGroupOffsets, DeleteShareGroupOffsets, CreateAcls, DeleteAcls, tag 1002 has an owner. The request
//     needs ClusterAction besides its usual rights. It gets PRODUCER_FENCED if the journal has a higher generation.
//     Offsets and ACLs also need the journal to exist. Only its owner deletes a topic in this way.
//   - In Metadata, tag 1002 is empty. The response shows every earlier change, and each mirrored topic has its
//     owner in this tag.
//   - In the responses to these, tag 1002 has an error code (int16), message. With a code other than 0, nothing was
//     done. It is UNSUPPORTED_VERSION below feature level 4.
//   - In a resource of IncrementalAlterConfigs, tag 1002 has an owner, or empty for none. The change is made only
//     if the topic has this owner. The default is the sender.
//   - In ListOffsets, tag 1003 has 0 to hold or 1 to release (1 byte), token (8 bytes). See below. The response has
//     the byte 1 in this tag if the hold has begun, or has lasted.
//   - In Metadata, beside 1002, tag 1005 has a mirror's name. With ClusterAction, the response has in this tag the
//     byte 1 if a disk is full or else 0, and then the name of a partition of the mirror or of __consumer_offsets
//     with too few live replicas, if any.
//   - In a partition of Produce, tag 1005 is empty. The append is a takeover's, and may use its reserve.
//   - In ListOffsets, tag 1004 has the byte 1. A partition of the response has its id floor (int64) in this tag: it
//     remembers no message id below that offset.
//
// A mirrored append needs acks=all and ClusterAction, and all partitions of its request must have the tag. It holds
// any number of whole batches at their final offsets, without gaps. The node checks their frames and checksums and
// sets their leader epoch. It checks neither records, sizes nor sequence numbers. It responds when the batches are
// flushed and replicated, also with durability=written. After an error, some of the first batches may be stored.
//
// If the topic has another owner, the error is PRODUCER_FENCED. If the log ends elsewhere, or the append has no
// batches, it is INVALID_RECORD, and tag 1000 of the response has the byte 3 and the end (int64). That response
// waits until the end is committed and the followers have confirmed the leader.
//
// A mirror's OffsetCommit in which all offsets are -1 deletes those offsets. Other offsets are kept as long as a
// transaction's would be, and with tag 1000 they never expire.
//
// A hold needs Read on __transaction_state, and covers the partitions of that topic which the request names. The
// offsets are listed once every earlier decision is complete. New commits and aborts then wait for the release,
// whose offsets are listed first, or for 2 s at most. A node grants one hold at a time, and then none for three
// times its length.
package fronttag
