package cluster

import (
	"math"
	"slices"

	"sekali/internal/cluster/peer"
)

// overridesMax bounds the overrides in a partition's key. The middle one makes room for another.
const overridesMax = 8

// override is an election that went without a copy which may have more. It is listed while the partition is
// Recovering, which lasts until every replica follows again, so that each can tell what it has to keep (R24).
type override struct {
	Epoch int32    `json:"epoch"`         // it overrides batches of lower leader epochs
	Log   *History `json:"log,omitempty"` // with which the partition went on; nil until a leader has stored it
}

// Unclean reports whether the partition is Recovering from an election that one bad disk can have made lose records.
// Otherwise the ISR is held to every rule, and only the replicas that were left out may differ from it.
func (p *Partition) Unclean() bool { return p.record.unclean() }

func (r *partRecord) unclean() bool { return r.Recovering && !r.Compared }

// overrides returns the list for the edited key. It adds the edit's own election if that goes without a copy, and gives
// each entry the first history that is stored after it.
func (e *edit) overrides() []override {
	if !e.Recovering {
		return nil
	}

	list := slices.Clone(e.Overrides)
	if e.events&(electedUnclean|electedRest) != 0 {
		if len(list) >= overridesMax {
			list = slices.Delete(list, overridesMax/2, overridesMax/2+1)
		}
		list = append(list, override{Epoch: e.p.LeaderEpoch + 1})
	}

	for i, o := range list {
		if o.Log == nil && e.History.Epoch >= o.Epoch {
			list[i].Log = new(e.History)
		}
	}
	return list
}

// MayOverride reports whether a batch of a leader epoch that the leader lacks may have been committed. An earlier
// release lists no overrides, and then every one may.
func (p *Partition) MayOverride(epoch int32) bool {
	list := p.record.Overrides
	return p.Recovering && (len(list) == 0 || epoch < list[len(list)-1].Epoch)
}

// Overrides reports whether an election is known to have gone on without the batch of a leader epoch that ends at an
// offset.
func (p *Partition) Overrides(epoch int32, last int64) bool {
	holds := func(e peer.EpochEnd) bool { return e.Epoch == epoch && last < e.End }
	return p.Recovering && slices.ContainsFunc(p.record.Overrides, func(o override) bool {
		return o.Log != nil && epoch < o.Epoch && last >= o.Log.From && !slices.ContainsFunc(o.Log.Epochs, holds)
	})
}

// OverriddenFrom is the offset below which Overrides reports no batch.
func (p *Partition) OverriddenFrom() int64 {
	from := int64(math.MaxInt64)
	for _, o := range p.record.Overrides {
		if o.Log != nil && p.Recovering {
			from = min(from, o.Log.From)
		}
	}
	return from
}

// ListsOverrides reports whether Overrides knows of the election that made the partition Recovering. Release 0.3.0
// lists none, and a listed one tells nothing before its history is stored.
func (p *Partition) ListsOverrides() bool {
	list := p.record.Overrides
	return len(list) > 0 && list[len(list)-1].Log != nil
}

// MayHoldOverridden reports whether a replica may have committed records that it has not set aside yet.
func (p *Partition) MayHoldOverridden(id int32) bool {
	return p != nil && p.Recovering && !p.InISR(id) && !p.Adds(id)
}
