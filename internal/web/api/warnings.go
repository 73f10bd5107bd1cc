package api

import (
	"fmt"

	"sekali/internal/front"
)

// warnOfConflicts tells of dropped records that are no repeats, for a client that reads no results. The partition's
// leader has logged them. It reports whether there are any.
func (c *call) warnOfConflicts(topic string, results []front.Result) bool {
	first, count := 0, 0
	for i := range results {
		if results[i].Conflict {
			if count == 0 {
				first = i
			}
			count++
		}
	}

	if count > 0 {
		c.w.Header().Add(warningHeader, fmt.Sprintf("topic %q has dropped %d of the records, first record %d, although "+
			"their ids are stored with another key or value; another message needs an id of its own", topic, count, first))
	}
	return count > 0
}

// warnOfNoID is for a request without an Idempotency-Key, whose sender may believe that some other header is an id.
func (c *call) warnOfNoID(topic string, records []front.Record) {
	if !c.as.LacksID(c.ctx, topic, records) {
		return
	}

	c.w.Header().Add(warningHeader, fmt.Sprintf("a record has no id and the request no %s, so topic %q cannot "+
		"recognise its repeat; other HTTP headers are not stored, and give no id", keyHeader, topic))
	c.NoID(c.who, topic)
}

// warnOfReset is for a request that gets the response of an earlier one. If a group is back where that one began,
// the sender is replaying on purpose, and would repeat this request until its key expires.
func (c *call) warnOfReset(advances []front.Advance) {
	for _, a := range advances {
		if a.From.Offset != a.To.Offset && c.as.StandsAt(c.ctx, a.Group, a.From) {
			c.warn(a.From.Topic, fmt.Sprintf("nothing was stored, because an earlier request had this %s, but group %+.200q "+
				"is at offset %d of %s-%d again; to process those records anew, use a new key",
				keyHeader, a.Group, a.From.Offset, a.From.Topic, a.From.Partition))
			return
		}
	}
}
