package fronttag

import "github.com/twmb/franz-go/pkg/kmsg"

const ticketsTag, ticketBytes = 1070, 8

// AttachTickets sets the share.Ticket of a marked ShareFetch, or in one of its partitions the tickets that are lost.
func AttachTickets[T ~int64](tags *kmsg.Tags, tickets ...T) {
	var b []byte
	for _, t := range tickets {
		b = be.AppendUint64(b, uint64(t))
	}

	if b != nil {
		tags.Set(ticketsTag, b)
	}
}

// TicketsOf reads at most so many tickets of that tag.
func TicketsOf[T ~int64](tags *kmsg.Tags, most int) (tickets []T) {
	b, _ := findNumber(tags, ticketsTag)
	for ; len(b) >= ticketBytes && len(tickets) < most; b = b[ticketBytes:] {
		tickets = append(tickets, T(be.Uint64(b)))
	}
	return tickets
}

// TicketOf reads the first ticket of that tag, or returns 0.
func TicketOf[T ~int64](tags *kmsg.Tags) T {
	if first := TicketsOf[T](tags, 1); first != nil {
		return first[0]
	}
	return 0
}
