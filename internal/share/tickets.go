package share

import "slices"

// A grant is committed before its response leaves, so a node or a connection that ends in between leaves records locked
// that nobody has. Only the worker knows that the response is lost, and only the coordinator what was in it. A ticket
// joins the two: each fetch without a session has a new one, and its locks remember it. The worker names the tickets of
// lost responses in its next fetch from the partition, which ends just those locks.

// Ticket is a random number that stands for one fetch; 0: none.
type Ticket int64

const (
	// LostTicketsMax is how many lost tickets a fetch may name in one partition.
	LostTicketsMax = 64

	// lostCountMax is the last delivery whose loss ends its lock. A record may be why no response with it arrives, and
	// then its lock lets the records behind it pass.
	lostCountMax = 16
)

// ReturnLost makes the records available that are locked under some tickets. Their deliveries count towards neither the
// limit nor the backoff. A repetition changes nothing.
//
// Unlike Unsent it does not take the count back. The leader of the lost response may still report its receipts as
// unsent, which must not hit the next delivery (Q2).
func (p *Partition) ReturnLost(lost []Ticket, set *Settings) {
	for i := range p.runs {
		r := &p.runs[i]
		if r.hasTicket() && r.Count <= lostCountMax && slices.Contains(lost, r.ticket) {
			p.putOff(r, set)
		}
	}
}

func (r *run) hasTicket() bool { return r.ticket != 0 && r.is(acquired) }

// Tickets is the record of the tickets in a partition's locks, for the next coordinator. It is no part of the State,
// because earlier releases pass over a record of an unknown type. So it needs no feature level.
type Tickets struct {
	incarnation int64
	locks       []ticketed // disjoint and ascending
}

type ticketed struct {
	Span
	ticket Ticket
}

// Tickets returns nil if no lock has a ticket.
func (p *Partition) Tickets() *Tickets {
	var locks []ticketed
	for i := range p.runs {
		if r := &p.runs[i]; r.hasTicket() {
			locks = append(locks, ticketed{r.Span, r.ticket})
		}
	}

	if locks == nil {
		return nil
	}
	return &Tickets{p.incarnation, locks}
}

// restoreTickets gives a loaded state its tickets. They may be older or newer than it, so each counts only for a lock
// with the same receipt.
func (p *Partition) restoreTickets(t *Tickets) {
	if t.incarnation != p.incarnation {
		return
	}

	for _, lock := range t.locks {
		p.runs.edit(lock.Span, func(r *run) {
			if r.is(acquired) && r.Count == lock.Count && !r.session {
				r.ticket = lock.ticket
			}
		})
	}
}

// Encode implements Value. An ordered queue scatters the locks of a fetch, so a ticket that repeats is left out.
func (t *Tickets) Encode() []byte {
	b := be.AppendUint64(make([]byte, 2, 32+4*len(t.locks)), uint64(t.incarnation))

	next, before := int64(0), Ticket(0)
	for _, lock := range t.locks {
		differs := lock.ticket != before
		b = appendNumbers(appendSpanAfter(b, lock.Span, next), bitIf(differs, 1))
		if differs {
			b = be.AppendUint64(b, uint64(lock.ticket))
		}
		next, before = lock.Last+1, lock.ticket
	}
	return b
}

func readTickets(r *reader) *Tickets {
	t := &Tickets{incarnation: int64(r.fixed(8))}
	for next, ticket := int64(0), Ticket(0); r.more(); {
		span := r.span(&next)
		if differs := r.number(1) == 1; differs {
			ticket = Ticket(r.fixed(8))
		}
		t.locks = append(t.locks, ticketed{span, ticket})
	}
	return t
}

// Fields implements Value.
func (t *Tickets) Fields(add func(string, any)) {
	var receipts []Span
	for _, lock := range t.locks {
		receipts = appendSpan(receipts, lock.Span)
	}

	add("incarnation", t.incarnation)
	add("receipts", FormatReceipts(receipts))
}
