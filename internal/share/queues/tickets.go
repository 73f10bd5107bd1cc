package queues

import "sekali/internal/share"

// ticketRecords has the partitions of a group whose share.Tickets the journal may have; false: their tombstone is not
// known to be written yet. With it, a group that only sessions read writes no such tombstones.
type ticketRecords map[share.TP]bool

// appendTickets adds the record that brings a partition's stored tickets up to date, if one is needed. It must precede
// the state: a count that was taken back and granted again would otherwise load with its former ticket.
func (g *group) appendTickets(recs []Record, tp share.TP) []Record {
	var value []byte
	if p := g.parts[tp]; p != nil {
		if tickets := p.Tickets(); tickets != nil {
			value = tickets.Encode()
		}
	}

	if _, stored := g.ticketed[tp]; value == nil && !stored {
		return recs
	}

	g.ticketed[tp] = value != nil
	return append(recs, Record{share.Key{Type: share.KeyTickets, Group: g.id, TP: tp}.Encode(), value})
}

// written follows a successful write of some partitions.
func (t ticketRecords) written(parts map[share.TP]bool) {
	for tp := range parts {
		if !t[tp] {
			delete(t, tp)
		}
	}
}
