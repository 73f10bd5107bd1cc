// Package reset carries a queue's whole progress in an AlterShareGroupOffsets, for an import or a mirror's takeover.
package reset

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/fronttag"
	"sekali/internal/share"
)

// bytesMax keeps a request well within the size that a broker accepts.
const bytesMax = 256 << 10

// Requests returns the requests that give a group the Start and Done of q, each for one topic.
func Requests(q share.Queue) (all []*kmsg.AlterShareGroupOffsetsRequest) {
	size := 0
	for i, p := range q.Partitions {
		if i == 0 || p.Topic != q.Partitions[i-1].Topic || size > bytesMax {
			all, size = append(all, &kmsg.AlterShareGroupOffsetsRequest{
				GroupID: q.Group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: p.Topic}},
			}), 0
		}
		part := kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: p.Partition, StartOffset: p.Start}
		Pairs(p.Done).Attach(&part.UnknownTags)
		t := &all[len(all)-1].Topics[0]
		t.Partitions, size = append(t.Partitions, part), size+32+16*len(p.Done)
	}
	return all
}

// ProgressOf reads a partition of a request. The result is not Valid if its tag is malformed.
func ProgressOf(topic string, part *kmsg.AlterShareGroupOffsetsRequestTopicPartition) share.Progress {
	p := share.Progress{TP: share.TP{Topic: topic, Partition: part.Partition}, Start: -1}
	if done, ok := fronttag.DoneOf(&part.UnknownTags); ok {
		p.Start, p.Done = part.StartOffset, Spans(done)
	}
	return p
}

// Pairs converts spans for a tag.
func Pairs(spans []share.Span) (pairs fronttag.Done) {
	for _, s := range spans {
		pairs = append(pairs, [2]int64{s.First, s.Last})
	}
	return pairs
}

// Spans is the inverse of Pairs.
func Spans(pairs fronttag.Done) (spans []share.Span) {
	for _, p := range pairs {
		spans = append(spans, share.Span{First: p[0], Last: p[1]})
	}
	return spans
}

// Err returns the first error in the response to one of the Requests.
func Err(resp kmsg.Response) error {
	r := resp.(*kmsg.AlterShareGroupOffsetsResponse)
	if r.ErrorCode != 0 {
		return kerr.ErrorForCode(r.ErrorCode)
	}
	if len(r.Topics) != 1 {
		return errors.New("the response is incomplete")
	}
	for _, p := range r.Topics[0].Partitions {
		if p.ErrorCode != 0 {
			return fmt.Errorf("%s-%d: %w", r.Topics[0].Topic, p.Partition, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return nil
}
