package reset

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

// Redrive asks a queue to deliver records again that are parked or have a dead letter.
type Redrive struct {
	Group, Topic string
	Partition    int32
	Dry          bool         // only list them
	Spans        []share.Span // disjoint and ascending; a count other than 0 must be that of the last delivery
}

// Request has the start offset -1, so that a broker which does not know the tag resets nothing.
func (r Redrive) Request() *kmsg.AlterShareGroupOffsetsRequest {
	chosen := make([]share.Waiting, len(r.Spans))
	for i, s := range r.Spans {
		chosen[i].Span = s
	}
	part := kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: r.Partition, StartOffset: -1}
	list := fronttag.Records{Purpose: fronttag.Redrive, List: share.EncodeWaiting(chosen)}
	if r.Dry {
		list.Purpose = fronttag.PlanRedrive
	}
	list.Attach(&part.UnknownTags)
	return &kmsg.AlterShareGroupOffsetsRequest{GroupID: r.Group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: r.Topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{part}}}}
}

// RedriveOf is the inverse of Request. It returns nil for any other request, and false for a malformed redrive.
func RedriveOf(req *kmsg.AlterShareGroupOffsetsRequest) (_ *Redrive, ok bool) {
	if len(req.Topics) != 1 || len(req.Topics[0].Partitions) != 1 {
		return nil, true
	}
	part := &req.Topics[0].Partitions[0]
	list, _ := fronttag.RecordsOf(&part.UnknownTags)
	if list.Purpose != fronttag.Redrive && list.Purpose != fronttag.PlanRedrive {
		return nil, true
	}
	r := &Redrive{req.GroupID, req.Topics[0].Topic, part.Partition, list.Purpose == fronttag.PlanRedrive, nil}
	chosen, ok := requested(list)
	for _, w := range chosen {
		r.Spans = append(r.Spans, w.Span)
	}
	return r, ok && len(chosen) <= share.RedriveMax
}

// Redriven returns the records that a Redrive has found, as they were before it: the first share.RedriveMax spans.
func Redriven(resp *kmsg.AlterShareGroupOffsetsResponse) ([]share.Waiting, error) {
	if err := Err(resp); err != nil {
		return nil, err
	}
	for _, p := range resp.Topics[0].Partitions {
		list, tagged := fronttag.RecordsOf(&p.UnknownTags)
		if found, ok := share.DecodeWaiting(list.List); tagged && ok {
			return found, nil
		}
	}
	return nil, errors.New("the response lacks the records of the redrive")
}
