package cluster

import (
	"strconv"

	"sekali/meta"
)

// change is one decision: operations that are right whenever its conditions hold. Its first operation is on a key that
// its first condition names. Independent changes share a transaction.
type change struct {
	conds  []meta.Cond
	ops    []meta.Op
	events event
}

// event is a set of things that a change does, for counters and the log.
type event uint

const (
	elected event = 1 << iota
	electedUnclean
	electedRest // without nodes that were given up or are overdue
	electedPreferred
	fenced
	demoted
	shrunk
	expanded
	resigned
	gaveUp
	rebuilding
)

// unchanged is the condition that a key is as the view shows it, present or absent.
func (v *View) unchanged(key string) meta.Cond {
	it, _ := v.state.Get(key)
	return meta.Cond{Key: key, Rev: it.Rev}
}

// put sets a key, or deletes it for a nil value, provided that it and the other keys are unchanged.
func (v *View) put(key string, value []byte, others ...string) *change {
	c := &change{conds: []meta.Cond{v.unchanged(key)}, ops: []meta.Op{{Key: key, Value: value}}}
	for _, other := range others {
		c.conds = append(c.conds, v.unchanged(other))
	}
	return c
}

// epochBase lies at or above every leader epoch of a deleted topic. Clients ignore a leader epoch that falls, so new
// partitions begin above it.
func (v *View) epochBase() int32 {
	it, _ := v.state.Get(epochKey)
	n, err := strconv.ParseInt(string(it.Value), 10, 32)
	if err != nil {
		return 0
	}
	return int32(max(n, 0))
}
