package front

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

// lostPartitionsMax bounds the partitions in which a client remembers lost tickets.
const lostPartitionsMax = 1 << 14

// lostTickets are those of fetches that may have locked records which the client never got; see share.Ticket. To forget
// one only makes its records wait for the end of their locks.
//
// A ticket is reported in each partition by itself, through that partition's present leader. From then on the
// coordinator rejects a former leader, so that one's late call cannot lock records behind the report.
type lostTickets struct {
	mu sync.Mutex
	in map[queuePartition][]share.Ticket // oldest first
}

type queuePartition struct {
	queueTopic
	partition int32
}

// sendWithTicket sends a fetch of one topic under a new ticket, and reports the lost ones of its partitions.
func (c Caller) sendWithTicket(ctx context.Context, addr string,
	req *kmsg.ShareFetchRequest) (*kmsg.ShareFetchResponse, *Error) {
	lost, asked := &c.c.queues.lost, req.Topics[0].Partitions
	queue := queueTopic{*req.GroupID, req.Topics[0].TopicID}

	ticket := share.Ticket(rand.Int64())
	fronttag.AttachTickets(&req.UnknownTags, ticket)
	reported := lost.attach(queue, asked)

	got, err := c.send(ctx, addr, req, 0)
	resp, _ := got.(*kmsg.ShareFetchResponse)

	failed := err
	if err == nil {
		failed = queueError(resp.ErrorCode, resp.ErrorMessage, queue.group)
	}

	switch {
	case failed == nil:
		lost.noteResponse(queue, resp, ticket, reported)
	case mayHaveHappened(failed):
		for _, p := range asked {
			lost.add(queuePartition{queue, p.Partition}, ticket)
		}
	}
	return resp, err
}

// attach puts the lost tickets into the partitions of a fetch, and returns them by partition.
func (l *lostTickets) attach(queue queueTopic, asked []kmsg.ShareFetchRequestTopicPartition) map[int32][]share.Ticket {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.in) == 0 {
		return nil
	}

	reported := map[int32][]share.Ticket{}
	for i := range asked {
		p := &asked[i]
		if tickets := l.in[queuePartition{queue, p.Partition}]; tickets != nil {
			fronttag.AttachTickets(&p.UnknownTags, tickets...)
			reported[p.Partition] = slices.Clone(tickets)
		}
	}
	return reported
}

// noteResponse forgets the reported tickets that have reached the coordinator, and notes the partitions that failed.
func (l *lostTickets) noteResponse(queue queueTopic, resp *kmsg.ShareFetchResponse, ticket share.Ticket,
	reported map[int32][]share.Ticket) {
	for _, topic := range resp.Topics {
		for i := range topic.Partitions {
			p := &topic.Partitions[i]
			at := queuePartition{queue, p.Partition}

			if tickets := reported[p.Partition]; tickets != nil && coordinatorReplied(p) {
				l.remove(at, tickets)
			}

			// A leader that is deposed between a grant and its read cannot give the records back itself.
			if p.ErrorCode != 0 && len(p.AcquiredRecords) == 0 && coordinatorReplied(p) {
				l.add(at, ticket)
			}
		}
	}
}

// coordinatorReplied reports whether a partition's fetch has reached the coordinator, which alone has the incarnation.
func coordinatorReplied(p *kmsg.ShareFetchResponseTopicPartition) bool {
	lease, _ := fronttag.LeaseOf(&p.UnknownTags)
	return lease.Incarnation != 0
}

// add keeps the oldest tickets if there are too many: the fetches in the midst of an outage lock nothing.
func (l *lostTickets) add(at queuePartition, ticket share.Ticket) {
	l.mu.Lock()
	defer l.mu.Unlock()

	full := len(l.in) >= lostPartitionsMax && l.in[at] == nil
	if l.in == nil || full {
		l.in = map[queuePartition][]share.Ticket{}
	}

	if len(l.in[at]) < share.LostTicketsMax {
		l.in[at] = append(l.in[at], ticket)
	}
}

func (l *lostTickets) remove(at queuePartition, tickets []share.Ticket) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.in[at] = slices.DeleteFunc(l.in[at], func(t share.Ticket) bool { return slices.Contains(tickets, t) })
	if len(l.in[at]) == 0 {
		delete(l.in, at)
	}
}
