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
