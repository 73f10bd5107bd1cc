// Package unread tells which records wait for a consumer group or a queue, for how long, which a group has lost, and
// when a group stands still.
//
// # The rule
//
// A record waits for a group if it is committed, the group reads its topic, and the group has not committed past it.
// That holds behind an open transaction too. It waits from its arrival. topics.go decides which topics a group reads,
// and arrivals.go when a record arrived. A record is lost if, while it waits, it is deleted or the group's offsets
// expire (loss.go).
//
// A measurement (measure.go) has three outcomes for a partition: a record waits, none does, or that is unknown. The lag
// is above 0 only in the first, or in a topic that the group has left. It is unknown if the ends of the log are, or if
// the group has no offset there and may have begun after the records or finished them without a commit (implied.go).
//
// A group whose oldest waiting record stays the same stands still (stalls.go). Package diagnosis then names the cause,
// from the group's members, from what its other workers have asked (workers.go), and from the nodes' transactions.
// verdict.go puts that into each measurement, with how much attention the group needs. No view judges by itself, and a
// group about which nothing new is known keeps its last diagnosis. Queues go the same way (queues.go).
//
// The group's coordinator applies the rule in a poll, every 10 s and at each scrape. It may have no replica of a
// partition, so it asks the leader for the ends of the log where it must, and reads timestamps as a client.
//
// # An example
//
// The group billing reads the topic pay. It has committed offset 40 in pay-0, and nothing in the quiet pay-1.
//
//	       event                       pay-0     pay-1    age      lost
//	09:00  the worker stops            [0, 40)   [0, 7)   0        0
//	09:05  13 records arrive           [0, 50)   [0, 10)  0        0
//	09:20  the alert is due                               15 min   0
//	10:00  records are deleted         [44, 50)  [9, 10)  55 min   4 + 2
//	10:30  another node coordinates                       85 min   4 + 2
//	11:00  it commits 50 and 10                           0        4 + 2, until 12:00
//
// Before 09:00, a poll has given the group the implied offset 7 in pay-1, and has stored it in the metadata. The
// records below are older than the group's latest commit, so it may have chosen to begin after them. Whether they wait
// is unknown, so the age of 0 in the first line is only a lower bound.
//
// At 09:05 a poll finds that pay-0, which ended at 40 ten seconds ago, has grown. So record 40 has waited for at most
// ten seconds, however old its timestamp is. The ends of earlier polls are kept only in memory.
//
// At 10:00 both offsets lie below the starts of their logs. The leaders confirm the starts, and the node counts the
// offsets [40, 44) and [7, 9) and logs a warning. Nothing is stored, since the offsets themselves still show the loss.
//
// At 10:30 the new coordinator loads 40 with the group and 7 from the metadata, and counts the same loss. Without the
// stored 7 it could not know of the two records in pay-1. It has not seen record 44 arrive, so it goes by the
// timestamp: a failover never makes a stopped worker look recent.
//
// At 11:00 the commits remove the evidence, and the implied offset with it. Had the deletion come after the last poll,
// no poll would have seen the loss. So the coordinator also reports each commit and each expiry to Watcher.Left.
package unread
