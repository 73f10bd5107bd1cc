package reset

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

// Redrive asks a queue to deliver records again that are parked or have a dead letter, or to dismiss them.
type Redrive struct {
	Group, Topic string
	Partition    int32
	Dry          bool         // only list them
	Spans        []share.Span // disjoint and ascending; a count other than 0 must be that of the last delivery
	Dismiss      bool         // finish them without a delivery

	// These are the fronttag.Details, which 0.5.0 ignores.
	BackingOff, Explain bool
}

// Request returns the request for the redrive. It has the start offset -1, so that a broker which does not know the
// tag resets nothing.
func (r Redrive) Request() *kmsg.AlterShareGroupOffsetsRequest {
	chosen := make([]share.Waiting, len(r.Spans))
	for i, s := range r.Spans {
		chosen[i].Span = s
	}

	part := kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: r.Partition, StartOffset: -1}
	list := fronttag.Records{Purpose: fronttag.Redrive, List: share.EncodeWaiting(chosen)}
	if r.Dry {
		list.Purpose = fronttag.PlanRedrive
	} else if r.Dismiss {
		list.Purpose = fronttag.Dismiss
	}
	list.Attach(&part.UnknownTags)
	fronttag.Details{BackingOff: r.BackingOff, Explain: r.Explain}.Attach(&part.UnknownTags)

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
	dry, dismiss := list.Purpose == fronttag.PlanRedrive, list.Purpose == fronttag.Dismiss
	if list.Purpose != fronttag.Redrive && !dry && !dismiss {
		return nil, true
	}

	r := &Redrive{Group: req.GroupID, Topic: req.Topics[0].Topic, Partition: part.Partition, Dry: dry, Dismiss: dismiss}
	chosen, ok := requested(list)
	for _, w := range chosen {
		r.Spans = append(r.Spans, w.Span)
	}

	asked, sound := fronttag.AskedDetails(&part.UnknownTags)
	r.BackingOff, r.Explain = asked.BackingOff, asked.Explain
	return r, ok && sound && len(chosen) <= share.RedriveMax
}

// Found is the response to a Redrive.
type Found struct {
	Waiting     []share.Waiting        // as they were before it; the first share.RedriveMax spans
	Incarnation int64                  // of the queue's state; 0.4.0 does not tell
	States      []fronttag.RecordState // with Explain
}

// Records counts them.
func (f Found) Records() (n int) {
	for _, w := range f.Waiting {
		n += int(w.Len())
	}
	return n
}

// FoundIn reads the response to a Redrive.
func FoundIn(resp *kmsg.AlterShareGroupOffsetsResponse) (Found, error) {
	if err := Err(resp); err != nil {
		return Found{}, err
	}

	for _, p := range resp.Topics[0].Partitions {
		list, tagged := fronttag.RecordsOf(&p.UnknownTags)
		lease, _ := fronttag.LeaseOf(&p.UnknownTags)
		if waiting, ok := share.DecodeWaiting(list.List); tagged && ok {
			return Found{waiting, lease.Incarnation, fronttag.DetailsOf(&p.UnknownTags).Records}, nil
		}
	}
	return Found{}, errors.New("the response lacks the records of the redrive")
}
