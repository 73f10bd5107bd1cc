package share

import "testing"

// takeWith returns the receipts of a fetch for so many records under a ticket.
func takeWith(p *Partition, ticket Ticket, records int64) string {
	set := Defaults()
	return FormatReceipts(take(p, 100, Budget{Records: records, Bytes: 1000, Exact: true, Ticket: ticket}, &set))
}

func expectTake(t *testing.T, p *Partition, records int64, want string) {
	t.Helper()
	if got := takeWith(p, 99, records); got != want {
		t.Fatalf("took %q, want %q", got, want)
	}
}

func TestALostTicketEndsOnlyItsOwnLocks(t *testing.T) {
	p, set := fresh(), Defaults()
	for ticket := range Ticket(3) {
		takeWith(p, ticket, 2)
	}

	p.ReturnLost([]Ticket{0, 1}, &set)
	expectTake(t, p, 3, "2-3:2,6:1")

	// Neither a repeated report nor the late word of the first leader hits the second delivery.
	p.ReturnLost([]Ticket{1}, &set)
	if err := p.Acknowledge([]Ack{{Span: Span{2, 3, 1}, Incarnation: 1, Type: Unsent}}, 0, &set); err != nil {
		t.Fatal(err)
	}
	expectTake(t, p, 1, "7:1")
}

func TestARecordThatNeverArrivesLetsOthersPass(t *testing.T) {
	p, set := fresh(), Defaults()
	for ticket := Ticket(1); ticket <= lostCountMax+1; ticket++ {
		takeWith(p, ticket, 1)
		p.ReturnLost([]Ticket{ticket}, &set)
	}
	expectTake(t, p, 1, "1:1")
}

func TestStoredTicketsCountOnlyForTheirDeliveries(t *testing.T) {
	var journal Replay
	write := func(keyType int16, v Value) {
		if err := journal.Add(Key{Type: keyType}.Encode(), v.Encode()); err != nil {
			t.Fatal(err)
		}
	}

	p, set := fresh(), Defaults()
	takeWith(p, 1, 2)
	takeWith(p, -2, 2)
	write(KeyTickets, p.Tickets())
	if groups := journal.Groups(); len(groups) > 0 {
		t.Fatalf("tickets alone make the group %+v", groups[0])
	}

	// An earlier release delivers the first records again, and leaves the tickets as they are.
	p.ReturnLost([]Ticket{1}, &set)
	expectTake(t, p, 2, "0-1:2")
	write(KeyState, &State{Partition: p})

	p = journal.Groups()[0].Partitions[TP{}]
	p.ReturnLost([]Ticket{1, -2}, &set)
	expectTake(t, p, 3, "2-3:2,4:1")
}
