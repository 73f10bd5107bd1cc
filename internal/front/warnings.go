package front

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has the questions behind warnings. A warning is worth no wait or failure, so in doubt the answer is no.

// LacksID reports whether a topic has a window and one of the records no message id. After an Append to the topic it
// usually needs no request.
func (c Caller) LacksID(ctx context.Context, topic string, records []Record) bool {
	to, _, err := c.route(ctx, topic)
	if err != nil || to.Dedup.WindowMs == 0 {
		return false
	}

	isID := func(h Header) bool { return h.Name == to.Dedup.Header }
	for i := range records {
		if r := &records[i]; r.ID == "" && !slices.ContainsFunc(r.Headers, isID) {
			return true
		}
	}
	return false
}

// StandsAt reports whether a group's committed offset, -1 for none, is at a position, and no transaction is moving it.
func (c Caller) StandsAt(ctx context.Context, group string, at Position) (stands bool) {
	key := groupKey(group)
	req := &kmsg.OffsetFetchRequest{
		Version: 7, Group: group, RequireStable: true,
		Topics: []kmsg.OffsetFetchRequestTopic{{Topic: at.Topic, Partitions: []int32{at.Partition}}},
	}

	err := coordinate(ctx, c, key, req, func(resp *kmsg.OffsetFetchResponse) *Error {
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				stands = p.ErrorCode == 0 && p.Offset == at.Offset
			}
		}
		return key.error(resp.ErrorCode)
	})
	return stands && err == nil
}
