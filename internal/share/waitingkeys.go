package share

import (
	"cmp"
	"slices"
)

// WaitingKeysMax is how many keys a Progress names.
const WaitingKeysMax = 10

// WaitingKey is a key of an ordered queue behind whose first record others wait.
type WaitingKey struct {
	Offset int64 // of that record
	Behind int64 // the records that wait for it, as far as the queue has read
	State  HolderState
}

// HolderState is what the first record of a key is doing. The values are sent to clients.
type HolderState uint8

// The states.
const (
	HolderAvailable HolderState = iota
	HolderLocked
	HolderClaimed
	HolderDelayed
	HolderParked
	HolderLettered
	HolderDead
)

// String is the state as a queue's description has it.
func (s HolderState) String() string {
	names := []string{"available", "locked", "claimed", "delayed", "parked", "letter", "dead"}
	if int(s) >= len(names) {
		return "unknown"
	}
	return names[s]
}

// describeOrder fills in Held, WaitingKeys and Stalled. Keys are known from the first fetch after a load on.
func (p *Partition) describeOrder(out *Progress, wall int64) {
	out.Held = p.held.records
	o := p.order
	if o == nil {
		return
	}
	out.Held -= o.ready.records
	out.Stalled = o.full()

	longestFirst := func(a, b WaitingKey) int {
		return cmp.Or(cmp.Compare(b.Behind, a.Behind), cmp.Compare(a.Offset, b.Offset))
	}
	for key, l := range o.lines {
		if len(l.offsets) == 1 || key == lostKey {
			continue
		}

		k := WaitingKey{Offset: l.offsets[0], Behind: int64(len(l.offsets) - 1)}
		if index, _ := slices.BinarySearchFunc(out.WaitingKeys, k, longestFirst); index < WaitingKeysMax {
			all := slices.Insert(out.WaitingKeys, index, k)
			out.WaitingKeys = all[:min(len(all), WaitingKeysMax)]
		}
	}

	for i, k := range out.WaitingKeys {
		out.WaitingKeys[i].State = p.holderState(k.Offset, wall)
	}
}

func (p *Partition) holderState(offset, wall int64) HolderState {
	r := p.runs.at(offset)
	if r == nil {
		r = p.shelf.runs(Span{First: offset, Last: offset}).at(offset)
	}

	switch {
	case r == nil:
		return HolderAvailable
	case r.dead():
		return HolderDead
	case r.claims > 0:
		return HolderClaimed
	case r.state == acquired:
		return HolderLocked
	case r.due == Lettered:
		return HolderLettered
	case r.due == Parked:
		return HolderParked
	case r.due > wall || r.rests():
		return HolderDelayed
	}
	return HolderAvailable
}
