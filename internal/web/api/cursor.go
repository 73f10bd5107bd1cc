package api

import (
	"encoding/base64"
	"slices"
	"strconv"
	"strings"
)

// cursor is where a stream goes on: a topic's id, and the next offset of each of its partitions in rising order. As
// text it is TOPIC-ID.PARTITION:OFFSET.PARTITION:OFFSET..., which needs no escaping in a URL.
type cursor struct {
	topicID [16]byte
	places  []place
}

type place struct {
	partition int32
	next      int64
}

func (c *cursor) appendTo(b []byte) []byte {
	b = base64.RawURLEncoding.AppendEncode(b, c.topicID[:])
	for _, p := range c.places {
		b = appendInt(appendInt(b, ".", int64(p.partition)), ":", p.next)
	}
	return b
}

// parseCursor accepts exactly what appendTo writes.
func parseCursor(text string) (c cursor, ok bool) {
	id, rest, _ := strings.Cut(text, ".")
	raw, err := base64.RawURLEncoding.DecodeString(id)
	copy(c.topicID[:], raw)
	if err != nil || c.topicID == [16]byte{} {
		return c, false
	}

	for pair := range strings.SplitSeq(rest, ".") {
		left, right, _ := strings.Cut(pair, ":")
		partition, errLeft := strconv.ParseUint(left, 10, 31)
		next, errRight := strconv.ParseUint(right, 10, 63)
		n := len(c.places)
		outOfOrder := n > 0 && c.places[n-1].partition >= int32(partition)
		if errLeft != nil || errRight != nil || outOfOrder {
			return c, false
		}
		c.places = append(c.places, place{int32(partition), int64(next)})
	}
	return c, string(c.appendTo(nil)) == text
}

// parsePartitions reads a list such as 0,2,3 and sorts it.
func parsePartitions(list string) ([]int32, error) {
	var all []int32
	for text := range strings.SplitSeq(list, ",") {
		p, err := parsePartition(text)
		if err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}
