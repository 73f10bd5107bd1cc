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
	for _, k := range slices.SortedFunc(maps.Keys(r.last), compareKeys) {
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
			g.Partitions[k.TP], g.ByTake = v.Partition, g.ByTake || v.ByTake
		case *Claim:
			if p := g.Partitions[k.TP]; p != nil && p.incarnation == v.Incarnation {
				p.Finish(v.Receipts)
			}
			g.Spent = append(g.Spent, k)
			if !g.Incomplete {
				continue
			}
		}
		if g.Fresh[k.Topic].ID != k.ID {
			g.Fresh[k.Topic] = Bits{ID: k.ID}
		}
		g.Fresh[k.Topic] = g.Fresh[k.Topic].Without(k.Partition)
	}
	return all
}

func compareKeys(a, b Key) int {
	return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Type, b.Type), a.Compare(b.TP),
		cmp.Compare(a.Serial, b.Serial))
}

// Queues returns the progress of the groups, by id.
func (r *Replay) Queues() (all []Queue) {
	for _, g := range r.Groups() {
		q := Queue{Group: g.ID, ByTake: g.ByTake}
		for _, tp := range slices.SortedFunc(maps.Keys(g.Partitions), TP.Compare) {
			q.Partitions = append(q.Partitions, g.Partitions[tp].Progress())
		}
		all = append(all, q)
	}
	return all
}
