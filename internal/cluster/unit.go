package cluster

import (
	"errors"
	"iter"
)

// unit is the partitions that share their replicas and their preferred leader. Plans move whole units, and a
// reassignment or an election that is asked for one partition covers its unit in one transaction. Which partitions
// form a unit is decided in Topic.unit alone.
type unit []*Partition

// unit returns the unit of partition n, which exists: that partition by itself, unless the topic's message ids count
// across partitions.
func (t *Topic) unit(n int32) unit {
	if t.together() {
		return t.placed()
	}
	return t.Partitions[n : n+1]
}

// units yields each unit of the topic once, in the order of their first partitions.
func (t *Topic) units(yield func(unit) bool) {
	for n, p := range t.Partitions {
		if p == nil {
			continue
		}
		if u := t.unit(int32(n)); u[0] == p && !yield(u) {
			return
		}
	}
}

// units yields all units in no order.
func (v *View) units() iter.Seq[unit] {
	return func(yield func(unit) bool) {
		for t := range v.Topics() {
			for u := range t.units {
				if !yield(u) {
					return
				}
			}
		}
	}
}

// decision returns the change that a partition needs, none, or why it cannot have it.
type decision func(*View, *Partition) (*change, error)

// decide joins the changes of all partitions into one. An error of any leaves all as they are, unless it only says that
// this partition needs none.
func (u unit) decide(v *View, d decision) (all *change, needless error) {
	for _, p := range u {
		switch c, err := d(v, p); {
		case errors.Is(err, ErrNotNeeded), errors.Is(err, ErrNoReassignment):
			needless = err
		case err != nil:
			return nil, err
		default:
			all = all.join(c)
		}
	}

	if all != nil {
		return all, nil
	}
	return nil, needless
}

// join returns one change that does both; either may be nil.
func (c *change) join(other *change) *change {
	if c == nil {
		return other
	}
	if other != nil {
		c.conds = append(c.conds, other.conds...)
		c.ops = append(c.ops, other.ops...)
		c.events |= other.events
	}
	return c
}

// decide is unit.decide for the unit of a partition that may not exist.
func (v *View) decide(tp TP, d decision) (*change, error) {
	if v.Partition(tp) == nil {
		return nil, ErrUnknownPartition
	}
	return v.TopicByID(tp.Topic).unit(tp.Partition).decide(v, d)
}
