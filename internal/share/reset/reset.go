// Package reset carries a queue's whole progress in an AlterShareGroupOffsets, for an import or a mirror's takeover.
package reset

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

// bytesMax keeps a request well within the size that a broker accepts.
const bytesMax = 256 << 10

// spansMax is how many of a partition's Done and Waiting go into one request, if they need several.
const spansMax = 8192

// Requests returns the requests that give a group the progress of q, each for one topic. They must be sent in order.
func Requests(q share.Queue) (all []*kmsg.AlterShareGroupOffsetsRequest) {
	size := 0
	for _, whole := range q.Partitions {
		for _, p := range pieces(whole) {
			if len(all) == 0 || p.Topic != all[len(all)-1].Topics[0].Topic || size > bytesMax || p.Continues {
				all = append(all, &kmsg.AlterShareGroupOffsetsRequest{
					GroupID: q.Group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: p.Topic}},
				})
				size = 0
			}

			part := kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: p.Partition, StartOffset: p.Start}
			list := fronttag.Records{List: share.EncodeWaiting(p.Waiting)}
			if p.Continues {
				list.Purpose, part.StartOffset = fronttag.Continue, -1
			}
			Pairs(p.Done).Attach(&part.UnknownTags)
			list.Attach(&part.UnknownTags)

			t := &all[len(all)-1].Topics[0]
			t.Partitions = append(t.Partitions, part)
			size += 32 + 16*len(p.Done) + len(list.List)
		}
	}
	return all
}

// pieces cuts a progress in the order of offsets. A lettered record follows the span of Done that it lies in.
func pieces(p share.Progress) (all []share.Progress) {
	// 0.3.0 takes no pieces, but only an ordered queue has more Done than fit into one request.
	divides := len(p.Waiting) > 0 || len(p.Done) > 2*share.UnfinishedMax
	for divides && len(p.Done)+len(p.Waiting) > spansMax {
		done, waiting := 0, 0
		for done+waiting < spansMax {
			doneIsNext := waiting == len(p.Waiting) ||
				(done < len(p.Done) && p.Done[done].First <= p.Waiting[waiting].First)
			if doneIsNext {
				done++
			} else {
				waiting++
			}
		}

		piece := p
		piece.Done, piece.Waiting = p.Done[:done], p.Waiting[:waiting]
		all = append(all, piece)

		p.Done, p.Waiting = p.Done[done:], p.Waiting[waiting:]
		p.Continues = true
	}
	return append(all, p)
}

// requested decodes the list of a request, unless it is too long for one: decoded, it is up to eight times as large.
func requested(list fronttag.Records) ([]share.Waiting, bool) {
	const spanBytesMax = 32
	if len(list.List) > max(spansMax, share.RedriveMax)*spanBytesMax {
		return nil, false
	}
	return share.DecodeWaiting(list.List)
}

// ProgressOf reads a partition of a request. The result is not Valid if a tag is malformed.
func ProgressOf(topic string, part *kmsg.AlterShareGroupOffsetsRequestTopicPartition) share.Progress {
	p := share.Progress{TP: share.TP{Topic: topic, Partition: part.Partition}, Start: -1}
	list, _ := fronttag.RecordsOf(&part.UnknownTags)
	waiting, sound := requested(list)
	if done, ok := fronttag.DoneOf(&part.UnknownTags); ok && sound && list.Purpose <= fronttag.Continue {
		p.Start = part.StartOffset
		p.Done, p.Waiting = Spans(done), waiting
		if list.Purpose == fronttag.Continue {
			p.Start, p.Continues = 0, true
		}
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
	if r.ErrorCode != 0 && r.ErrorMessage != nil {
		return fmt.Errorf("%.300s (%w)", *r.ErrorMessage, kerr.ErrorForCode(r.ErrorCode))
	}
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
