package share

import (
	"cmp"
	"slices"
)

// WaitingKeysMax is how many keys a Progress names.
const WaitingKeysMax = 10

// WaitingKey is a key of an ordered queue behind whose first record others wait.
type WaitingKey struct {
	RecordState       // of that record
	Behind      int64 // the records that wait for it, as far as the queue has read
}

// RecordState tells an operator of one record.
type RecordState struct {
	Offset int64
	State  HolderState
	Count  int16  // of its latest delivery
	DueMs  int64  // if it waits for a time
	Reason string // that its worker gave, if the coordinator still knows it
}

// HolderState is what a record, such as the first of a key, is doing. The values are sent to clients.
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
	HolderFinished // never that of a WaitingKey
)

// String is the state as a queue's description has it.
func (s HolderState) String() string {
	names := []string{"available", "locked", "claimed", "delayed", "parked", "letter", "dead", "finished"}
	if int(s) >= len(names) {
		return "unknown"
	}
	return names[s]
}

// describeOrder fills in Held, WaitingKeys and Stalled.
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

		k := WaitingKey{RecordState: RecordState{Offset: l.offsets[0]}, Behind: int64(len(l.offsets) - 1)}
		if index, _ := slices.BinarySearchFunc(out.WaitingKeys, k, longestFirst); index < WaitingKeysMax {
			all := slices.Insert(out.WaitingKeys, index, k)
			out.WaitingKeys = all[:min(len(all), WaitingKeysMax)]
		}
	}

	for i, k := range out.WaitingKeys {
		out.WaitingKeys[i].RecordState = p.Explain([]Span{{First: k.Offset, Last: k.Offset}}, wall)[0]
	}
}

// Explain describes the first record of each of some ascending spans.
func (p *Partition) Explain(spans []Span, wall int64) (states []RecordState) {
	if len(spans) == 0 {
		return nil
	}

	shelved := p.shelf.runs(Span{First: spans[0].First, Last: spans[len(spans)-1].First})
	for _, s := range spans {
		at := RecordState{Offset: s.First}
		r := cmp.Or(p.runs.at(s.First), shelved.at(s.First), p.held.runs(Span{First: s.First, Last: s.First}).at(s.First))

		if r != nil {
			at.State, at.Count = r.holderState(wall), r.Count
		} else if s.First < p.end {
			at.State = HolderFinished
		}
		if at.State == HolderDelayed {
			at.DueMs = r.due
		}
		// A letter's reason is only for those who may read the dead-letter topic.
		if at.State == HolderDelayed || at.State == HolderParked {
			at.Reason = p.reasons.of(s.First, r.Count)
		}
		states = append(states, at)
	}
	return states
}

func (r *run) holderState(wall int64) HolderState {
	switch {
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
