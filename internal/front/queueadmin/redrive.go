package queueadmin

import (
	"cmp"
	"context"
	"slices"

	"sekali/internal/front"
	"sekali/internal/share"
	"sekali/internal/share/reset"
)

// Letter is a record that a queue has given up, and that a redrive can deliver again.
type Letter struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Count     int    `json:"count"`  // of its last delivery
	Parked    bool   `json:"parked"` // it has no record in a dead-letter topic, and so no reason
	Reason    string `json:"reason"`
}

func compareLetters(a, b Letter) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset),
		cmp.Compare(a.Count, b.Count))
}

// Redrive makes the records of the letters available again, and returns for how many the broker has confirmed that.
// A letter's count matches only until its record is redriven, so a repeat changes nothing, even if the record has been
// given up again since.
func Redrive(ctx context.Context, c front.Caller, queue string, letters []Letter) (n int, _ error) {
	for i, l := range letters {
		if l.Topic == "" || len(l.Topic) > 249 || l.Partition < 0 || l.Offset < 0 || l.Offset >= share.OffsetMax ||
			l.Count < 1 || l.Count > share.CountMax {
			return 0, invalid("letter %d is malformed; pass it on unchanged from the queue's list", i)
		}
	}
	if _, err := c.QueueMembers(ctx, queue); err != nil {
		return 0, err
	}
	for rest := slices.SortedFunc(slices.Values(letters), compareLetters); len(rest) > 0; {
		r, next := reset.Redrive{Group: queue, Topic: rest[0].Topic, Partition: rest[0].Partition}, int64(0)
		for ; len(rest) > 0 && len(r.Spans) < share.RedriveMax; rest = rest[1:] {
			l := &rest[0]
			if l.Topic != r.Topic || l.Partition != r.Partition || l.Offset < next {
				break
			}
			r.Spans, next = append(r.Spans, share.Span{First: l.Offset, Last: l.Offset, Count: int16(l.Count)}), l.Offset+1
		}
		found, err := send(ctx, c, r)
		if err != nil {
			return n, err
		}
		for _, w := range found {
			n += int(w.Len())
		}
	}
	return n, nil
}

func send(ctx context.Context, c front.Caller, r reset.Redrive) ([]share.Waiting, error) {
	resp, err := c.AlterQueue(ctx, r.Request())
	if err != nil && !front.Temporary(err) {
		if topic, unread := c.Topic(ctx, r.Topic); unread == nil {
			err = explainLevel(err, &topic)
		}
	}
	if err != nil {
		return nil, err
	}
	return reset.Redriven(resp)
}
