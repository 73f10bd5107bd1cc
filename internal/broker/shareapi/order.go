package shareapi

import (
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

// orderOf is the tag that names a partition's waiting keys. It has their offsets only: a client reads the keys from the
// topic, with its own rights.
func orderOf(p *share.Progress) fronttag.Order {
	o := fronttag.Order{Held: p.Held, Stalled: p.Stalled}
	for _, k := range p.WaitingKeys {
		o.Keys = append(o.Keys, fronttag.WaitingKey{Offset: k.Offset, Behind: k.Behind, State: uint8(k.State)})
	}
	return o
}

// orderDetailsOf is the tag that says why the keys of orderOf wait, and names a key that is in two partitions.
func orderDetailsOf(p *share.Progress) fronttag.Details {
	var states []share.RecordState
	for _, k := range p.WaitingKeys {
		states = append(states, k.RecordState)
	}

	d := detailsOf(states...)
	d.Split = (*fronttag.SplitKey)(p.Split)
	return d
}

func detailsOf(states ...share.RecordState) (d fronttag.Details) {
	for _, s := range states {
		d.Records = append(d.Records,
			fronttag.RecordState{Offset: s.Offset, State: uint8(s.State), Count: s.Count, DueMs: s.DueMs, Reason: s.Reason})
	}
	return d
}
