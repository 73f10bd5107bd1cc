package share

import (
	"cmp"
	"maps"
	"slices"
)

// Replay rebuilds groups from the records of a journal. The zero value is empty.
type Replay struct{ last map[Key]Value }

// Stored is a group as its records describe it.
type Stored struct {
	ID string
	Group
	Partitions map[TP]*Partition
	Spent      []Key // committed claims, which the partitions reflect
	Incomplete bool  // its own record is missing
	Pages      []Key // all that the journal has, whether in use or not
	Ticketed   []TP  // those of which the journal has Tickets
	Lost       []TP  // left out of Partitions for the lack of a page, whose records would pass for done (Q9)
}

// Add takes the next record that is plain or committed. It ignores those of other kinds of groups, and keeps no slice.
func (r *Replay) Add(key, value []byte) error {
	if !IsKey(key) {
		return nil
	}

	k, v, err := Decode(key, value)
	switch {
	case err != nil:
	case v == nil:
		delete(r.last, k)
	case r.last == nil:
		r.last = map[Key]Value{k: v}
	default:
		r.last[k] = v
	}
	return err
}

// Groups returns the groups by id. Claims apply after the states, whatever their order in the journal (Q5).
func (r *Replay) Groups() (all []*Stored) {
	var g *Stored
	pages := map[Key][]Key{} // by the key of their state
	keys := slices.SortedFunc(maps.Keys(r.last), Key.Compare)
	for _, k := range keys {
		if of := (Key{Type: KeyState, Group: k.Group, TP: k.TP}); k.Type == KeyPage {
			pages[of] = append(pages[of], k)
		}
	}

	// The keys of a group are sorted by type: its own record, then states, claims, pages and tickets.
	for _, k := range keys {
		if tickets, ok := r.last[k].(*Tickets); ok {
			if g != nil && g.ID == k.Group { // an earlier release leaves them behind when it deletes the group
				g.addTickets(k.TP, tickets)
			}
			continue
		}

		if g == nil || g.ID != k.Group {
			g = &Stored{ID: k.Group, Partitions: map[TP]*Partition{}, Incomplete: true}
			g.Fresh, g.Joined = map[string]Bits{}, true
			all = append(all, g)
		}

		switch v := r.last[k].(type) {
		case *Group:
			g.Group, g.Incomplete = *v, false
			g.Fresh = maps.Clone(v.Fresh)
			continue
		case *State:
			if p := r.load(v, pages[k]); p != nil {
				g.Partitions[k.TP] = p
			} else {
				g.Lost = append(g.Lost, k.TP)
			}
			g.Native = g.Native || v.Native
		case Page:
			g.Pages = append(g.Pages, k)
			continue
		case *Claim:
			switch p := g.Partitions[k.TP]; {
			case p == nil || p.incarnation != v.Incarnation: // its state is gone, or was reset
			case k.Serial&LetterBit != 0:
				p.Letter(v.Receipts)
			default:
				p.Finish(v.Receipts)
			}
			g.Spent = append(g.Spent, k)
			if !g.Incomplete {
				continue
			}
		}

		// A state shows that the group has begun this partition, even if its own record does not say so. Without that
		// record, a claim shows it too.
		if g.Fresh[k.Topic].ID != k.ID {
			g.Fresh[k.Topic] = Bits{ID: k.ID}
		}
		g.Fresh[k.Topic] = g.Fresh[k.Topic].Without(k.Partition)
	}
	return all
}

func (g *Stored) addTickets(tp TP, tickets *Tickets) {
	g.Ticketed = append(g.Ticketed, tp)
	if p := g.Partitions[tp]; p != nil {
		p.restoreTickets(tickets)
	}
}

// load returns a copy of a state with its pages, or nil if one is missing.
func (r *Replay) load(s *State, all []Key) *Partition {
	var pages []Key // of the shelf
	others := map[int64]Page{}
	for _, k := range all {
		if page := r.last[k].(Page); page.isHeld() || k.Serial < 0 {
			others[k.Serial] = page
		} else {
			pages = append(pages, k)
		}
	}

	held, whole := s.held.filled(others)
	if !whole {
		return nil
	}

	p, records := *s.Partition, int64(0)
	p.runs, p.held = slices.Clone(p.runs), held
	p.restoreTimes(others)
	for _, k := range pages {
		records += p.shelf.open(k.Serial, r.last[k].(Page))
	}
	if records != p.shelf.records {
		return nil
	}

	// An interrupted write leaves pages ahead of the state. They would count once the shelf reached their serials, until
	// their tombstones are stored, so the shelf begins anew behind them.
	if n := len(pages); n > 0 && pages[n-1].Serial >= p.shelf.next {
		p.unshelve()
		p.shelf.bounds = bounds{first: pages[n-1].Serial + 1, next: pages[n-1].Serial + 1}
	}
	return &p
}

// Compare orders keys by group, type, partition and serial.
func (k Key) Compare(o Key) int {
	return cmp.Or(cmp.Compare(k.Group, o.Group), cmp.Compare(k.Type, o.Type), k.TP.Compare(o.TP),
		cmp.Compare(k.Serial, o.Serial))
}

// Queues returns the progress of the groups, by id.
func (r *Replay) Queues() (all []Queue) {
	for _, g := range r.Groups() {
		q := Queue{Group: g.ID, Native: g.Native}
		for _, tp := range slices.SortedFunc(maps.Keys(g.Partitions), TP.Compare) {
			q.Partitions = append(q.Partitions, g.Partitions[tp].Whole())
		}
		all = append(all, q)
	}
	return all
}
