package front

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AcceptAndTake accepts receipts that fit one request, and locks up to so many other records of their leader's
// partitions for a busy worker, with one request and one flush. Every release with queues applies the acknowledgements
// of such a fetch.
//
// It makes one attempt, and does not wait for records. After an error the receipts may be accepted or not.
func (c Caller) AcceptAndTake(ctx context.Context, receipts []Receipt, records int) (*Taken, error) {
	all, err := gather(receipts)
	if len(all) != 1 {
		return nil, cmp.Or(err, errorf(ErrInvalid, "the receipts do not fit one request"))
	}

	t := &taking{Caller: c, group: all[0].Group, accepts: &all[0]}
	t.o = TakeOptions{MaxRecords: records, Busy: func() bool { return true }}
	if err := t.attemptAccepting(ctx); t.accepts != nil {
		c.Unsend(append(t.got.Receipts, t.got.gaps...)...)
		return nil, cmp.Or(err, errorf(ErrUnavailable, "the queue has not accepted the receipts"))
	}

	_ = c.Acknowledge(ctx, gap, t.got.gaps...) // after a failure they come again
	return &t.got, nil
}

// attemptAccepting fetches from the leader of t.accepts.
func (t *taking) attemptAccepting(ctx context.Context) *Error {
	to, _, err := t.route(ctx, t.accepts.Topic)
	if err != nil {
		return err
	}
	if to.ID != t.accepts.ID {
		return topicGone(to.Name)
	}
	addr, err := to.leader(t.accepts.Partition)
	if err != nil {
		return err
	}

	t.to, t.got = to, Taken{c: t.c, dedup: to.Dedup}
	leaders := to.byLeader(0)
	err = t.fetch(ctx, leaders[slices.IndexFunc(leaders, func(l led) bool { return l.addr == addr })])
	if err != nil {
		t.c.forgetRoute(to.Name)
	}
	return err
}

// addAccepts puts t.accepts, if any, into a fetch that has their partition.
func (t *taking) addAccepts(req *kmsg.ShareFetchRequest) {
	for i := 0; t.accepts != nil && i < len(req.Topics[0].Partitions); i++ {
		p := &req.Topics[0].Partitions[i]
		if p.Partition != t.accepts.Partition {
			continue
		}

		for _, b := range t.accepts.batches(Verdict{Ack: Accept}) {
			p.AcknowledgementBatches = append(p.AcknowledgementBatches,
				kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch(b))
		}
	}
}

// noteAccepts clears t.accepts if a partition of the response confirms them.
func (t *taking) noteAccepts(p *kmsg.ShareFetchResponseTopicPartition) {
	if t.accepts != nil && p.Partition == t.accepts.Partition && p.AcknowledgeErrorCode == 0 {
		t.accepts = nil
	}
}
